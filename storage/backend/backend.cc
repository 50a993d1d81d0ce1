#include "storage/backend/backend.h"

#include <algorithm>
#include <iterator>
#include <set>

namespace kraken::backend {
namespace {

constexpr std::size_t kBufferBytes = 256 << 10;
constexpr std::size_t kListed = 1000;
constexpr std::size_t kKeysMax = 200'000;  // that are looked through for names

}  // namespace

Error blamed(Error error) {
  if (error.code == Code::kCancelled || error.is_withheld()) return error;
  constexpr Code kAboutObject[] = {Code::kNotFound, Code::kTooLarge,       Code::kCorrupt,
                                   Code::kConflict, Code::kDigestMismatch, Code::kOutcomeUnknown};
  // A rate limit or a server error is the same for all nodes, but each has its own credentials and its own route.
  const bool is_same_for_all =
      (error.is_refusal() && error.code != Code::kDenied) || std::ranges::contains(kAboutObject, error.code);
  error.blame = is_same_for_all ? Blame::kBackend : Blame::kAccess;
  return error;
}

net::Task<void> Backend::list_sizes(std::string /*prefix*/, EachSize /*each*/) { co_return Result<>(); }

net::Task<std::vector<std::string>> Backend::names(std::string prefix, std::string after, std::size_t limit) {
  const std::string folder = prefix.substr(0, prefix.rfind('/') + 1);
  KR_CO_TRY(const auto keys, co_await list(folder, kKeysMax));
  if (keys.size() == kKeysMax) co_return fail(Code::kTooLarge, "too many keys ({} or more) under {}", kKeysMax, folder);
  std::set<std::string> found;
  for (const std::string& key : keys) {
    if (!key.starts_with(prefix)) continue;
    std::string name = key.substr(prefix.size(), key.find('/', prefix.size()) - prefix.size());
    if (name <= after) continue;
    found.insert(std::move(name));
    if (found.size() > limit) found.erase(std::prev(found.end()));
  }
  co_return std::vector<std::string>(found.begin(), found.end());
}

net::Task<std::unique_ptr<Download>> Backend::open_for(std::string /*repository*/, std::string key,
                                                       std::uint64_t offset) {
  return open(std::move(key), offset);
}

net::Task<std::unique_ptr<Download>> Backend::open_range(std::string key, std::uint64_t offset, std::uint64_t) {
  return open(std::move(key), offset);
}

net::Task<std::string> Backend::read_small(std::string key, std::size_t bytes_max) {
  KR_CO_TRY(auto download, co_await open(key, 0));
  auto content = co_await backend::read_small(std::move(download), bytes_max);
  if (!content) co_return std::unexpected(std::move(content).error().within(key));
  co_return content;
}

net::Task<void> Backend::ping(std::string absent_key) {
  const auto found = co_await stat(std::move(absent_key));
  if (!found && found.error().code != Code::kNotFound) co_return std::unexpected(found.error());
  co_return Result<>();
}

net::Task<void> Backend::check_login() { co_return Result<>(); }

bool was_silent(const Error& error, Duration waited) {
  if (error.code == Code::kCancelled) return waited >= std::chrono::milliseconds(1500);
  return error.code == Code::kUnavailable || error.code == Code::kClosed || error.code == Code::kDeadlineExceeded;
}

Error of_change(Error error) {
  if (error.code == Code::kDeadlineExceeded || error.code == Code::kClosed) error.code = Code::kOutcomeUnknown;
  return error;
}

net::Task<std::string> read_small(std::unique_ptr<Download> download, std::size_t bytes_max) {
  std::string content(bytes_max + 1, '\0');
  std::size_t used = 0;
  while (used < content.size()) {
    KR_CO_TRY(const std::size_t got, co_await download->read(std::span(content).subspan(used)));
    if (got == 0) break;
    used += got;
  }
  if (used > bytes_max) co_return fail(Code::kTooLarge, "the object is larger than {} bytes", bytes_max);
  content.resize(used);
  co_return content;
}

net::Task<void> remove_below(Backend& backend, std::string prefix) {
  for (;;) {
    KR_CO_TRY(const auto keys, co_await backend.list(prefix, kListed));
    for (const std::string& key : keys) KR_CO_CHECK(co_await backend.remove(key));
    if (keys.size() < kListed) co_return Result<>();
  }
}

net::Task<void> check_stored(Backend& backend, std::string key, std::uint64_t bytes, Digest digest) {
  KR_CO_TRY(const auto download, co_await backend.open(key, 0));
  std::vector<char> buffer(std::clamp<std::uint64_t>(bytes, 1, kBufferBytes));
  Sha256 hash;
  std::uint64_t read = 0;
  for (;;) {
    KR_CO_TRY(const std::size_t got, co_await download->read(buffer));
    if (got == 0) break;
    read += got;
    if (read > bytes) break;
    hash.update({buffer.data(), got});
  }
  if (read == bytes && hash.finish() == digest) co_return Result<>();
  co_return fail(Code::kDigestMismatch, "object {} differs from what was written: expected {} bytes with digest {}",
                 key, bytes, digest);
}

}  // namespace kraken::backend
