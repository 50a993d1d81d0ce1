#include "src/node/upkeep/purge.h"

#include "src/base/log.h"
#include "src/base/text.h"
#include "storage/backend/backends.h"

namespace kraken::upkeep {

const backend::Place* Purge::purged_place(const std::string& name) const {
  const backend::Place* const place = backends_ == nullptr ? nullptr : backends_->named(name);
  return place != nullptr && place->purges ? place : nullptr;
}

net::Task<std::string> Purge::owner_of(const backend::Place& place) {
  constexpr std::size_t kOwnerBytesMax = 256;
  auto owner = co_await place.backend->read_small(place.layout.owner(), kOwnerBytesMax);
  if (!owner && owner.error().code == Code::kNotFound) co_return std::string();
  if (owner) co_return std::string(trim_end(*owner, " \r\n"));  // People write it too.
  co_return owner;
}

net::Task<bool> Purge::is_own(const backend::Place& place) {
  KR_CO_TRY(const std::string owner, co_await owner_of(place));
  const std::string cluster = metadata_.here().cluster;
  std::string objection;
  if (owner.empty() || owner != cluster) {
    objection = fmt::format(
        "garbage collection does not delete from {} despite `delete: all`, because {}. If it holds only this cluster's "
        "images, create the object {} there with the content {}",
        place.title(),
        owner.empty() ? "it was not empty when this cluster first used it" : "it belongs to another cluster",
        place.layout.owner(), cluster);
  }
  const std::scoped_lock lock(mutex_);
  if (std::exchange(objections_[place.name], objection) != objection && !objection.empty())
    log::warn("tasks.backend_not_own", "what=\"{}\"", objection);
  co_return objection.empty();
}

net::Task<void> Purge::claim(std::string backend) {
  const backend::Place* const place = purged_place(backend);
  if (place == nullptr) co_return Result<>();
  bool is_first = true;
  {
    const std::scoped_lock lock(mutex_);
    const auto known = objections_.find(backend);
    is_first = known == objections_.end();
    if (!is_first && known->second.empty()) co_return Result<>();
  }
  KR_CO_TRY(const std::string owner, co_await owner_of(*place));
  if (is_first && owner.empty()) {
    const auto keys = co_await place->backend->list(place->layout.root(), 1);
    if (!keys && keys.error().code != Code::kTooLarge) co_return std::unexpected(keys.error());
    if (keys && keys->empty())
      KR_CO_CHECK(co_await place->backend->put(place->layout.owner(), metadata_.here().cluster));
  }
  KR_CO_CHECK(co_await is_own(*place));
  co_return Result<>();
}

void Purge::add_to(Executor& executor) {
  constexpr std::uint32_t kRunningMax = 8;
  executor.add(metadata::state::TaskKind::kPurge, kRunningMax, [this](Due due) { return run(std::move(due)); });
}

net::Task<std::optional<Duration>> Purge::run(Due due) {
  KR_CO_CHECK(co_await step(std::move(due)));
  co_return std::nullopt;
}

net::Task<void> Purge::step(Due due) {
  const auto& [key, row] = due.task;
  const bool has_waited = row.revision != key.index;  // nothing but the last line of this writes such a task again
  if (has_waited) co_return co_await metadata_.tasks.finish(due.shard, key, row.revision);

  if (const backend::Place* const place = purged_place(row.target)) {
    KR_CO_TRY(const bool may_delete, co_await is_own(*place));
    // Another leader may have done all this long ago, and the blob may be there anew.
    KR_CO_TRY(const auto standing, co_await metadata_.blobs.get_purge(row.digest, row.target));
    if (standing != key) co_return Result<>();
    if (may_delete) {
      auto removed = co_await place->backend->remove(place->layout.blob("", row.digest));
      if (removed) log::info("tasks.blob_purged", "digest={} backend={}", row.digest, place->name);
      if (!removed && removed.error().code != Code::kUnsupported) co_return removed;
    }
  }
  co_return co_await metadata_.tasks.postpone(due.shard, key, row.revision, late_max_, "");
}

RaisedProblems Purge::find_problems() const {
  RaisedProblems all;
  const std::scoped_lock lock(mutex_);
  for (const auto& [backend, objection] : objections_)
    if (!objection.empty())
      all.push_back({ProblemCode::kBackend, objection, ProblemSubject::shared(kBackendOwnership)});
  return all;
}

}  // namespace kraken::upkeep
