#include "tests/sim/whole/process.h"

#include "consensus/group/engine/startup.h"
#include "consensus/group/replica.h"
#include "src/base/codec.h"
#include "src/base/fatal.h"
#include "src/base/log.h"
#include "tests/sim/whole/history.h"
#include "tests/sim/whole/port.h"

namespace kraken::sim::whole {

// The linker redirects the product's calls of end_process and log::write to these (see CMakeLists.txt).
[[noreturn]] void simulated_exit(std::string_view event, std::string_view fields) __asm__("__wrap_" KR_END_PROCESS);
void simulated_log(log::Level, std::string_view event, std::string_view fields) __asm__("__wrap_" KR_LOG_WRITE);

void simulated_exit(std::string_view event, std::string_view fields) {
  throw ProcessExit{std::string(event), std::string(fields)};
}

void simulated_log(log::Level, std::string_view event, std::string_view fields) {
  if (const Process* process = Process::current; process && process->world.verbose)
    fmt::print("{:>9} us node {} {} {:.200}\n", process->world.events.now().count() / 1000, process->node.number(),
               event, fields);
}

std::string FaultyMachine::unknown(ShardId shard, std::string_view command) const {
  if (node_.faults.old_binary && shard != kSystemShard && !command.empty()) return "a command of a later version";
  return inner_.unknown(shard, command);
}

std::string FaultyMachine::apply(const group::ApplyContext& context, std::string_view command, kv::Overlay& rows) {
  if (const auto& from = node_.defects.diverges_after;
      from && from->first == context.shard && Index{context.index} > from->second)
    rows.put(kv::Family::kSession, kv::shard_prefix(context.shard) + "stray", label_of(node_.number()));
  return inner_.apply(context, command, rows);
}

std::string FaultyMachine::query(ShardId shard, std::string_view query, const kv::View& rows, Duration now) const {
  return Writer().u64(raft::raw(group::load_applied(rows, shard).value().index)).str() +
         inner_.query(shard, query, rows, now);
}

Process::Process(World& its_world, Node& its_node, Rows disk, const group::NodeOptions& options)
    : world(its_world),
      node(its_node),
      store_(std::move(disk), *this),
      machine_(commands_, [this](SystemState state) { engine_.on_system_state(std::move(state)); }),
      sockets_(*this, options.members),
      engine_{{node, scheduler_, store_, log_, applier_, sockets_, snapshots_, workers_, this},
              options,
              {.raft = world.options.raft,
               .maintenance = world.options.maintenance,
               .follower_grace = world.options.follower_grace,
               .busy_proposals = world.options.busy_proposals,
               .known_version = node.version},
              boot(options),
              world.random.next()} {}

group::LoadedIdentity Process::boot(const group::NodeOptions& options) {
  current = this;
  Incarnation fresh;
  for (uint8_t& byte : fresh.bytes) byte = static_cast<uint8_t>(world.random.next());
  require(group::validate(options).has_value(), "simulator", "invalid node options");
  auto loaded = group::record_start(options, store_, fresh, world.random.next());
  if (!loaded) violated("node does not start", loaded.error().detail);
  return std::move(*loaded);
}

Result<> Process::start() {
  world.oracle->started(node.number(), node.incarnation(), node.identity().boot_epoch);
  for (uint16_t i = 0; i < world.groups(); i++)
    world.oracle->found(node.number(), ShardId{i}, group::load_replica(store_, ShardId{i}).value());
  KR_CHECK(engine_.start());
  engine_.context().post([this] {
    if (survives(Point::kAfterBoot)) sockets_.start();
  });
  return {};
}

Rows Process::crash(bool silent) {
  alive_ = false;
  Rows disk = store_.crash(world.random.chance(0.5) ? 0 : world.random.below(store_.unsynced() + 1));
  if (!silent) sockets_.close_all();
  // Callers would see their connections break.
  engine_.stop();
  engine_.context().close();
  engine_.turn();
  resume_callers();
  return disk;
}

bool Process::survives(Point point) {
  const bool rare = point == Point::kBeforeTermSync || point == Point::kAfterInstall;
  if (alive_ && (node.faults.crash_point == point || (rare && world.ambushes()))) die();
  return alive_;
}

void Process::corrupt(std::string from, std::string to, kv::Gap gap, bool uncached) {
  const auto corruption =
      std::make_shared<Store::Corruption>(Store::Corruption{std::move(from), std::move(to), std::move(gap)});
  store_.corrupt(corruption);
  applier_.renew_view();
  if (uncached) applier_.run([] {});
  later(world.delay(ms(4'000)), [corruption] { corruption->noticed = true; });  // by a compaction
}

void Process::die() {
  alive_ = false;
  world.events.after({}, [this] {
    if (!node.up() || &node.process() != this) return;
    node.crash(world.random.chance(0.3));
    world.crashed(node.number());
  });
}

void Process::run(group::Work work) {
  current = this;
  try {
    work();
  } catch (const ProcessExit& ended) {
    if (!alive_) return;
    simulated_log(log::Level::kError, ended.event, ended.fields);
    // A clock jump makes a write look hung.
    const bool disk_fault =
        ended.event == "raft.log_failed" || ended.event == "store.failed" || ended.event == "raft.disk_dead";
    if (!disk_fault && !(ended.event == kLostSynced && node.defects.lost_syncs))
      violated("node exits", fmt::format("node {}: {} {}", node.number(), ended.event, ended.fields));
    node.last_exit = ended.event;
    die();
  }
}

void Process::later(Time delay, group::Work work) {
  world.events.after(delay, [this, then = std::move(work)]() mutable {
    if (!alive_) return;
    if (node.frozen()) return later(node.frozen_until() - world.events.now(), std::move(then));
    run(std::move(then));
  });
}

void Process::resume_callers() {
  if (callers > 0) world.loop.turn(world.events);
}

void Process::turned() {
  resume_callers();
  require(engine_.server().longest_hold() < 2 * group::kHoldBack, "31 hold-back",
          "proposals are held back for too long");
  for (const group::Replica* replica : engine_.replicas().all()) {
    if (replica->fenced.empty()) continue;
    require(engine_.replicas().read_epoch(replica->shard) == 0, "32 fencing", "a fenced replica can be read");
    require(diverges(replica->shard) || !replica->fenced.starts_with("its rows differ") ||
                world.options.drill == Drill::kDispute,
            "32 fencing", "a correct replica is fenced as divergent");
  }
}

void Process::applied(std::vector<group::Applier::Done> done) {
  for (const group::Applier::Done& one : done)
    if (alive_ && !diverges(one.shard))
      world.oracle->applied(node.number(), one.shard, one.upto, applier_.digest(one.shard).second);
  engine_.on_applied(std::move(done));
}

void Process::started(ShardId shard, const Core& core) {
  if (!alive_) return;
  const Core::View view = core.view();
  std::vector<Entry> entries;
  if (view.last >= view.first) entries = group::read_entries(store_, shard, view.first, view.last, SIZE_MAX).value();
  world.oracle->booted(node.number(), shard, core.self(), entries,
                       {.index = view.first - 1, .term = core.term_at(view.first - 1).value_or(Term{}), .conf = {}},
                       core);
  rows_changed(shard);
}

void Process::stepped(ShardId shard, const raft::Input& input, const raft::Output& output, const Core& core) {
  using raft::raw;
  if (!alive_) return;
  const Core::View v = core.view();
  world.steps++;
  world.trace = mix(world.trace, mix(static_cast<uint64_t>(world.events.now().count()),
                                     input.index() << 16 | node.number() << 8 | shard.value()));
  world.trace =
      mix(world.trace, mix(raw(v.term) << 32 | raw(v.last), raw(v.commit) << 8 | static_cast<uint64_t>(v.role)));
  if (world.verbose && (output.became_leader || output.conf_changed || output.truncate_from))
    fmt::print("{:>9} us node {} shard {} term {} log [{}, {}] commit {} {}{}{}\n", world.events.now().count() / 1000,
               node.number(), shard.value(), raw(v.term), raw(v.first), raw(v.last), raw(v.commit),
               v.is_leader ? "leads" : "follows", output.conf_changed ? " conf" : "",
               output.truncate_from ? " truncates" : "");
  if (const auto* installed = std::get_if<raft::in::SnapInstalled>(&input); installed && installed->ok)
    world.oracle->installed(node.number(), shard, installed->meta);
  if (output.install && world.ambushes()) node.faults.disk_stalled_until = world.events.now() + ms(500);
  if (output.conf_changed && v.is_leader && world.ambushes())  // delays the change's commit
    for (const ReplicaId id : core.conf().voters)
      world.nodes[world.directory.find(shard, id)->node]->faults.disk_stalled_until = world.events.now() + ms(700);
  world.oracle->stepped(node.number(), shard, input, output, core);
  require(output.accepted.empty() || v.uncommitted_bytes <= world.options.raft.max_uncommitted_bytes + 8'192,
          "20 bounds", "uncommitted bytes");
}

void Process::sent(const Message& message) {
  if (alive_) world.oracle->sent(node.number(), group::shard_of(raft::header(message).group), message);
}

void Process::stamped(const group::Pending& proposal, ShardId shard, const Stamp& stamp) {
  if (const auto found = operations.find(&proposal); found != operations.end())
    world.history->stamped(found->second, shard, stamp);
}

void Process::rows_changed(ShardId shard) {
  if (!diverges(shard)) world.oracle->rows(node.number(), shard, store_.rows());
}

void Process::synced(const kv::Batch& batch) {
  for (const kv::Batch::Operation& operation : batch.operations()) {
    if (operation.family != kv::Family::kRaft) continue;
    if (const ShardId shard = kv::shard_of_key(operation.key); shard != kv::kNodeShard) {
      world.oracle->synced(node.number(), shard, operation);
    } else if (operation.key == group::system_copy_key()) {
      stored_cluster_state(group::decode_system_state(operation.value).value());
    }
  }
}

void Process::stored_cluster_state(const SystemState& state) {
  if (world.joined.empty()) {
    require(state.founder == node.incarnation(), "30 formation",
            "a node joined a cluster that its founder has not stored");
    for (const group::RingNode& row : state.nodes) {
      const auto pledge = world.nodes[node_of(row.label)]->rows().get(kv::Family::kRaft, group::pledge_key());
      require(row.incarnation == state.founder || *pledge == state.founder.view(), "30 formation",
              "a founding member has no stored pledge");
    }
    world.oracle->formed(state);
  }
  require(state.cluster_id == world.membership.state().cluster_id, "30 formation", "a second cluster has formed");
  world.joined.insert(node.number());
}

}  // namespace kraken::sim::whole
