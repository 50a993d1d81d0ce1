#include "src/proxy/cluster_blobs.h"

#include "src/blobs/forward.h"
#include "src/blobs/reading/refresh.h"
#include "src/blobs/service.h"

namespace kraken::proxy {

namespace {

/// Knows the size from the metainfo, which never changes and is cached; opens the blob, and so asks whether it still
/// exists, only when the range is known.
class ClusterSource final : public registry::BlobSource {
 public:
  /// `opened`: the whole, or null.
  ClusterSource(blobs::Service& blobs, Repository repository, Digest digest, std::uint64_t bytes, std::unique_ptr<blobs::Source> opened)
      : blobs_(blobs), repository_(std::move(repository)), digest_(digest), bytes_(bytes), count_(bytes), source_(std::move(opened)) {}
  /// Of a blob that the repository was found to have.
  ClusterSource(blobs::Service& blobs, Repository repository, blobs::Known known)
      : blobs_(blobs), repository_(std::move(repository)), digest_(known.digest), bytes_(known.bytes), count_(known.bytes), known_(std::move(known)) {}

  std::uint64_t bytes() const override { return bytes_; }

  net::Task<> select(std::uint64_t first, std::uint64_t count) override {
    if (first != first_ || count != count_) source_.reset();
    first_ = first;
    count_ = count;
    co_return Result<>{};
  }

  net::Task<> expect(std::vector<http::Range>) override {
    is_lazy_ = true;
    co_return Result<>{};
  }

  /// A small blob is verified before its first byte goes out, and a failure can then have a status.
  net::Task<bool> is_slow() override {
    KR_CO_CHECK(co_await open());
    co_return source_->is_growing && bytes_ >= blobs::kFollowBytesMin;
  }

  net::Task<> verify() override {
    source_.reset();
    const auto open_stored = [this] { return blobs_.open(digest_, first_, count_, repository_); };
    KR_CO_TRY(source_, co_await blobs::or_refresh(blobs_, repository_.str(), digest_, blobs::kRefreshMax, open_stored));
    co_return Result<>{};
  }

  net::Task<registry::Slice> next(std::span<char> buffer) override {
    if (!source_) KR_CO_CHECK(co_await open());
    KR_CO_TRY(const auto slice, co_await source_->next(buffer));
    co_return registry::Slice{slice.fd, slice.offset, slice.bytes};
  }

 private:
  net::Task<> open() {
    if (source_) co_return Result<>{};
    blobs::Wanted wanted{.name = repository_.str(), .digest = digest_, .offset = first_, .in = repository_, .known = known_};
    if (is_lazy_ || first_ + count_ < bytes_) wanted.length = count_;
    KR_CO_TRY(source_, co_await blobs::open_or_refresh(blobs_, std::move(wanted), blobs::kRefreshMax));
    co_return Result<>{};
  }

  blobs::Service& blobs_;
  const Repository repository_;
  const Digest digest_;
  const std::uint64_t bytes_;
  std::uint64_t first_ = 0;
  std::uint64_t count_;
  bool is_lazy_ = false;
  std::unique_ptr<blobs::Source> source_;
  std::optional<blobs::Known> known_;
};

}  // namespace

net::Task<std::uint64_t> ClusterBlobs::stat(Repository repository, Digest digest) {
  KR_CO_TRY(const auto stat, co_await blobs_.stat_anywhere(std::move(repository), digest));
  co_return stat.bytes;
}

net::Task<std::unique_ptr<registry::BlobSource>> ClusterBlobs::open(Repository repository, Digest digest) {
  std::unique_ptr<blobs::Source> opened;
  if (blobs_.members_only()) {
    // Before anything of the blob is told, its size included.
    auto known = co_await blobs_.find(digest, repository);
    if (known) {
      std::unique_ptr<registry::BlobSource> found = std::make_unique<ClusterSource>(blobs_, std::move(repository), *std::move(known));
      co_return found;
    }
    if (known.error().code == Code::kNotFound && !blobs_.is_backed(repository.str())) co_return std::unexpected(known.error());
    blobs::Wanted wanted{.name = repository.str(), .digest = digest, .in = repository};
    KR_CO_TRY(opened, co_await blobs::open_or_refresh(blobs_, std::move(wanted), blobs::kRefreshMax));
    const std::uint64_t size = opened->blob_bytes;
    std::unique_ptr<registry::BlobSource> come = std::make_unique<ClusterSource>(blobs_, std::move(repository), digest, size, std::move(opened));
    co_return come;
  }
  const auto metainfo = co_await blobs_.metainfo(digest);
  if (!metainfo && metainfo.error().code != Code::kNotFound) co_return std::unexpected(metainfo.error());
  if (!metainfo) {
    blobs::Wanted wanted{.name = repository.str(), .digest = digest, .in = repository};
    KR_CO_TRY(opened, co_await blobs::open_or_refresh(blobs_, std::move(wanted), blobs::kRefreshMax));
  }
  const std::uint64_t bytes = opened ? opened->blob_bytes : (*metainfo)->length;
  // Nothing will be asked of an empty one, so its existence is looked at here.
  if (bytes == 0 && !opened) KR_CO_CHECK(co_await blobs_.stat(digest, false, repository));
  std::unique_ptr<registry::BlobSource> source = std::make_unique<ClusterSource>(blobs_, std::move(repository), digest, bytes, std::move(opened));
  co_return source;
}

net::Task<UploadId> ClusterBlobs::start(Repository repository, std::string user) {
  blobs::UploadHints hints;
  hints.user = std::move(user);
  hints.is_metered = true;
  hints.repository = std::move(repository);
  return blobs_.start_upload(std::move(hints));
}

net::Task<UploadId> ClusterBlobs::start_manifest(Repository repository) {
  blobs::UploadHints hints;
  hints.reserve = blob::Reserve::kUsed;
  hints.repository = std::move(repository);
  return blobs_.start_upload(std::move(hints));
}

net::Task<UploadId> ClusterBlobs::start_sha512(Repository repository, std::string user) {
  blobs::UploadHints hints;
  hints.user = std::move(user);
  hints.is_metered = true;
  hints.repository = std::move(repository);
  hints.sha512 = true;
  return blobs_.start_upload(std::move(hints));
}

net::Task<> ClusterBlobs::start_elsewhere(http::Exchange& exchange) {
  if (blobs::was_forwarded(exchange.request())) co_return fail(Code::kDiskFull, "the disk of {} is full", self_);
  KR_CO_TRY(const std::string label, co_await blobs_.room_elsewhere());
  const auto address = addresses_(label);
  if (!address) co_return fail(Code::kUnavailable, "{} has just left the ring", label);
  co_return co_await blobs::forward(exchange, client_, *address);
}

bool ClusterBlobs::has_failed() const { return !blobs_.disk_failure().empty(); }

Result<> ClusterBlobs::check(const Repository& repository, const UploadId& id) const {
  if (!blobs_.members_only() || blobs_.is_upload_of(repository, id)) return {};
  return fail(Code::kNotFound, "upload {} not found on this node", id.str());
}

net::Task<std::uint64_t> ClusterBlobs::status(Repository repository, UploadId id) {
  KR_CO_CHECK(check(repository, id));
  co_return blobs_.upload_bytes(id);
}

net::Task<std::uint64_t> ClusterBlobs::append(Repository repository, UploadId id, std::optional<std::uint64_t> offset,
                                              std::optional<std::uint64_t> length, registry::BodyReader body) {
  KR_CO_CHECK(check(repository, id));
  co_return co_await blobs_.append(id, offset, length, std::move(body));
}

net::Task<> ClusterBlobs::append_last(Repository repository, UploadId id, DigestName digest, std::optional<std::uint64_t> offset,
                                      std::optional<std::uint64_t> length, registry::BodyReader body) {
  KR_CO_CHECK(check(repository, id));
  co_return co_await blobs_.append_last(id, std::move(digest), offset, length, std::move(body));
}

net::Task<> ClusterBlobs::finish(Repository repository, UploadId id, DigestName digest) {
  KR_CO_CHECK(check(repository, id));
  KR_CO_CHECK(co_await blobs_.commit(id, std::move(digest)));
  co_return Result<>{};
}

net::Task<> ClusterBlobs::cancel(Repository repository, UploadId id) {
  KR_CO_CHECK(check(repository, id));
  co_return co_await blobs_.cancel_upload(id);
}

net::Task<bool> ClusterBlobs::mount(Repository repository, Digest digest, std::optional<Repository> from) {
  return blobs_.mount(std::move(repository), digest, std::move(from));
}

net::Task<std::vector<Repository>> ClusterBlobs::members(Digest digest) { return blobs_.members(digest); }

net::Task<> ClusterBlobs::remove(Repository repository, Digest digest) {
  return blobs_.remove_from(std::move(repository), digest);
}

bool ClusterBlobs::is_local(UploadId id) const {
  const auto owner = blobs_.session_owner(id);
  return !owner || *owner == self_;  // nobody's is looked for here, and not found
}

net::Task<> ClusterBlobs::forward(http::Exchange& exchange, UploadId id) {
  const auto owner = blobs_.session_owner(id);
  const auto address = owner ? addresses_(*owner) : std::nullopt;
  if (!address || blobs::was_forwarded(exchange.request()))
    co_return fail(Code::kNotFound, "upload {} not found on any node", id.str());
  co_return co_await blobs::forward(exchange, client_, *address);
}

}  // namespace kraken::proxy
