#include "src/registry/content/store.h"

namespace kraken::content {

class Store::Guarded final : public Wrapper {
 public:
  Guarded(SourcePtr inner, const Store& store, Checked blob)
      : Wrapper(std::move(inner)), store_(store), blob_(std::move(blob)) {}

  net::Task<Slice> next(std::span<char> buffer) override {
    const auto slice = co_await inner_->next(buffer);
    KR_CO_CHECK(store_.allows(blob_.permit, blob_.digest));  // after the wait, which may have been long
    co_return slice ? advance(*slice) : slice;
  }

 private:
  const Store& store_;
  const Checked blob_;
};

net::Task<std::string> Blobs::read(Checked blob, std::uint64_t bytes_max) {
  KR_CO_TRY(const SourcePtr source, co_await open(blob, {}));
  const std::string name = blob.digest.str();
  if (source->size() > bytes_max)
    co_return fail(Code::kTooLarge, "blob {} is too large: {} bytes (limit {})", name, source->size(), bytes_max);
  KR_CO_TRY(std::string bytes, co_await read_all(*source, bytes_max));
  if (Digest::of(bytes) != blob.digest)
    co_return fail(Code::kCorrupt, "blob {}: the content does not match the digest", name);
  co_return bytes;
}

Result<> Store::check_digest(const Digest& digest) const { return blocks_.check(digest); }

Result<> Store::allows(const Permit& permit, const Digest& digest) const {
  return permit.reads_blocked() ? Result<>() : check_digest(digest);
}

Result<Checked> Store::check(Permit permit, const Digest& digest) const {
  KR_CHECK(allows(permit, digest));
  return Checked(std::move(permit), digest);
}

net::Task<ManifestContent> Store::manifest(Permit permit, Reference reference, Consistency consistency) const {
  const auto* const tag = std::get_if<TagName>(&reference);
  if (tag == nullptr) KR_CO_CHECK(allows(permit, std::get<Digest>(reference)));
  auto reading = tag == nullptr || consistency == Consistency::kConfigured ? manifests_.get(permit, reference)
                 : consistency == Consistency::kStale                      ? manifests_.get_stale(permit, *tag)
                                                                           : manifests_.get_upstream(permit, *tag);
  KR_CO_TRY(ManifestContent found, co_await std::move(reading));
  KR_CO_CHECK(allows(permit, found.digest));
  co_return found;
}

net::Task<std::uint64_t> Store::stat(Permit permit, Digest digest) const {
  KR_CO_TRY(Checked blob, check(std::move(permit), digest));
  co_return co_await blobs_.stat(std::move(blob));
}

net::Task<SourcePtr> Store::open(Permit permit, Digest digest, ReadOptions options) const {
  KR_CO_TRY(Checked blob, check(std::move(permit), digest));
  KR_CO_TRY(SourcePtr source, co_await blobs_.open(blob, options));
  co_return std::make_unique<Guarded>(std::move(source), *this, std::move(blob));
}

net::Task<std::string> Store::read(Permit permit, Digest digest, std::uint64_t bytes_max) const {
  KR_CO_TRY(const Checked blob, check(std::move(permit), digest));
  KR_CO_TRY(std::string bytes, co_await blobs_.read(blob, bytes_max));
  KR_CO_CHECK(allows(blob.permit, digest));
  co_return bytes;
}

}  // namespace kraken::content
