#include "src/blobs/backend_tags.h"

#include "src/base/log.h"
#include "src/metadata/client.h"
#include "src/net/deadline.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {
namespace {

constexpr Duration kKeep = std::chrono::minutes(1);
constexpr Duration kKeepNone = std::chrono::seconds(15);
constexpr Duration kAnswerMax = std::chrono::milliseconds(2800);
constexpr Duration kArriveMax = std::chrono::seconds(30);
constexpr Duration kArrivePause = std::chrono::milliseconds(100);
constexpr Duration kNoteMax = std::chrono::seconds(1);

MonotonicTime now() { return system_clock().monotonic(); }

std::unexpected<Error> failed(const backend::Place& place, Error error) {
  if (error.code != Code::kNotFound && error.code != Code::kCancelled) error.code = Code::kUnavailable;
  return std::unexpected(std::move(error).within(place.title()));
}

}  // namespace

void BackendTags::remember(const std::string& name, std::optional<Digest> digest, Duration lasts) {
  const std::scoped_lock lock(mutex_);
  if (known_.size() >= kMax && !known_.contains(name)) known_.erase(known_.begin());
  known_.insert_or_assign(name, Known{.digest = digest, .until = now() + lasts});
}

net::Task<void> BackendTags::note(Repository repository, TagName tag, std::optional<Digest> digest) {
  KR_CO_TRY(const auto noted, co_await metadata_.get_elsewhere(repository, tag));
  if (noted == digest) co_return Result<>();
  co_return co_await metadata_.note_elsewhere(std::move(repository), std::move(tag), digest);
}

net::Task<Digest> BackendTags::find(Repository repository, TagName tag) {
  const std::string name = repository.str() + ":" + tag.str();
  const auto none = fail(Code::kNotFound, "tag {} not found", name);
  const backend::Place* const place = backends_.for_tag(repository, tag);
  if (place == nullptr) co_return none;
  {
    const std::scoped_lock lock(mutex_);
    const auto known = known_.find(name);
    if (known != known_.end() && known->second.until > now()) {
      if (!known->second.digest) co_return none;
      co_return *known->second.digest;
    }
  }
  auto digest = co_await net::with_deadline(kAnswerMax, place->tag(repository, tag));
  if (!digest && digest.error().code == Code::kCancelled) co_return digest;
  // What an upstream has deleted is served on, as hosts run it: it ends by a delete here.
  const bool is_gone = !digest && digest.error().code == Code::kNotFound;
  if (!digest && (!is_gone || !place->is_written)) {
    const auto noted = co_await metadata_.get_elsewhere(repository, tag);
    if (!noted || !*noted) {
      if (is_gone) remember(name, std::nullopt, kKeepNone);
      co_return failed(*place, std::move(digest).error());
    }
    log::warn("blobs.tag_of_silent_backend", "tag={} error=\"{}\"", name, digest.error().detail);
    remember(name, **noted, kKeepNone);  // it is not asked at each pull
    co_return **noted;
  }
  const std::optional<Digest> names = digest ? std::optional(*digest) : std::nullopt;
  remember(name, names, names ? kKeep : kKeepNone);
  const auto noted = co_await net::with_deadline(kNoteMax, note(std::move(repository), std::move(tag), names));
  if (!noted) log::info("blobs.tag_not_noted", "tag={} error=\"{}\"", name, noted.error().detail);
  co_return digest;
}

net::Task<std::string> BackendTags::arrive(Repository repository, std::vector<TagName> tags, Digest digest) {
  if (!write_through_) co_return std::string();
  const MonotonicTime until = now() + kArriveMax;
  for (const TagName& tag : tags) {
    const backend::Place* const place = backends_.for_tag(repository, tag);
    if (place == nullptr || !place->is_written) continue;
    for (;;) {
      const auto there = co_await place->tag(repository, tag);
      if (there && *there == digest) break;
      if (!there && there.error().code == Code::kCancelled) co_return std::unexpected(there.error());
      if (now() >= until)
        co_return fmt::format("{} is stored in the cluster but not yet written to {}", tag.str(), place->title());
      KR_CO_CHECK(co_await net::sleep_for(kArrivePause));
    }
  }
  co_return std::string();
}

net::Task<void> BackendTags::check_manifest(Repository repository, Digest digest) {
  const std::string what = fmt::format("{} has no manifest {}", repository.str(), digest.str());
  const backend::Place* const place = backends_.for_blobs(repository.str());
  if (place == nullptr) co_return fail(Code::kNotFound, "{}", what);
  if (!place->layout.has_links()) co_return Result<>();
  auto link = co_await place->backend->stat(place->layout.manifest_link(repository, digest));
  if (link) co_return Result<>();
  if (link.error().code != Code::kNotFound) co_return failed(*place, std::move(link).error());
  // Stock Kraken writes no such links: where the repository has none at all, its blobs are all that there is to go by.
  const auto any = co_await place->backend->list(place->layout.manifest_links(repository), 1);
  if (!any) co_return failed(*place, any.error());
  if (any->empty()) co_return Result<>();
  co_return fail(Code::kNotFound, "{}", what);
}

}  // namespace kraken::blobs
