#include "src/node/upkeep/write_back.h"

#include <algorithm>
#include <list>

#include "src/base/log.h"
#include "src/core/manifest.h"
#include "src/net/parallel.h"
#include "src/node/blobs/mutants.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/client_ask.h"
#include "storage/backend/backends.h"

namespace kraken::upkeep {

using blobs::Mutant;
using blobs::mutant;
using metadata::state::TaskKind;
namespace state = metadata::state;

namespace {

constexpr std::size_t kDoneMax = 10'000;
constexpr std::size_t kLinksAtOnce = 8;
constexpr Duration kFailureLasts = std::chrono::minutes(3);  // a task that failed is tried again sooner

/// The first error, or none; kPending only where nothing else failed.
Result<> all_of(std::vector<Result<>> results) {
  Result<> out;
  for (Result<>& one : results) {
    if (!one && (out || out.error().code == Code::kPending)) out = std::move(one);
  }
  return out;
}

}  // namespace

net::Task<WriteBack::Again> WriteBack::alone(Run run, Due due) {
  if (due.task.row.is_open()) {  // before the tag is read: what is put after that needs another task
    KR_CO_TRY(due.task, co_await metadata_.tasks.claim(due.shard, due.task.key, due.task.row.revision, "leader",
                                                       Duration::zero()));
  }
  const auto& row = due.task.row;
  const std::string name =
      row.repository.str() + (row.tag.str().empty()
                                  ? "@" + (row.kind == TaskKind::kWriteBackBlob ? row.digest : row.manifest).str()
                                  : ":" + row.tag.str());
  if (is_overtaken(due, name)) {
    KR_CO_CHECK(co_await finish(due));
    co_return std::nullopt;
  }
  if (!busy_.insert(name).second) co_return options_.soon;
  const metadata::ShardId shard = due.shard;
  const MonotonicTime began = now();
  auto again = co_await (this->*run)(std::move(due), name);
  busy_.erase(name);
  // Somebody is at it, and tells when it has ended.
  if (!again && (again.error().code == Code::kPending || again.error().code == Code::kOverloaded))
    co_return options_.soon;
  if (!again) {
    const std::scoped_lock lock(mutex_);
    for (auto& [backend, failure] : failures_)
      if (failure.at >= began) failure.shards[shard] = began;
  }
  co_return again;
}

bool WriteBack::may_run() const {
  if (!backends_.is_used()) return false;  // The tasks wait for a node that has their backend.
  const std::scoped_lock lock(mutex_);
  if (failures_.empty()) return true;
  return std::ranges::any_of(backends_.places(), [&](const auto& place) {
    const auto failure = failures_.find(place->name);
    return place->is_written && (failure == failures_.end() || now() - failure->second.at >= options_.rest);
  });
}

std::map<std::string, std::string> WriteBack::failing() const {
  std::map<std::string, std::string> out;
  const auto is_own = [this](const auto& failed) { return options_.has_led(failed.first, failed.second); };
  const std::scoped_lock lock(mutex_);
  for (const auto& [name, failure] : failures_)
    if (now() - failure.at < kFailureLasts && std::ranges::any_of(failure.shards, is_own))
      out.emplace(name, failure.why);
  return out;
}

Result<> WriteBack::told(const backend::Place& place, Result<> result) {
  constexpr Code kNoFailure[] = {Code::kPending, Code::kOverloaded, Code::kCancelled};
  const bool is_failure = !result && !std::ranges::contains(kNoFailure, result.error().code);
  if (!result && !is_failure) return result;
  const std::scoped_lock lock(mutex_);
  const auto known = failures_.find(place.name);
  if (!is_failure) {
    if (known != failures_.end()) log::info("tasks.backend_works", "backend={}", place.name);
    failures_.erase(place.name);
    return result;
  }
  if (known == failures_.end() || now() - known->second.at >= kFailureLasts)
    log::warn("tasks.backend_fails", "backend={} error=\"{}\" what=\"pending write-backs stay queued\"", place.name,
              result.error().detail);
  Failure& failure = failures_[place.name];
  failure.why = result.error().detail;
  failure.at = now();
  return result;
}

std::string WriteBack::backend_of(const metadata::state::TaskRow& row) const {
  if (row.kind == TaskKind::kWriteBackBlob) {
    const backend::Place* const place = backends_.for_blobs(row.target);
    return place == nullptr ? std::string() : place->name;
  }
  const bool is_own =
      row.kind == metadata::state::TaskKind::kWriteBackTag || row.kind == metadata::state::TaskKind::kDeleteBackendTag;
  if (!is_own) return {};
  const backend::Place* place = row.tag.str().empty() ? nullptr : backends_.for_tag(row.repository, row.tag);
  if (place == nullptr) place = backends_.for_blobs(row.repository.str());
  return place == nullptr ? std::string() : place->name;
}

WriteBack::Done& WriteBack::done_to(const std::string& name, const Due& due) {
  if (done_.size() >= kDoneMax && !done_.contains(name)) done_.erase(done_.begin());  // then it is done once more
  Done& done = done_[name];
  done.settled_at = std::max(done.settled_at, due.led_since + options_.late_max);
  return done;
}

bool WriteBack::is_overtaken(const Due& due, const std::string& name) {
  const auto& row = due.task.row;
  if (row.kind != TaskKind::kWriteBackTag || row.tag.str().empty() || row.target == kOnceMore) return false;
  const Done& done = done_to(name, due);
  return done.revision >= row.tag_revision && done.began >= done.settled_at;
}

net::Task<void> WriteBack::finish(const Due& due) {
  auto finished = co_await metadata_.tasks.finish(due.shard, due.task.key, due.task.row.revision);
  if (!finished && finished.error().code == Code::kNotFound) co_return Result<>();
  co_return finished;
}

net::Task<WriteBack::Again> WriteBack::write(Due due, std::string name) {
  const Repository repository = due.task.row.repository;
  if (due.task.row.tag.str().empty()) {
    // The task of a tag from the same push may have done it.
    const auto written = written_.find(name);
    if (written == written_.end() || written->second != due.task.key.index)
      KR_CO_CHECK(co_await write_manifest(repository, due.task.row.manifest));
    KR_CO_CHECK(co_await finish(due));
    co_return std::nullopt;
  }
  const TagName tag = due.task.row.tag;
  KR_CO_TRY(const auto found, co_await metadata_.tags.get(repository, tag));
  if (found.row && !found.row->provenance.is_cached()) {  // else it was deleted, and that has a task of its own
    auto again = co_await write_found(due, name, *found.row);
    if ((!again && !mutant(Mutant::kFailureEnds)) || (again && *again)) co_return again;
  }
  KR_CO_CHECK(co_await finish(due));
  co_return std::nullopt;
}

net::Task<WriteBack::Again> WriteBack::write_found(const Due& due, std::string name, metadata::TagRow row) {
  const Repository repository = due.task.row.repository;
  const TagName tag = due.task.row.tag;
  const backend::Place* place = backends_.for_tag(repository, tag);
  if (place != nullptr && !place->is_written) place = nullptr;
  if (due.task.row.target == kOnceMore) done_.erase(name);
  const Done before = done_to(name, due);
  const bool is_there = place != nullptr && before.revision == row.revision;
  if (is_there && now() < before.settled_at) co_return before.settled_at - now();
  if (!is_there && !mutant(Mutant::kTagFirst)) KR_CO_CHECK(co_await write_manifest(repository, row.digest));
  if (place == nullptr) co_return std::nullopt;
  KR_CO_CHECK(co_await write_version(*place, repository, tag, {}));

  const MonotonicTime began = now();
  // Its blobs may have taken hours, in which another node led the shard, and wrote what the tag names now.
  if (!mutant(Mutant::kTagReadOnce)) {
    KR_CO_TRY(const auto still, co_await metadata_.tags.get(repository, tag));
    if (!still.row || still.row->revision != row.revision) co_return options_.soon;
  }
  auto written = told(*place, co_await write_tag(*place, repository, tag, row.digest));
  Done& done = done_to(name, due);
  done.began = began;
  done.revision = written ? row.revision : 0;
  if (!written) {
    done.settled_at = now() + options_.late_max;
    co_return std::unexpected(std::move(written).error().within(place->title()));
  }
  log::info("tasks.tag_written_back", "tag={} digest={} backend={}", name, row.digest, place->name);
  if (began < done.settled_at && !mutant(Mutant::kWrittenOnce)) co_return done.settled_at - now();
  co_return std::nullopt;
}

net::Task<void> WriteBack::write_version(const backend::Place& place, Repository repository, TagName tag,
                                         Digest manifest) {
  if (!options_.write_version || !place.is_written) co_return Result<>();
  const auto written = co_await options_.write_version(std::move(repository), std::move(tag), manifest);
  if (written) co_return written;
  co_return std::unexpected(told(place, written).error().within(place.title()));
}

net::Task<void> WriteBack::write_tag(const backend::Place& place, Repository repository, TagName tag, Digest digest) {
  if (place.layout.has_links())
    KR_CO_CHECK(co_await place.backend->put(place.layout.tag_link(repository, tag, digest), digest.str()));
  co_return co_await place.backend->put(place.layout.tag(repository, tag), digest.str());
}

net::Task<void> WriteBack::remove_tag(const backend::Place& place, Repository repository, TagName tag) {
  if (!place.deletes) co_return fail(Code::kUnsupported, "deletion is disabled for backend {}", place.name);
  KR_CO_CHECK(co_await place.backend->remove(place.layout.tag(repository, tag)));
  if (!place.layout.has_links()) co_return Result<>();
  co_return co_await backend::remove_below(*place.backend, place.layout.tag_folder(repository, tag));
}

net::Task<void> WriteBack::write_manifest(Repository repository, Digest manifest) {
  const backend::Place* const place = backends_.for_blobs(repository.str());
  if (place == nullptr || !place->is_written) co_return Result<>();
  KR_CO_TRY(const auto parts, co_await catalog::parts_of(catalog_, repository, manifest));
  if (parts.manifests.empty() && parts.blobs.empty())
    co_return told(*place, co_await unlink_manifest(*place, repository, manifest));
  if (!parts.manifests.empty() && parts.manifests.front().row.provenance.is_cached()) co_return Result<>();

  std::vector<net::Task<void>> writes;
  for (const Digest& digest : parts.blobs) writes.push_back(write_blob_(digest, place->name));
  for (const auto& part : parts.manifests) writes.push_back(write_blob_(part.digest, place->name));
  auto written = co_await net::parallel(std::move(writes), options_.blobs_at_once);
  KR_CO_CHECK(told(*place, all_of(std::move(written))));

  std::list<InFlight::Entry> entries;
  for (const auto& part : parts.manifests) {
    entries.emplace_back(linking_, part.digest);
    KR_CO_TRY(const auto found, co_await metadata_.manifests.get(repository, part.digest));
    if (found.tombstone) co_return fail(Code::kPending, "{} was deleted during its write-back", part.digest);
  }
  auto linked = told(*place, co_await write_links(*place, repository, parts));
  if (!linked) co_return std::unexpected(std::move(linked).error().within(place->title()));

  if (written_.size() >= kDoneMax) written_.clear();
  for (const auto& part : parts.manifests) written_[repository.str() + "@" + part.digest.str()] = part.row.revision;
  co_return Result<>();
}

net::Task<void> WriteBack::write_links(const backend::Place& place, Repository repository,
                                       const metadata::ImageParts& parts) {
  const backend::Layout& layout = place.layout;
  const auto link = [&](std::string key, const Digest& to) { return place.backend->put(std::move(key), to.str()); };
  // Each stage is needed to read what the next one links.
  std::vector<net::Task<void>> blobs, manifests, referrers;
  for (const Digest& digest : parts.blobs) blobs.push_back(link(layout.layer_link(repository, digest), digest));
  for (const auto& [digest, row] : parts.manifests) {
    manifests.push_back(link(layout.manifest_link(repository, digest), digest));
    if (row.subject) referrers.push_back(link(layout.referrers(repository, *row.subject) + digest.hex(), digest));
    if (!options_.read) continue;
    KR_CO_TRY(std::string text, co_await options_.read(repository, digest));
    KR_CO_TRY(const auto names, co_await metadata::sha512_names(metadata_, std::move(text), row.media_type));
    for (const auto& [content, name] : names) blobs.push_back(link(layout.alias(name), content));
  }
  for (auto* stage : {&blobs, &manifests, &referrers})
    KR_CO_CHECK(all_of(co_await net::parallel(std::move(*stage), kLinksAtOnce)));
  co_return Result<>();
}

net::Task<void> WriteBack::unlink_manifest(const backend::Place& place, Repository repository, Digest manifest) {
  if (!place.deletes) co_return Result<>();
  KR_CO_TRY(const auto found, co_await metadata_.manifests.get(repository, manifest));
  if (!found.tombstone) co_return Result<>();
  if (linking_.contains(manifest)) co_return fail(Code::kPending, "{} is still being written back", manifest);
  KR_CO_CHECK(co_await write_version(place, repository, {}, manifest));
  KR_CO_CHECK(co_await place.backend->put(place.layout.deletion_marker(repository, manifest), manifest.str()));
  std::vector<std::string> links{place.layout.manifest_link(repository, manifest)};
  if (const auto& subject = found.tombstone->subject)
    links.push_back(place.layout.referrers(repository, *subject) + manifest.hex());
  for (const std::string& link : links) {
    const auto removed = co_await place.backend->remove(link);
    if (!removed && removed.error().code != Code::kUnsupported) co_return removed;
  }
  written_.erase(repository.str() + "@" + manifest.str());
  KR_CO_TRY(const auto after, co_await metadata_.manifests.get(repository, manifest));
  if (after.row) co_return fail(Code::kPending, "manifest {} was pushed again during its deletion", manifest);
  co_return Result<>();
}

net::Task<WriteBack::Again> WriteBack::write_lone_blob(Due due, std::string) {
  const auto& row = due.task.row;
  const backend::Place* const place = backends_.for_blobs(row.target);
  KR_CO_TRY(const auto found, co_await metadata_.blobs.get(row.digest));
  if (place != nullptr && place->is_written && found.readable() && found.row->state == metadata::BlobState::kLive) {
    KR_CO_CHECK(told(*place, co_await write_blob_(row.digest, place->name)));
    const metadata::ImageParts alone{.manifests = {}, .blobs = {row.digest}};
    if (const auto repository = Repository::parse(row.target)) {
      // A link grants access after a restore.
      KR_CO_TRY(const auto own, co_await metadata_.blobs.get_in(*repository, row.digest));
      if (own.readable()) KR_CO_CHECK(told(*place, co_await write_links(*place, *repository, alone)));
    }
  }
  KR_CO_CHECK(co_await finish(due));
  co_return std::nullopt;
}

net::Task<WriteBack::Again> WriteBack::remove(Due due, std::string name) {
  const auto& row = due.task.row;
  const Repository repository = row.repository;
  const TagName tag = row.tag;
  const backend::Place* const place = backends_.for_tag(repository, tag);
  if (place != nullptr) KR_CO_CHECK(co_await write_version(*place, repository, tag, {}));
  state::GetTag question{.repository = repository, .tag = tag};
  KR_CO_TRY(const auto answer,
            co_await metadata::ask(metadata_, due.shard, std::move(question), metadata::Read::kLinearizable));
  // Pushed or deleted again since: that has a task of its own.
  const auto& now_there = answer.row;
  const bool is_latest = now_there && now_there->tombstone && now_there->revision == row.tag_revision;
  if (is_latest && place != nullptr) {
    {
      const Done& done = done_to(name, due);
      if (done.revision == row.tag_revision && now() < done.settled_at) co_return done.settled_at - now();
    }
    const MonotonicTime began = now();
    auto removed = co_await remove_tag(*place, repository, tag);
    // What cannot be deleted there stays hidden by its tombstone.
    const bool is_hidden = !removed && removed.error().code == Code::kUnsupported;
    if (!is_hidden) removed = told(*place, std::move(removed));
    Done& done = done_to(name, due);
    if (!removed && !is_hidden) {
      done.settled_at = now() + options_.late_max;  // it may yet delete what is pushed next
      co_return std::unexpected(std::move(removed).error().within(place->title()));
    }
    if (!is_hidden && done.revision != row.tag_revision && !mutant(Mutant::kTombstoneGoes)) {
      // For the first time: whoever has just read the tag there may remember it.
      done = {.revision = row.tag_revision, .began = began, .settled_at = began + options_.late_max};
      co_return options_.late_max;
    }
    if (!is_hidden) KR_CO_CHECK(co_await metadata_.tags.clear_tombstone(repository, tag, row.tag_revision));
  }
  KR_CO_CHECK(co_await finish(due));
  co_return std::nullopt;
}

}  // namespace kraken::upkeep
