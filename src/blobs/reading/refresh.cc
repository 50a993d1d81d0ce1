#include "src/blobs/reading/refresh.h"

namespace kraken::blobs {

net::Task<bool> lacks_what_a_backend_may_have(Service& blobs, std::string name, Digest digest, Code code) {
  if (code == Code::kNotFound) co_return blobs.is_backed(name);
  if (code != Code::kUnavailable) co_return false;
  if (blobs.is_backed(name)) co_return true;
  const auto elsewhere = co_await blobs.is_kept_elsewhere(digest);
  co_return elsewhere && *elsewhere;
}

net::Task<std::unique_ptr<Source>> open_or_refresh(Service& blobs, Wanted wanted, Duration patience) {
  if (wanted.known) {
    // It may have moved since: then it is looked for again.
    auto opened = co_await blobs.open_known(*wanted.known, wanted.offset, wanted.length);
    if (opened || opened.error().code == Code::kCancelled) co_return opened;
  }
  auto found = co_await blobs.open(wanted.digest, wanted.offset, wanted.length, wanted.in);
  if (found) co_return found;
  KR_CO_TRY(const bool may_have,
            co_await lacks_what_a_backend_may_have(blobs, wanted.name, wanted.digest, found.error().code));
  if (!may_have) co_return found;
  if (found.error().code == Code::kNotFound && wanted.in && blobs.members_only()) {
    const auto is_here = co_await blobs.claim(*wanted.in, wanted.digest);
    if (!is_here && is_here.error().code == Code::kNotFound) co_return found;
    if (!is_here) co_return std::unexpected(is_here.error());
    if (*is_here) co_return co_await blobs.open(wanted.digest, wanted.offset, wanted.length, wanted.in);
  }
  auto coming = co_await blobs.open_coming(wanted.name, wanted.digest, wanted.offset, wanted.length);
  if (coming) co_return coming;
  if (coming.error().code == Code::kNotFound) co_return found;
  // It says nothing of its size, or its owners are of an older release: the whole has to be there first.
  const bool comes_unseen = coming.error().code == Code::kPending || coming.error().code == Code::kUnsupported;
  if (!comes_unseen) co_return coming;
  co_return co_await or_refresh(blobs, wanted.name, wanted.digest, patience, [&blobs, &wanted] {
    return blobs.open(wanted.digest, wanted.offset, wanted.length, wanted.in);
  });
}

net::Task<std::uint64_t> size_or_refresh(Service& blobs, Wanted wanted, Duration patience) {
  wanted.length = 0;
  KR_CO_TRY(const auto nothing, co_await open_or_refresh(blobs, std::move(wanted), patience));
  co_return nothing->blob_bytes;
}

net::Task<std::string> read_all(Source& source) {
  std::string content(source.length, '\0');
  for (std::span<char> rest(content); !rest.empty();) {
    KR_CO_TRY(auto slice, co_await source.next(rest));
    if (slice.fd >= 0) {  // in the page cache
      KR_CO_TRY(slice.bytes, file::read_at(slice.fd, rest.first(slice.bytes), slice.offset));
    }
    if (slice.bytes == 0) co_return fail(Code::kCorrupt, "the blob is truncated");
    rest = rest.subspan(slice.bytes);
  }
  co_return content;
}

}  // namespace kraken::blobs
