#include "consensus/group/engine/startup.h"

#include <bit>
#include <set>

#include "src/base/log.h"

namespace kraken::group {
namespace {

Result<Identity> identify(const NodeOptions& options, const LoadedIdentity& loaded, const Incarnation& fresh) {
  if (!loaded.identity) {
    if (loaded.system) return fail(Code::kCorrupt, "the metadata directory belongs to a cluster but has no identity");
    return Identity{.label = options.label, .shards = options.shards, .incarnation = fresh};
  }
  Identity identity = *loaded.identity;
  if (identity.label != options.label)
    return fail(
        Code::kConflict,
        "the metadata directory belongs to node {}, but this node is {}; restore node.label, or set metadata.path to "
        "this node's own directory",
        identity.label, options.label);
  if (identity.shards != options.shards)
    return fail(Code::kConflict,
                "the metadata directory has {} shards, but raft.shards is {}; the number cannot change after the "
                "cluster has formed",
                identity.shards, options.shards);
  if (loaded.system && loaded.system->shards != options.shards)
    return fail(Code::kCorrupt,
                "the metadata directory is inconsistent: its cluster state has {} shards, but its identity has {}",
                loaded.system->shards, options.shards);
  return identity;
}

}  // namespace

Result<> validate(const NodeOptions& options) {
  std::set<std::string> labels;
  for (const Member& member : options.members) {
    if (member.label.empty() || member.label.size() > 255)
      return fail(Code::kInvalidArgument, "every node needs a label of 1 to 255 bytes");
    if (!labels.insert(member.label).second)
      return fail(Code::kInvalidArgument, "two nodes have the label {}; labels must be unique", member.label);
    if (!(member.weight > 0)) return fail(Code::kInvalidArgument, "the weight of {} must be above 0", member.label);
  }
  if (!labels.contains(options.label))
    return fail(Code::kInvalidArgument, "the label {} is not one of the members", options.label);
  if (!std::has_single_bit(options.shards) || options.shards > kv::kShardsMax)
    return fail(Code::kInvalidArgument, "raft.shards is {}: it must be a power of two up to {}", options.shards,
                kv::kShardsMax);
  const Timings& timings = options.timings;
  if (timings.beat <= Duration::zero() || timings.election_min < 2 * timings.beat ||
      timings.election_max <= timings.election_min)
    return fail(Code::kInvalidArgument,
                "invalid raft timings: the heartbeat interval must be positive, election_min at least 2 heartbeats, "
                "and election_max greater than election_min");
  return {};
}

Result<LoadedIdentity> record_start(const NodeOptions& options, kv::Store& store, const Incarnation& fresh,
                                    std::uint64_t run) {
  KR_TRY(LoadedIdentity loaded, load_identity(store));
  KR_TRY(Identity identity, identify(options, loaded, fresh));
  begin_start(identity, run);
  kv::Batch batch;
  batch.put(kv::Family::kRaft, identity_key(), encode(identity));
  KR_CHECK(store.write(batch, kv::Durability::kSynced));
  log::info("raft.start", "label={} incarnation={} boot={} shards={} formed={}", identity.label,
            identity.incarnation.hex(), identity.boot_epoch, identity.shards, loaded.system.has_value());
  loaded.identity = std::move(identity);
  return loaded;
}

}  // namespace kraken::group
