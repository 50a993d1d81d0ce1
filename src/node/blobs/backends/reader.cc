#include "src/node/blobs/backends/reader.h"

#include "src/node/blobs/backends/passed.h"
#include "src/node/metadata/lost.h"

namespace kraken::blobs {

using content::Checked;
using content::Consistency;
using content::Failover;
using content::ReadOptions;
using content::SourcePtr;

Result<std::optional<Repository>> Reader::member(const content::Permit& permit) const {
  using enum content::Permit::Scope;
  if (permit.scope() == kCluster || (permit.scope() == kNamespace && !metadata_.members_only())) return std::nullopt;
  return permit.repository();
}

net::Task<metadata::BlobRow> Reader::record(Checked blob, Consistency consistency) {
  KR_CO_TRY(auto in, member(blob.permit));
  if (consistency == Consistency::kStale) {
    constexpr auto kLocal = metadata::Read::kLocal;
    auto reading =
        in ? metadata_.blobs.get_in(*in, blob.digest, kLocal) : metadata_.blobs.get(blob.digest, false, kLocal);
    auto found = co_await std::move(reading);
    if (found && found->readable()) co_return *std::move(found->row);
  }
  co_return co_await stored_.record(blob.digest, std::move(in));
}

net::Task<> Reader::check_member(Checked blob) {
  KR_CO_TRY(const auto in, member(blob.permit));
  if (in) KR_CO_CHECK(co_await record(blob));
  co_return Result<>();
}

net::Task<bool> Reader::admit(Checked blob) {
  KR_CO_TRY(const auto in, member(blob.permit));
  if (!in) co_return true;
  const auto row = co_await record(blob, Consistency::kStale);
  if (row) co_return true;
  if (row.error().code != Code::kNotFound || !cache_.is_backed(in->str())) co_return std::unexpected(row.error());
  co_return co_await cache_.claim(*in, blob.digest);
}

net::Task<std::uint64_t> Reader::renew(Checked blob) {
  KR_CO_TRY(const auto in, member(blob.permit));
  auto touching = in ? metadata_.blobs.touch_in(*in, blob.digest) : metadata_.blobs.touch(blob.digest);
  KR_CO_TRY(const auto row, co_await std::move(touching));
  if (metadata::is_lost(row))
    co_return fail(Code::kNotFound, "blob {}: all replicas are lost; push it again", blob.digest);
  co_return row.size;
}

net::Task<std::uint64_t> Reader::stat(Checked blob) {
  // With any backend, a push to the repository must not rely on a copy that is only in another one.
  const bool is_scoped = blob.permit.scope() == content::Permit::Scope::kRepository;
  auto repository = blob.permit.repository();
  if (!repository || !cache_.is_backed(is_scoped ? "" : blob.permit.name())) return renew(std::move(blob));
  return cache_.stat_anywhere(*std::move(repository), blob.digest);
}

net::Task<SourcePtr> Reader::open(Checked blob, ReadOptions options) {
  KR_CO_TRY(const auto in, member(blob.permit));
  auto row = co_await record(blob, options.consistency);
  if (!row && row.error().code == Code::kNotFound && options.from == ReadOptions::From::kAnywhere && in &&
      metadata_.members_only() && cache_.is_backed(in->str())) {
    const auto is_claimed = co_await cache_.claim(*in, blob.digest);
    if (!is_claimed)
      co_return std::unexpected(is_claimed.error().code == Code::kNotFound ? row.error() : is_claimed.error());
    if (*is_claimed) row = co_await record(blob);
  }

  content::Attempt first{.must_be_verified = options.must_be_complete};
  if (options.range) {
    first.offset = options.range->offset;
    first.length = options.range->length;
  }
  auto providers = row ? stored_.providers(blob.digest, *row) : std::vector<content::Provider>();
  providers.emplace_back(std::bind_front(&Reader::fetched_or_passed, retain(this), blob, options,
                                         row ? std::nullopt : std::optional(row.error())));
  if (row) {
    KR_CO_TRY(const http::Range range, content::range_within(row->size, first.offset, first.length));
    co_return std::make_unique<Failover>(row->size, range, std::move(providers));
  }
  KR_CO_TRY(SourcePtr source, co_await providers.back()(first));  // only it can tell the size
  co_return std::make_unique<Failover>(std::move(source), std::move(providers));
}

net::Task<bool> Reader::may_be_in_backend(Checked blob, Code missing) {
  if (missing != Code::kNotFound && missing != Code::kUnavailable) co_return false;
  if (cache_.is_backed(blob.permit.name())) co_return true;
  if (missing == Code::kNotFound) co_return false;
  const auto found = co_await metadata_.blobs.get(blob.digest, false, metadata::Read::kLocal);
  co_return found && found->readable() && !found->row->backends.empty();
}

net::Task<> Reader::fetch(Checked blob, Error missing, Duration patience) {
  KR_CO_TRY(const bool may_have, co_await may_be_in_backend(blob, missing.code));
  if (!may_have) co_return std::unexpected(std::move(missing));
  const auto fetched = co_await cache_.await_refresh(blob.permit.name(), blob.digest, patience);
  co_return !fetched && fetched.error().code == Code::kNotFound ? std::unexpected(std::move(missing)) : fetched;
}

net::Task<SourcePtr> Reader::fetched_or_passed(Checked blob, ReadOptions options, std::optional<Error> missing,
                                               const content::Attempt& attempt) {
  auto fetched = co_await from_backend(blob, options, std::move(missing), attempt);
  if (fetched || fetched.error().code != Code::kDiskFull || attempt.must_be_verified) co_return fetched;
  // An agent takes a piece from the origin port as proof that the blob is being stored, and would wait for that.
  if (!options.waits && options.range) co_return fetched;
  const std::string& name = blob.permit.name();
  const backend::Place* const place = name.empty() ? nullptr : cache_.place_of(name);
  if (place == nullptr) co_return fetched;
  auto passed = co_await pass_through(*place, metadata_, name, blob.digest, attempt);
  if (passed || passed.error().code == Code::kRangeNotSatisfiable) co_return passed;
  co_return fetched;
}

net::Task<SourcePtr> Reader::from_backend(Checked blob, ReadOptions options, std::optional<Error> missing,
                                          const content::Attempt& attempt) {
  const Error error = missing ? attempt.failure.value_or(*missing) : no_holder(blob.digest, attempt);
  // A fetch cannot vouch for the bytes that another source has delivered.
  if (attempt.failure && (missing || attempt.has_begun)) co_return std::unexpected(error);
  if (!missing && std::exchange(options.consistency, Consistency::kConfigured) == Consistency::kStale)
    co_return co_await open(blob, options);  // the blob may have moved, or have been deleted
  KR_CO_TRY(const bool may_have, co_await may_be_in_backend(blob, error.code));
  if (!may_have || options.from == ReadOptions::From::kStored) co_return std::unexpected(error);

  if (!attempt.must_be_verified) {
    auto coming = co_await cache_.open_coming(blob.permit.name(), blob.digest, attempt.offset, attempt.length);
    if (!coming && coming.error().code == Code::kNotFound) co_return std::unexpected(error);
    // A blob of unknown size has to be whole first.
    if (coming || coming.error().code != Code::kPending) co_return coming;
  }
  const Duration patience = options.waits ? kRefreshMax : Duration::zero();
  KR_CO_CHECK(co_await fetch(blob, error, patience));
  KR_CO_TRY(auto in, member(blob.permit));
  co_return co_await stored_.open(blob.digest, attempt.offset, attempt.length, std::move(in));
}

}  // namespace kraken::blobs
