#include "tests/sim/whole/snapshots.h"

#include "consensus/group/wire/snapshot_tables.h"
#include "tests/sim/whole/process.h"

namespace kraken::sim::whole {

void SimulatedSnapshots::offer(ShardId shard, raft::SnapMeta meta, std::unique_ptr<kv::View> view) {
  if (!process_.alive()) return;
  World& world = process_.world;
  world.membership.snapshot(shard, meta.index, meta.conf);
  world.snapshots++;
  offers_[meta.snap_id] = {std::move(view), world.events.now()};
  require(offers_.size() <= 16 * world.groups(), "20 bounds", "snapshots on offer");
}

Duration SimulatedSnapshots::idle(uint64_t snap_id) const {
  const auto found = offers_.find(snap_id);
  return found == offers_.end() ? Duration::max() : process_.world.events.now() - found->second.used;
}

void SimulatedSnapshots::fetch(Fetch fetch, Done done) {
  World& world = process_.world;
  const Time takes = ms(1) + world.delay(ms(world.random.chance(0.2) ? 800 : 60));
  process_.later(takes,
                 [this, wanted = std::move(fetch), then = std::move(done)]() mutable { then(transfer(wanted)); });
}

Result<std::unique_ptr<kv::ShardImport>> SimulatedSnapshots::transfer(const Fetch& fetch) {
  World& world = process_.world;
  const Node& source = *world.nodes[node_of(fetch.from.label)];
  if (!source.up() || !world.links.open_both(source.number(), process_.node.number()) ||
      (!world.calm && world.random.chance(0.05)))
    return fail(Code::kUnavailable, "the connection broke");
  auto& offers = source.process().snapshots().offers_;
  const auto found = offers.find(fetch.meta.snap_id);
  if (found == offers.end()) return fail(Code::kNotFound, "the snapshot was withdrawn");
  found->second.used = world.events.now();
  std::vector<std::string> tables;
  const auto built =
      group::export_tables(*found->second.view, fetch.shard, fetch.meta, 4'096, [&](size_t, std::string_view table) {
        tables.emplace_back(table);
        return Result<>();
      });
  if (!built) {
    offers.erase(found);
    return std::unexpected(built.error());
  }
  KR_TRY(const auto manifest, group::decode_manifest(encode(*built)));
  return group::import_tables(manifest, process_.store(),
                              [&](size_t table) { return Result<std::string>(tables[table]); });
}

}  // namespace kraken::sim::whole
