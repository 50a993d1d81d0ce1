#include "tests/sim/whole/images.h"

#include <fmt/format.h>

#include <algorithm>

#include "src/node/catalog/catalog.h"
#include "src/node/metadata/ref_sweeper.h"
#include "src/node/metadata/state/machine.h"
#include "src/node/upkeep/garbage_run.h"
#include "tests/sim/whole/blobs.h"
#include "tests/sim/whole/old_images.h"

namespace kraken::sim::whole {

using namespace metadata;

namespace {

constexpr uint64_t kImages = 4, kLayers = 3;

Repository repository_of(uint64_t number) { return *Repository::parse(fmt::format("images{}", number % 2)); }
Digest image(uint64_t number) { return Digest::of(fmt::format("image {}", number % kImages)); }
Digest layer(uint64_t number) { return Digest::of(fmt::format("layer {}", number % kLayers)); }
std::vector<Digest> layers_of(uint64_t number) { return {layer(number % kImages), layer(number % kImages + 1)}; }

/// As a registry's client: what the repository has is not sent.
net::Task<void> push_missing(Client& client, size_t node, Repository repository, Digest digest) {
  const auto there = co_await client.blobs.touch_in(repository, digest);
  if (there || there.error().code != Code::kNotFound) co_return there ? Result<>() : std::unexpected(there.error());
  KR_CO_CHECK(co_await push_blob(client, node, digest, metainfo_of(digest, 100, 100), repository));
  co_return Result<>();
}

net::Task<void> run_task(Client& client, state::Task task) {
  if (task.row.kind == state::TaskKind::kCollect) {
    KR_CO_CHECK(co_await client.blobs.collect(std::move(task)));
  } else if (task.row.kind == state::TaskKind::kVerifyRef) {
    KR_CO_CHECK(co_await verify_ref(client, std::move(task)));
  } else {
    KR_CO_CHECK(co_await remove_refs(client, std::move(task)));
  }
  co_return Result<>();
}

net::Task<void> collect_all(Client& client, std::vector<upkeep::DueGarbage> due) {
  const upkeep::Collector collect = [&client](state::Task task) { return run_task(client, std::move(task)); };
  KR_CO_CHECK(co_await upkeep::collect_now(client, collect, std::move(due)));
  co_return Result<>();
}

}  // namespace

net::Task<void> push_shared(Client& client, size_t node, uint64_t number) {
  catalog::ManifestPush push;
  push.repository = repository_of(number >> 8);
  push.manifest = image(number);
  push.media_type = "application/vnd.oci.image.manifest.v1+json";
  push.size = 100;
  push.references = layers_of(number);
  std::vector<Digest> blobs = push.references;
  blobs.push_back(push.manifest);
  for (const Digest& digest : blobs) KR_CO_CHECK(co_await push_missing(client, node, push.repository, digest));
  catalog::Catalog catalog(client);
  KR_CO_CHECK(co_await catalog.put(std::move(push)));
  co_return Result<>();
}

net::Task<void> delete_shared(Client& client, uint64_t number) {
  catalog::Catalog catalog(client);
  const auto deleted = co_await catalog.delete_manifest(repository_of(number >> 8), image(number));
  if (!deleted && deleted.error().code != Code::kNotFound) co_return std::unexpected(deleted.error());
  co_return Result<>();
}

net::Task<void> delete_layer(Client& client, uint64_t number) {
  state::DeleteIn command{layer(number), repository_of(number >> 8), kSimGrace};
  KR_CO_CHECK(co_await client.propose(command));  // refused where an image needs it
  co_return Result<>();
}

net::Task<void> sweep_garbage(Client& client, uint64_t number) {
  const ShardId shard = client.shards().at(static_cast<uint32_t>(number % client.shards().count()));
  KR_CO_CHECK(co_await client.tick(shard));
  for (const auto kind : {state::TaskKind::kRemoveRefs, state::TaskKind::kVerifyRef, state::TaskKind::kCollect}) {
    state::ListTasks query{.runnable = true, .kind = kind, .after = std::nullopt, .limit = 8};
    KR_CO_TRY(const auto due, co_await client.tasks.list(shard, std::move(query)));
    for (const state::Task& task : due.tasks) {
      const Result<> done = co_await run_task(client, task);
      // Another leader may have been quicker.
      if (!done && done.error().code != Code::kNotFound && done.error().code != Code::kConflict) co_return done;
    }
  }
  co_return Result<>();
}

net::Task<void> run_garbage(Client& client, uint64_t number) {
  const upkeep::DuePage page = [&client](std::vector<upkeep::DueGarbage> due) {
    return collect_all(client, std::move(due));
  };
  const ShardId shard = client.shards().at(static_cast<uint32_t>(number % client.shards().count()));
  co_return co_await upkeep::each_due(client, shard, page);
}

void Images::committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer, bool first) {
  next_.committed(shard, index, envelope, answer, first);
  if (shard == kSystemShard || envelope.kind != group::Envelope::Kind::kCommand ||
      answer.verdict != group::Verdict::kApplied || !first)
    return;
  const auto command = state::decode_command(envelope.command);
  const auto outcome = state::decode_outcome(answer.result);
  if (command && outcome && outcome->done()) look(*command, *outcome);
}

void Images::look(const state::Command& command, const state::Outcome& outcome) {
  const auto forget = [this](const Repository& repository, const Digest& manifest) {
    const auto found = manifests_.find({repository, manifest});
    if (found == manifests_.end()) return;
    for (const Digest& digest : found->second) needed_[digest].erase(found->first);
    manifests_.erase(found);
  };
  if (const auto* put = std::get_if<state::PutManifest>(&command)) {
    if (put->media_type.empty()) return;  // a bare tag of handlers.cc, which pushes nothing
    forget(put->repository, put->manifest);
    std::set<Digest>& needs = manifests_[{put->repository, put->manifest}];
    needs.insert(put->references.begin(), put->references.end());
    needs.insert(put->manifest);
    for (const Digest& digest : below_old_index(put->manifest)) needs.insert(digest);
    for (const Digest& digest : needs) {
      needed_[digest].insert({put->repository, put->manifest});
      check(digest);
    }
  } else if (const auto* deleted = std::get_if<state::DeleteManifest>(&command)) {
    forget(deleted->repository, deleted->manifest);
  } else if (const auto* arrive = std::get_if<state::ArriveIn>(&command)) {
    pushes_.insert_or_assign(arrive->push, arrive->repository);
  }
  const Digest* const digest = state::sharded_by_digest(command);
  const bool tells =
      !std::holds_alternative<state::Verified>(command) && !std::holds_alternative<state::Disown>(command) &&
      !std::holds_alternative<state::PutAlias>(command) && !std::holds_alternative<state::AddTask>(command);
  if (digest != nullptr && tells) changed(*digest, command, outcome);
}

void Images::changed(const Digest& digest, const state::Command& command, const state::Outcome& outcome) {
  std::vector<Promise>& promises = promises_[digest];
  if (std::holds_alternative<state::Evict>(command)) promises.clear();  // a cached blob, of cached_images.h
  if (const auto* deleted = std::get_if<state::DeleteIn>(&command))
    std::erase_if(promises, [&](const Promise& promise) { return promise.by == deleted->repository; });
  if (std::holds_alternative<state::ShortenHold>(command)) promises.clear();  // `gc free` gives them up
  std::erase_if(promises, [&](const Promise& promise) { return promise.until <= outcome.now; });
  if (const auto* commit = std::get_if<state::Commit>(&command))
    promises.push_back(
        {pushes_[commit->push], outcome.now + commit->mark_for, outcome.now + commit->mark_for + kSimGrace});
  note_refs(digest, command, outcome);
  if (outcome.blob)
    records_.insert_or_assign(digest, *outcome.blob);
  else
    records_.erase(digest);
  if (!promises.empty() && !records_.contains(digest))
    violated("24 collection", fmt::format("{} went though its push was acknowledged a moment ago", digest.str()));
  const bool is_held =
      std::ranges::any_of(promises, [&](const Promise& promise) { return promise.held > outcome.now; });
  if (is_held && records_.at(digest).state == BlobState::kCondemned)
    violated("24 collection",
             fmt::format("{} is condemned though its push was acknowledged a moment ago", digest.str()));
  check(digest);
}

void Images::note_refs(const Digest& digest, const state::Command& command, const state::Outcome& outcome) {
  std::set<state::RefName>& refs = refs_[digest];
  if (const auto* added = std::get_if<state::AddRef>(&command)) refs.insert(added->ref);
  if (const auto* removed = std::get_if<state::Unref>(&command);
      removed && refs.erase(removed->ref) > 0 && refs.empty())
    left_alone_[digest] = outcome.now + removed->hold;
  if (std::holds_alternative<state::DeleteIn>(command)) left_alone_.erase(digest);  // which is at once
  const auto before = records_.find(digest);
  const bool is_condemned = std::holds_alternative<state::Collect>(command) && outcome.blob &&
                            outcome.blob->state == BlobState::kCondemned && before != records_.end() &&
                            before->second.state == BlobState::kLive;
  const auto until = left_alone_.find(digest);
  if (is_condemned && until != left_alone_.end() && outcome.now < until->second)
    violated("24 collection", fmt::format("{} is condemned before its hold is over", digest.str()));
}

void Images::check(const Digest& digest) const {
  const auto needed = needed_.find(digest);
  if (needed == needed_.end() || needed->second.empty()) return;
  const auto& [repository, manifest] = *needed->second.begin();
  const auto record = records_.find(digest);
  const std::string what = fmt::format("{}@{} names {}, which ", repository.str(), manifest.str(), digest.str());
  if (record == records_.end()) violated("24 collection", what + "is gone");
  if (record->second.state != BlobState::kLive)
    violated("24 collection", what + "is " + std::string(name(record->second.state)));
  if (record->second.holders.empty()) violated("24 collection", what + "nobody has");
}

void Images::settle(const Shards& shards, ShardId shard, const kv::View& rows) const {
  const state::Machine machine(shards);
  const auto walk =
      state::decode_answer(machine.query(shard, encode(state::Query(state::GetWalk{})), rows, Duration::zero()));
  require(walk && std::holds_alternative<state::WalkAnswer>(*walk), "24 collection",
          "nobody says how far the walk has come");
  const auto& place = std::get<state::WalkAnswer>(*walk).row;
  const bool is_walked = place && place->stage == state::WalkStage::kDone;
  for (const auto& [digest, record] : records_) {
    if (shards.of(digest) != shard) continue;
    const auto answer = state::decode_answer(
        machine.query(shard, encode(state::Query(state::GetNeeds{digest})), rows, Duration::zero()));
    require(answer && std::holds_alternative<state::NeedsAnswer>(*answer), "24 collection",
            "nobody says what needs a blob");
    const auto& needs = std::get<state::NeedsAnswer>(*answer);
    const bool is_looked_at = needs.collection && (needs.collection->task || needs.collection->is_kept);
    if (needs.row && needs.refs.empty() && !is_looked_at && (is_walked || !is_old(digest)))
      violated("24 collection", fmt::format("nothing names {}, and no task looks at it", digest.str()));
  }
}

}  // namespace kraken::sim::whole
