// kraken repair: what to type when a disk is damaged, or when a quorum is lost for good: that works on stopped nodes'
// folders, says what it is about to do, and deletes nothing. Without such words it is about blobs
// (blob_repair_command.cc).

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <set>
#include <thread>

#include "config/load.h"
#include "consensus/group/recovery.h"
#include "src/base/file.h"
#include "src/node/offline/blob_directory.h"
#include "storage/kv/rocksdb/failed_exits.h"
#include "storage/kv/rocksdb/open.h"
#include "storage/kv/set_aside.h"
#include "tools/caller.h"
#include "tools/cluster/backup_command.h"
#include "tools/cluster/blob_repair.h"
#include "tools/command.h"
#include "tools/host_config.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

constexpr ActionHelp kRepairActions[] = {
    {"replace", "replace LABEL", "Admit a node that runs on an empty disk in place of the lost one with this label.",
     "--host --ca"},
    {"adopt", "adopt --force", "Adopt the hashstate as the new ring now, without the safety checks.",
     "--force --host --ca"},
    {"images", "images", "Find images with lost or corrupt blobs, and refill them from backends, backups and agents.",
     "--dry-run --from-agents --from-backup --no-hash --output --host --ca"},
    {"scrub", "scrub", "Hash every blob file on every node, and replace the corrupt ones.",
     "--dry-run --output --host --ca"},
    {"recover", "--offline recover --config FILE --data DIR...",
     "Form a cluster from the stopped survivors of a permanent quorum loss.",
     "--config --data --dry-run --yes-lose-data"}};

struct RepairArguments : BlobRepairArguments {
  std::string what, label, from_backup;
  bool set_aside = false, start_again = false, backend = false, offline = false;
  bool yes_lose_data = false, from_agents = false, force = false;

  void declare(Options& options) {
    options.add("--set-aside", set_aside,
                "Rename a stopped node's corrupt metadata directory so that the node can be restored from the others");
    options.add("--start-again", start_again,
                "Allow a node to start after three consecutive exits caused by disk errors");
    options.add("--offline", offline, "Operate on the directories of stopped nodes");
    options.add("what", what, arg::kText,
                "Action: `replace` a node that lost its disk, `adopt` a new ring now, find and refill `images` that "
                "have lost or corrupt blobs, `scrub` all blob files, or (with --offline) `recover` from permanent "
                "quorum loss. Omit it to rebalance blobs");
    options.add("label", label, arg::kText, "Label of the node to replace");
    options.add("--force", force, "With `adopt`, override the safety checks");
    options.add("--data", data, arg::kDirectory,
                "Use this metadata directory of a stopped node; repeat it for each survivor with `recover`. For blob "
                "repair, pass LABEL=METADATA,BLOBS");
    options.add("-c,--config", file, arg::kFile,
                "With --offline, read the hashstate from this file; `recover` checks that the missing nodes are down");
    options.add("--yes-lose-data", yes_lose_data,
                "With `recover`, apply the recovery and accept the reported data loss");
    options.add("--dry-run", dry_run, "Show the plan without changing anything (the default for `recover`)")
        .excludes("--yes-lose-data");
    options.add("--backend", backend, "Write missing blobs and tags to the storage backends");
    options.add("--from-agents", from_agents, "With `images`, also take lost blobs from the agents' caches")
        .excludes("--offline")
        .excludes("--backend");
    options
        .add("--from-backup", from_backup, arg::kDirectory,
             "With `images`, take lost blobs from this directory on the node instead of backup.to")
        .excludes("--offline")
        .excludes("--backend");
    options.add("--no-hash", no_hash, "With `images` or --offline, only look for missing files, which is much faster");
    options.add("--origin", origin, arg::text("ORIGIN"),
                "Repair only the blobs that the node with this label owns or holds");
    options.host(host);
    options.add("--patience", patience, "Stop waiting after this many seconds without progress").shows_default();
    options.add("--apply", apply, "With --offline, restore missing and corrupt blobs from the given directories");
    options.output();
    options.help_by_action("what", kRepairActions);
  }
};

Result<std::filesystem::path> only_folder(const RepairArguments& arguments) {
  if (arguments.data.size() != 1) return fail(Code::kInvalidArgument, "specify exactly one directory with --data");
  return kv::find_store(arguments.data.front());
}

Outcome set_aside(const RepairArguments& arguments) {
  const auto folder = only_folder(arguments);
  if (!folder) return failure(folder.error(), "repair");
  const auto moved = kv::set_aside(*folder);
  if (!moved) return failure(moved.error(), "repair");
  return Value{
      fmt::format("Moved {} to {}\n"
                  "Nothing was deleted. Start the node with --replace to restore its metadata from the other nodes.\n"
                  "Remove the old directory once `kraken status` shows the node without lag.\n",
                  folder->string(), moved->string())};
}

Outcome start_again(const RepairArguments& arguments) {
  const auto folder = only_folder(arguments);
  if (!folder) return failure(folder.error(), "repair");
  const auto exits = kv::read_failed_exits(*folder);
  if (!exits) return failure(exits.error(), "repair");
  if (const auto done = kv::forget_failed_exits(*folder); !done) return failure(done.error(), "repair");
  std::string text;
  for (const kv::FailedExit& exit : *exits) append_to(text, "cleared failure: {}\n", exit.why);
  return Value{text + "Start the node again.\n"};
}

/// Whether something accepts connections there. A process that is paused does too, and it counts.
bool accepts(const std::string& host, std::uint16_t port) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) return false;
  bool connected = false;
  for (const addrinfo* at = found; at != nullptr && !connected; at = at->ai_next) {
    const UniqueFd fd(::socket(at->ai_family, at->ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, at->ai_protocol));
    if (!fd) continue;
    if (::connect(fd.get(), at->ai_addr, at->ai_addrlen) == 0) {
      connected = true;
      break;
    }
    pollfd wait{.fd = fd.get(), .events = POLLOUT, .revents = 0};
    int error = 0;
    socklen_t length = sizeof(error);
    connected =
        ::poll(&wait, 1, 2000) == 1 && ::getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &length) == 0 && error == 0;
  }
  ::freeaddrinfo(found);
  return connected;
}

/// Once the stores are closed: RocksDB creates files whenever it is opened for writing.
Outcome restore_owners(const RepairArguments& arguments, ExitCode code, Printer& out) {
  for (const std::string& name : arguments.data) {
    const auto folder = kv::find_store(name);
    const auto restored = folder && arguments.yes_lose_data ? offline::restore_owner(*folder) : Result<>();
    if (!restored) code = out.conclude(failure(restored.error(), "repair"));
  }
  return code;
}

struct Recovery {
  std::vector<std::unique_ptr<kv::Store>> stores;
  std::vector<group::Survivor> survivors;
  group::RecoveryPlan plan;
};

Result<Recovery> prepare(const RepairArguments& arguments, const config::NodeConfig& config, Printer& out) {
  Recovery recovery;
  for (const std::string& name : arguments.data) {
    KR_TRY(const std::filesystem::path folder, kv::find_store(name));
    KR_CHECK(kv::check_unused(folder));
    KR_TRY(std::unique_ptr<kv::Store> store, kv::open_rocksdb(folder, {.read_only = !arguments.yes_lose_data}));
    recovery.survivors.push_back({.folder = folder.string(), .store = store.get()});
    recovery.stores.push_back(std::move(store));
  }
  KR_TRY(recovery.plan, group::plan_recovery(recovery.survivors));
  KR_TRY(const std::vector<config::Member> members, config::members(config));
  std::set<std::string> running;
  for (const config::Member& member : members) {
    if (std::ranges::contains(recovery.plan.labels, member.label)) continue;
    const bool answers = accepts(member.host, config.raft.port);
    out.print("{:<20} {}:{} {}\n", member.label, member.host, config.raft.port, answers ? "reachable" : "unreachable");
    if (answers) running.insert(member.label);
  }
  KR_CHECK(group::check_majority_lost(recovery.plan, running));
  return recovery;
}

Outcome recover(const RepairArguments& arguments, Printer& out) {
  if (arguments.data.empty())
    return failure(Error{Code::kInvalidArgument, "specify each surviving node's metadata directory with --data"},
                   "repair");
  config::LoadOptions options = service_options(arguments.file);
  const auto loaded = config::load_node(options);
  if (!loaded) return bad_configuration(loaded.error());
  const auto recovery = prepare(arguments, loaded->config, out);
  if (!recovery) return failure(recovery.error(), "repair");
  out.print("{}", group::describe(recovery->plan));
  if (!recovery->plan.needed()) {
    out.print("No recovery is needed; start these nodes.\n");
    return kExitOk;
  }
  if (!arguments.yes_lose_data) {
    out.print("Nothing was written. If the missing nodes are permanently lost, repeat this with --yes-lose-data.\n");
    return kExitOk;
  }
  if (const auto done = group::carry_out(recovery->plan, recovery->survivors); !done)
    return failure(done.error(), "repair");
  out.print(
      "Recovered, as recovery epoch {}: start {}. A missing node that comes back is refused until\n"
      "`kraken repair --set-aside` has moved its metadata directory aside.\n"
      "After replacing the lost nodes, run `kraken repair images` to refill lost blobs and resume garbage "
      "collection.\n",
      recovery->plan.epoch, fmt::join(recovery->plan.labels, ", "));
  return kExitOk;
}

Outcome replace(const RepairArguments& arguments) {
  if (arguments.label.empty())
    return refused({Code::kInvalidArgument, "missing node label; run `kraken repair replace LABEL`"}, "repair");
  StatusSession cluster(arguments.host);
  auto done = cluster.call(api::kRing.replace({arguments.label}));
  // The empty node cannot check a password. status() then turns to a member.
  if (const std::string asked = cluster.node.host;
      !done && done.error().code == Code::kUnavailable && cluster.status() && cluster.node.host != asked)
    done = cluster.call(api::kRing.replace({arguments.label}));
  if (!done) return failure(done.error(), "repair");
  return Value{*done};
}

Outcome adopt(const RepairArguments& arguments, Printer& out) {
  if (!arguments.force) {
    out.print(
        "A new hashstate is adopted automatically; `kraken status` shows what is blocking it.\n"
        "--force adopts it even if the previous ring is still rebalancing, several nodes leave at once, or a shard has "
        "too few voters up.\n"
        "One more disk failure can then lose under-replicated blobs and shards.\n");
    return kExitUsage;
  }
  StatusSession cluster(arguments.host);
  const auto status = cluster.status();
  if (!status) return failure(status.error(), "repair");
  const MonotonicTime deadline = system_clock().monotonic() + arguments.patience;
  for (auto now = status;; now = cluster.status()) {
    if (!now) return failure(now.error(), "repair");
    const std::string pending = now->pending_ring_change();
    const std::uint64_t epoch = now->newest_ring().epoch;
    if (pending.empty() || epoch > status->newest_ring().epoch) {
      out.print(
          "{}; the ring has epoch {}\n",
          epoch > status->newest_ring().epoch ? "Adopted the new hashstate" : "No running node has a new hashstate",
          epoch);
      return kExitOk;
    }
    if (system_clock().monotonic() > deadline)
      return failure(Error{Code::kUnavailable, "the ring is unchanged: " + pending}, "repair");
    for (const health::NodeStatus& node : now->nodes) {
      if (node.ring.waits_for.empty()) continue;  // only the leader of the system shard has a reason to wait
      AdminSession leader = cluster;
      leader.node.host = node.host;
      if (const auto done = leader.call(api::kRing.adopt({true})); !done) return failure(done.error(), "repair");
    }
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

/// Empty if every option has an effect on the action. One that is ignored could turn a preview into a change.
std::string misuse(const RepairArguments& arguments) {
  const std::string& what = arguments.what;
  const bool is_local = arguments.set_aside || arguments.start_again;
  const bool is_images =
      what == "images" || (what.empty() && (arguments.from_agents || !arguments.from_backup.empty()));
  if ((is_local || arguments.backend) &&
      (!what.empty() || is_images || (arguments.backend && (is_local || arguments.offline))))
    return "pass only one action";
  if (arguments.offline && !what.empty() && what != "recover")
    return fmt::format("`{}` needs running nodes, and does not work with --offline", what);
  if (arguments.dry_run && (is_local || what == "replace" || what == "adopt"))
    return "this action has no --dry-run; nothing was changed";
  if (!arguments.data.empty() && !arguments.offline && !is_local && what != "recover") return "--data needs --offline";
  if (arguments.apply && what == "recover") return "`recover` is applied with --yes-lose-data, not --apply";
  if (!arguments.label.empty() && what != "replace") return fmt::format("`{}` takes no label", what);
  if (!arguments.origin.empty() && (arguments.offline || arguments.backend || is_local || is_images || !what.empty()))
    return "--origin applies only to rebalancing blobs on running nodes";
  return {};
}

Outcome run_repair(const RepairArguments& arguments, Printer& out) {
  if (const std::string why = misuse(arguments); !why.empty()) return refused({Code::kInvalidArgument, why}, "repair");
  if (arguments.backend) return repair_backends(arguments);
  if (arguments.what == "images" ||
      (arguments.what.empty() && (arguments.from_agents || !arguments.from_backup.empty())))
    return run_backup_operation(arguments.host, "repair",
                                {.location = arguments.from_backup,
                                 .dry_run = arguments.dry_run,
                                 .from_agents = arguments.from_agents,
                                 .no_hash = arguments.no_hash},
                                out);
  if (arguments.what == "scrub")
    return run_backup_operation(arguments.host, "scrub", {.dry_run = arguments.dry_run}, out);
  if (arguments.what == "replace") return replace(arguments);
  if (arguments.what == "adopt") return adopt(arguments, out);
  const int jobs = (arguments.set_aside ? 1 : 0) + (arguments.start_again ? 1 : 0) + (arguments.offline ? 1 : 0);
  if (jobs > 1)
    return refused(
        {Code::kInvalidArgument, "pass only one of --set-aside, --start-again, --offline; see `kraken repair --help`"},
        "repair");
  if (arguments.what.empty() && (jobs == 0 || arguments.offline))
    return arguments.offline ? repair_offline(arguments, out) : repair_online(arguments, out);
  if (arguments.set_aside) return set_aside(arguments);
  if (arguments.start_again) return start_again(arguments);
  if (arguments.what == "recover" && !arguments.file.empty())
    return restore_owners(arguments, out.conclude(recover(arguments, out)), out);
  return refused({Code::kInvalidArgument,
                  "usage: `kraken repair --offline recover --config FILE --data DIR...`; see `kraken repair --help`"},
                 "repair");
}

}  // namespace

Commands repair_commands() {
  return {command<run_repair, RepairArguments>(
      "repair", "Rebalance blobs, or recover from disk failure or quorum loss",
      "Examples:\n  kraken -origin origin0 -repair\n"
      "  kraken repair --host 10.0.0.1 --dry-run\n"
      "  kraken repair --offline --config node.yaml --data origin0=/srv/a/metadata,/srv/a/blobs --data "
      "origin2=,/srv/c/blobs --apply\n"
      "  kraken repair --set-aside --data /var/lib/kraken/metadata\n"
      "  kraken repair replace origin2 --host 10.0.0.1\n  kraken repair images --from-agents\n"
      "  kraken repair --start-again --data /var/lib/kraken/metadata\n"
      "  kraken repair --offline recover --config node.yaml --data /var/lib/kraken/metadata --data "
      "/mnt/of-node2/metadata\n\n"
      "`kraken repair ACTION --help` shows one action. Metadata directories are never deleted.\n"
      "See docs/operations/disk-failure.md and docs/operations/quorum-loss.md.")};
}

}  // namespace kraken::tools
