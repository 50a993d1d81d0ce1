#include "consensus/group/recovery.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "consensus/group/replica.h"

namespace kraken::group {
namespace {

constexpr std::uint64_t kStep = 1000;  // above any term, and any replica's sequence, that a lost node may know; and easy to see in a log

struct Folder {
  Identity identity;
  SystemState system;
  std::uint64_t epoch = 0;
};

Result<std::vector<Folder>> read_folders(const std::vector<Survivor>& survivors) {
  std::vector<Folder> folders;
  for (const Survivor& survivor : survivors) {
    KR_TRY(LoadedIdentity loaded, load_identity(*survivor.store));
    if (!loaded.identity || !loaded.system)
      return fail(Code::kInvalidArgument, "{}: this node was never in a cluster; omit its directory", survivor.folder);
    for (std::size_t i = 0; i < folders.size(); ++i) {
      if (folders[i].identity.label == loaded.identity->label)
        return fail(Code::kConflict, "{} and {} both belong to {}; specify only the newer one", survivors[i].folder, survivor.folder, loaded.identity->label);
      if (folders[i].system.cluster_id != loaded.system->cluster_id)
        return fail(Code::kConflict, "{} belongs to another cluster than {}", survivor.folder, survivors[i].folder);
    }
    if (!loaded.system->has(loaded.identity->label, loaded.identity->incarnation))
      return fail(Code::kConflict, "{}: the cluster has a different metadata directory registered for {}; omit this one", survivor.folder, loaded.identity->label);
    folders.push_back({.identity = *loaded.identity, .system = *loaded.system, .epoch = loaded.recovery_epoch});
  }
  if (folders.empty()) return fail(Code::kInvalidArgument, "no metadata directory was specified");
  return folders;
}

/// Of the replicas as this configuration counts: in each of its halves.
bool majority(const raft::ConfState& conf, const std::function<bool(raft::ReplicaId)>& has) {
  const auto half = [&](const std::vector<raft::ReplicaId>& voters) {
    return voters.empty() || static_cast<std::size_t>(std::ranges::count_if(voters, has)) > voters.size() / 2;
  };
  return half(conf.voters) && half(conf.outgoing);
}

Result<std::optional<ShardCopy>> read_copy(const kv::View& view, std::size_t survivor, ShardId shard, Duration& now) {
  KR_TRY(const auto self, load_replica(view, shard));
  KR_TRY(const auto meta, view.get(kv::Family::kRaft, snap_meta_key(shard)));
  if (!self || !meta) return std::nullopt;
  KR_TRY(const LoadedLog log, load_log(view, shard));
  now = std::max(now, log.applied.now);
  ShardCopy copy{.survivor = survivor, .replica = *self, .last_term = log.terms.empty() ? log.boot.snap_term : log.terms.back(),
                 .last = log.boot.last, .applied = log.applied.index, .term = log.boot.hs.term,
                 .conf = log.boot.confs.empty() ? log.boot.conf : log.boot.confs.back().conf};
  return copy;
}

std::string label_of(const SystemState& system, raft::ReplicaId replica) {
  const RingNode* row = system.member(raft::member_of(replica));
  return row ? row->label : fmt::format("replica {}", raw(replica));
}

ShardPlan plan_shard(ShardId shard, std::vector<ShardCopy> copies, const std::vector<Folder>& folders) {
  ShardPlan plan{.shard = shard, .kind = ShardPlan::Kind::kGone, .copies = std::move(copies), .voters = {}, .missing = {}};
  if (plan.copies.empty()) return plan;
  std::ranges::sort(plan.copies, std::greater(), [](const ShardCopy& copy) {
    return std::tuple(raw(copy.last_term), raw(copy.last), raw(copy.applied));
  });
  const ShardCopy& best = plan.copies.front();
  const auto here = [&](raft::ReplicaId replica) { return std::ranges::find(plan.copies, replica, &ShardCopy::replica) != plan.copies.end(); };
  std::set<raft::ReplicaId> voters(best.conf.voters.begin(), best.conf.voters.end());
  voters.insert(best.conf.outgoing.begin(), best.conf.outgoing.end());
  for (const raft::ReplicaId replica : voters) {
    plan.voters.push_back(label_of(folders[best.survivor].system, replica));
    if (!here(replica)) plan.missing.push_back(plan.voters.back());
  }
  plan.kind = majority(best.conf, here) ? ShardPlan::Kind::kKeeps : ShardPlan::Kind::kRecovers;
  return plan;
}

/// The replicas that a shard begins anew with: as many as the survivors can have, on others for the next shard. Their ids are above all
/// that the lost ones may have had.
Result<std::vector<ShardCopy>> new_copies(ShardId shard, std::uint64_t epoch, const std::vector<Survivor>& survivors, const std::vector<Folder>& folders) {
  std::uint64_t sequence = 0;
  for (const Survivor& survivor : survivors) {
    KR_TRY(const std::uint64_t least, load_tombstone(*survivor.store, shard));
    sequence = std::max(sequence, least + kStep * epoch);
  }
  const std::size_t count = std::min<std::size_t>(survivors.size(), folders.front().system.replicas);
  const raft::Term term = kGenesisTerm + kStep * epoch;
  std::vector<ShardCopy> copies;
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t at = (shard.value() + i) % survivors.size();
    const RingNode* const row = folders[at].system.member(folders[at].identity.label, folders[at].identity.incarnation);
    copies.push_back({.survivor = at, .replica = raft::replica_id(row->member, sequence++), .last_term = term, .last = kGenesisIndex,
                      .applied = kGenesisIndex, .term = term, .conf = {}});
  }
  for (ShardCopy& copy : copies) {
    copy.conf.placement_epoch = 1;
    copy.conf.next_replica = sequence;
  }
  return copies;
}

/// The survivors alone.
raft::ConfState conf_of(const ShardPlan& shard) {
  raft::ConfState conf;
  for (const ShardCopy& copy : shard.copies) {
    conf.voters.push_back(copy.replica);
    conf.placement_epoch = std::max(conf.placement_epoch, copy.conf.placement_epoch);
    conf.next_replica = std::max(conf.next_replica, copy.conf.next_replica);
  }
  std::ranges::sort(conf.voters);
  return conf;
}

/// Only the longest log goes on under the new configuration; it wins the others' votes, and they are corrected by it.
void go_on(const ShardPlan& shard, kv::Batch& batch) {
  const ShardCopy& best = shard.copies.front();
  raft::ConfState conf = conf_of(shard);
  // The lost ones may have given ids that none of these logs knows.
  if (conf.next_replica != 0) conf.next_replica += kStep;
  const raft::Term term = std::ranges::max(shard.copies, {}, &ShardCopy::term).term + kStep;
  const raft::Entry entry{.term = term, .index = best.last + 1, .kind = raft::Kind::kConfig, .data = raft::encode_conf(conf)};
  batch.put(kv::Family::kRaft, hard_state_key(shard.shard), encode_hard_state(shard.shard, {.term = term, .vote = std::nullopt}));
  batch.put(kv::Family::kRaft, entry_key(shard.shard, entry.index), encode_entry(shard.shard, entry));
}

void begin_anew(const ShardPlan& shard, Duration now, std::vector<kv::Batch>& batches) {
  const ShardCopy& first = shard.copies.front();
  const raft::SnapMeta meta{.index = first.last, .term = first.term, .conf = conf_of(shard), .snap_id = 0};
  for (const ShardCopy& copy : shard.copies) {
    // One that was being made when the others were lost may have left rows.
    batches[copy.survivor].append(destroy_rows(shard.shard, raft::sequence_of(copy.replica)));
    begin_replica(shard.shard, copy.replica, meta, now, batches[copy.survivor]);
  }
}

}  // namespace

bool RecoveryPlan::needed() const {
  return std::ranges::any_of(shards, [](const ShardPlan& shard) { return shard.may_lose(); });
}

Result<RecoveryPlan> plan_recovery(const std::vector<Survivor>& survivors) {
  KR_TRY(const std::vector<Folder> folders, read_folders(survivors));
  RecoveryPlan plan{.labels = {}, .cluster_id = folders.front().system.cluster_id, .epoch = 0, .now = {}, .shards = {}};
  for (const Folder& folder : folders) {
    plan.labels.push_back(folder.identity.label);
    plan.epoch = std::max(plan.epoch, folder.epoch + 1);
  }
  for (std::uint16_t i = 0; i <= folders.front().system.shards; ++i) {
    const ShardId shard{i};
    std::vector<ShardCopy> copies;
    for (std::size_t at = 0; at < survivors.size(); ++at) {
      auto copy = read_copy(*survivors[at].store, at, shard, plan.now);
      if (!copy) return std::unexpected(std::move(copy).error().within(survivors[at].folder));
      if (*copy) copies.push_back(std::move(**copy));
    }
    ShardPlan& planned = plan.shards.emplace_back(plan_shard(shard, std::move(copies), folders));
    if (planned.kind == ShardPlan::Kind::kGone) {
      KR_TRY(planned.copies, new_copies(shard, plan.epoch, survivors, folders));
    }
  }
  return plan;
}

Result<> check_majority_lost(const RecoveryPlan& plan, const std::set<std::string>& running) {
  for (const ShardPlan& shard : plan.shards) {
    if (shard.kind == ShardPlan::Kind::kGone && !running.empty())
      return fail(Code::kConflict, "none of these directories has shard {}, but {} may have it; stop the running nodes and include their directories",
                  shard.shard.value(), fmt::join(running, ", "));
    if (shard.kind != ShardPlan::Kind::kRecovers) continue;
    const auto answering = static_cast<std::size_t>(std::ranges::count_if(shard.missing, [&](const std::string& label) { return running.contains(label); }));
    const std::size_t there = shard.voters.size() - shard.missing.size() + answering;
    if (answering > 0 && there > shard.voters.size() / 2)
      return fail(Code::kConflict,
                  "of the {} replicas of shard {} on {}, {} are available ({} running, the rest in the specified directories). That is a "
                  "majority, so nothing is lost: start the stopped nodes instead",
                  shard.voters.size(), shard.shard.value(), fmt::join(shard.voters, ", "), there, answering);
  }
  return {};
}

Result<> carry_out(const RecoveryPlan& plan, const std::vector<Survivor>& survivors) {
  std::vector<kv::Batch> batches(survivors.size());
  for (const ShardPlan& shard : plan.shards) {
    if (shard.kind == ShardPlan::Kind::kRecovers) go_on(shard, batches[shard.copies.front().survivor]);
    if (shard.kind == ShardPlan::Kind::kGone) begin_anew(shard, plan.now, batches);
  }
  for (std::size_t at = 0; at < survivors.size(); ++at) {
    batches[at].put(kv::Family::kRaft, recovery_key(), encode_recovery_epoch(plan.epoch));
    KR_CHECK(survivors[at].store->write(batches[at], kv::Durability::kSynced));
  }
  return {};
}

std::string describe(const RecoveryPlan& plan) {
  std::size_t keeps = 0, gone = 0, recovers = 0;
  std::string text;
  for (const ShardPlan& shard : plan.shards) {
    switch (shard.kind) {
      case ShardPlan::Kind::kKeeps:
        ++keeps;
        continue;
      case ShardPlan::Kind::kGone:
        ++gone;
        text += fmt::format("shard {:>4}  not in any of these directories: ALL of its data is lost; it restarts empty\n", shard.shard.value());
        continue;
      case ShardPlan::Kind::kRecovers:
        break;
    }
    ++recovers;
    text += fmt::format("shard {:>4}  recovers from {}", shard.shard.value(), plan.labels[shard.copies.front().survivor]);
    for (const ShardCopy& copy : shard.copies)
      text += fmt::format("; {}: last index {} in term {}, applied {}", plan.labels[copy.survivor], raw(copy.last), raw(copy.last_term), raw(copy.applied));
    text += fmt::format("; missing {}: writes they acknowledged after index {} are lost\n", fmt::join(shard.missing, ", "), raw(shard.copies.front().last));
  }
  text += fmt::format("{} shards recover from the longest surviving log and may lose their latest writes, {} are lost and restart empty, {} still have a majority and are unchanged\n",
                      recovers, gone, keeps);
  return text;
}

}  // namespace kraken::group
