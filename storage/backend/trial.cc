#include "storage/backend/trial.h"

#include <sys/mman.h>

#include <vector>

#include "src/base/file.h"
#include "src/base/rng.h"
#include "storage/backend/backends.h"

namespace kraken::backend {
namespace {

/// What nobody else has.
struct Sample {
  std::string key;
  std::string content;
  bool is_blob = false;
};

std::vector<Sample> samples_for(const Place& place) {
  const Repository repository = Repository::parse("kraken/check").value();
  const std::string word = fmt::format("t{:016x}", random_seed());
  const Digest digest = Digest::of(word);
  std::vector<Sample> out;
  if (place.keeps_blobs)
    out.push_back({.key = place.layout.blob(repository.str(), digest), .content = word, .is_blob = true});
  if (place.keeps_tags)
    out.push_back({.key = place.layout.tag(repository, TagName::parse(word).value()), .content = digest.str()});
  return out;
}

net::Task<void> write(Backend& backend, Sample sample) {
  if (!sample.is_blob) co_return co_await backend.put(sample.key, sample.content);
  const UniqueFd fd(::memfd_create("kraken-check", MFD_CLOEXEC));
  KR_CO_CHECK(file::write_at(fd.get(), sample.content, 0));
  const File file{.fd = fd.get(), .bytes = sample.content.size(), .digest = Digest::of(sample.content)};
  co_return co_await backend.write(sample.key, file);
}

net::Task<void> read_back(Backend& backend, Sample sample) {
  constexpr std::size_t kBytesMax = 256;
  KR_CO_TRY(const std::string read, co_await backend.read_small(sample.key, kBytesMax));
  if (read != sample.content)
    co_return fail(Code::kCorrupt, "the test object was read back with different content: \"{}\"", read);
  co_return Result<>();
}

/// Whether it can be deleted there.
net::Task<bool> try_sample(Backend& backend, Sample sample) {
  const std::string_view what = sample.is_blob ? "a blob" : "a tag";
  const auto before = co_await backend.stat(sample.key);
  if (!before && before.error().code != Code::kNotFound)
    co_return std::unexpected(Error(before.error()).within("reading"));
  auto written = co_await write(backend, sample);
  if (!written) co_return std::unexpected(std::move(written).error().within(fmt::format("writing {}", what)));
  auto read = co_await read_back(backend, sample);
  auto removed = co_await backend.remove(sample.key);
  if (!read) co_return std::unexpected(std::move(read).error().within(fmt::format("reading back {}", what)));
  if (removed) co_return true;
  if (removed.error().code == Code::kUnsupported) co_return false;
  co_return std::unexpected(std::move(removed).error().within(fmt::format("deleting {}", what)));
}

/// It says "not found" of what is not there, or that nobody without a login may know.
net::Task<std::string> try_upstream(const Place& place) {
  KR_CO_CHECK(co_await place.backend->check_login());
  const auto found = co_await place.backend->stat(place.absent_key());
  if (found || found.error().code == Code::kNotFound) co_return "good; read-only";
  if (found.error().code == Code::kDenied)
    co_return "reachable, but denies requests for missing objects: " + found.error().detail;
  co_return std::unexpected(found.error());
}

}  // namespace

net::Task<std::string> try_out(const Place& place) {
  if (!place.is_written) co_return co_await try_upstream(place);
  for (const Sample& sample : samples_for(place)) {
    KR_CO_TRY(const bool is_deleted, co_await try_sample(*place.backend, sample));
    if (!is_deleted)
      co_return "good; the backend does not support deletion, so deleted tags remain there and are hidden by the cluster";
  }
  co_return "good";
}

}  // namespace kraken::backend
