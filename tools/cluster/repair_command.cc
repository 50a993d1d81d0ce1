// kraken repair: what to type when a disk is damaged, or when a quorum is lost for good: that works on stopped nodes'
// folders, says what it is about to do, and deletes nothing. Without such words it is about blobs
// (blob_repair_command.cc).

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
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
#include "tools/admin_session.h"
#include "tools/caller.h"
#include "tools/cluster/backup_command.h"
#include "tools/cluster/blob_repair.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

struct Words {
  std::vector<std::string> data;
  std::string file;
  bool set_aside = false;
  bool start_again = false;
  bool backend = false;
  bool offline = false;
  bool dry_run = false;
  bool yes_lose_data = false;
  std::string what;  // recover, replace, adopt, images, scrub
  bool from_agents = false;
  bool no_hash = false;
  std::string from_backup;
  std::string label;
  bool force = false;
  BlobRepairWords blobs;
};

Result<std::filesystem::path> only_folder(const Words& words) {
  if (words.data.size() != 1) return fail(Code::kInvalidArgument, "specify exactly one directory with --data");
  return kv::find_store(words.data.front());
}

int set_aside(const Words& words) {
  const auto folder = only_folder(words);
  if (!folder) return report(folder.error(), "repair");
  const auto moved = kv::set_aside(*folder);
  if (!moved) return report(moved.error(), "repair");
  fmt::print(
      "Moved {} to {}\n"
      "Nothing was deleted. Start the node with --replace to restore its metadata from the other nodes.\n"
      "Remove the old directory once `kraken status` shows the node without lag.\n",
      folder->string(), moved->string());
  return kExitOk;
}

int start_again(const Words& words) {
  const auto folder = only_folder(words);
  if (!folder) return report(folder.error(), "repair");
  const auto exits = kv::read_failed_exits(*folder);
  if (!exits) return report(exits.error(), "repair");
  if (const auto done = kv::forget_failed_exits(*folder); !done) return report(done.error(), "repair");
  for (const kv::FailedExit& exit : *exits) fmt::print("cleared failure: {}\n", exit.why);
  fmt::print("Start the node again.\n");
  return kExitOk;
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
int restore_owners(const Words& words, int code) {
  for (const std::string& name : words.data) {
    const auto folder = kv::find_store(name);
    const auto restored = folder && words.yes_lose_data ? offline_repair::restore_owner(*folder) : Result<>();
    if (!restored) code = report(restored.error(), "repair");
  }
  return code;
}

struct Recovery {
  std::vector<std::unique_ptr<kv::Store>> stores;
  std::vector<group::Survivor> survivors;
  group::RecoveryPlan plan;
};

Result<Recovery> prepare(const Words& words, const config::NodeConfig& config) {
  Recovery recovery;
  for (const std::string& name : words.data) {
    KR_TRY(const std::filesystem::path folder, kv::find_store(name));
    KR_CHECK(kv::check_unused(folder));
    KR_TRY(std::unique_ptr<kv::Store> store, kv::open_rocksdb(folder, {.read_only = !words.yes_lose_data}));
    recovery.survivors.push_back({.folder = folder.string(), .store = store.get()});
    recovery.stores.push_back(std::move(store));
  }
  KR_TRY(recovery.plan, group::plan_recovery(recovery.survivors));
  KR_TRY(const std::vector<config::Member> members, config::members(config));
  std::set<std::string> running;
  for (const config::Member& member : members) {
    if (std::ranges::find(recovery.plan.labels, member.label) != recovery.plan.labels.end()) continue;
    const bool answers = accepts(member.host, config.raft.port);
    fmt::print("{:<20} {}:{} {}\n", member.label, member.host, config.raft.port, answers ? "reachable" : "unreachable");
    if (answers) running.insert(member.label);
  }
  KR_CHECK(group::check_majority_lost(recovery.plan, running));
  return recovery;
}

int recover(const Words& words) {
  if (words.data.empty())
    return report(Error{Code::kInvalidArgument, "specify each surviving node's metadata directory with --data"},
                  "repair");
  config::LoadOptions options = service_options(words.file);
  const auto loaded = config::load_node(options);
  if (!loaded) return report(loaded.error()), kExitConfig;
  const auto recovery = prepare(words, loaded->config);
  if (!recovery) return report(recovery.error(), "repair");
  fmt::print("{}", group::describe(recovery->plan));
  if (!recovery->plan.needed()) {
    fmt::print("No recovery is needed; start these nodes.\n");
    return kExitOk;
  }
  if (!words.yes_lose_data) {
    fmt::print("Nothing was written. If the missing nodes are permanently lost, repeat this with --yes-lose-data.\n");
    return kExitOk;
  }
  if (const auto done = group::carry_out(recovery->plan, recovery->survivors); !done)
    return report(done.error(), "repair");
  fmt::print(
      "Recovered, as recovery epoch {}: start {}. A missing node that comes back is refused until\n"
      "`kraken repair --set-aside` has moved its metadata directory aside.\n"
      "After replacing the lost nodes, run `kraken repair images` to refill lost blobs and resume garbage "
      "collection.\n",
      recovery->plan.epoch, fmt::join(recovery->plan.labels, ", "));
  return kExitOk;
}

int replace(const Words& words) {
  if (words.label.empty())
    return report(Error{Code::kInvalidArgument, "missing node label; run `kraken repair replace LABEL`"}, "repair"),
           kExitUsage;
  AdminSession cluster(words.blobs.host);
  auto done = cluster.call(api::kRing.replace({words.label}));
  // The empty node cannot check a password. status() then turns to a member.
  if (const std::string asked = cluster.node.host;
      !done && done.error().code == Code::kUnavailable && cluster.status() && cluster.node.host != asked)
    done = cluster.call(api::kRing.replace({words.label}));
  if (!done) return report(done.error(), "repair");
  fmt::print("{}", *done);
  return kExitOk;
}

int adopt(const Words& words) {
  if (!words.force) {
    fmt::print(
        "A new hashstate is adopted automatically; `kraken status` shows what is blocking it.\n"
        "--force adopts it even if the previous ring is still rebalancing, several nodes leave at once, or a shard has "
        "too few voters up.\n"
        "One more disk failure can then lose under-replicated blobs and shards.\n");
    return kExitUsage;
  }
  AdminSession cluster(words.blobs.host);
  const auto status = cluster.status();
  if (!status) return report(status.error(), "repair");
  const MonotonicTime deadline = system_clock().monotonic() + std::chrono::seconds(words.blobs.patience_s);
  for (auto now = status;; now = cluster.status()) {
    if (!now) return report(now.error(), "repair");
    const std::string pending = now->pending_ring_change();
    const std::uint64_t epoch = now->newest_ring().epoch;
    if (pending.empty() || epoch > status->newest_ring().epoch) {
      fmt::print(
          "{}; the ring has epoch {}\n",
          epoch > status->newest_ring().epoch ? "Adopted the new hashstate" : "No running node has a new hashstate",
          epoch);
      return kExitOk;
    }
    if (system_clock().monotonic() > deadline)
      return report(Error{Code::kUnavailable, "the ring is unchanged: " + pending}, "repair");
    for (const admin::NodeStatus& node : now->nodes) {
      if (node.ring.waits_for.empty()) continue;  // only the leader of the system shard has a reason to wait
      AdminSession leader = cluster;
      leader.node.host = node.host;
      if (const auto done = leader.call(api::kRing.adopt({true})); !done) return report(done.error(), "repair");
    }
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

/// Empty if every option has an effect on the action. One that is ignored could turn a preview into a change.
std::string misuse(const Words& words) {
  const std::string& what = words.what;
  const bool is_local = words.set_aside || words.start_again;
  const bool is_images = what == "images" || (what.empty() && (words.from_agents || !words.from_backup.empty()));
  if ((is_local || words.backend) && (!what.empty() || is_images || (words.backend && (is_local || words.offline))))
    return "pass only one action";
  if (words.offline && !what.empty() && what != "recover")
    return fmt::format("`{}` needs running nodes, and does not work with --offline", what);
  if (words.dry_run && (is_local || what == "replace" || what == "adopt"))
    return "this action has no --dry-run; nothing was changed";
  if (!words.data.empty() && !words.offline && !is_local && what != "recover") return "--data needs --offline";
  if (words.blobs.apply && what == "recover") return "`recover` is applied with --yes-lose-data, not --apply";
  if (!words.label.empty() && what != "replace") return fmt::format("`{}` takes no label", what);
  if (!words.blobs.origin.empty() && (words.offline || words.backend || is_local || is_images || !what.empty()))
    return "--origin applies only to rebalancing blobs on running nodes";
  return {};
}

int run(const Words& words, Output output) {
  if (const std::string why = misuse(words); !why.empty())
    return report(Error{Code::kInvalidArgument, why}, "repair"), kExitUsage;
  if (words.backend) return repair_backends(words.blobs.host, words.dry_run, output);
  if (words.what == "images" || (words.what.empty() && (words.from_agents || !words.from_backup.empty())))
    return run_backup_operation(words.blobs.host, "repair",
                                {.location = words.from_backup,
                                 .dry_run = words.dry_run,
                                 .from_agents = words.from_agents,
                                 .no_hash = words.no_hash},
                                output);
  if (words.what == "scrub") return run_backup_operation(words.blobs.host, "scrub", {.dry_run = words.dry_run}, output);
  if (words.what == "replace") return replace(words);
  if (words.what == "adopt") return adopt(words);
  const int jobs = (words.set_aside ? 1 : 0) + (words.start_again ? 1 : 0) + (words.offline ? 1 : 0);
  if (jobs > 1) {
    fmt::print(stderr,
               "kraken: repair: pass only one of --set-aside, --start-again, --offline; see `kraken repair --help`\n");
    return kExitUsage;
  }
  if (words.what.empty() && (jobs == 0 || words.offline)) {
    BlobRepairWords blobs = words.blobs;
    blobs.dry_run = words.dry_run;
    blobs.no_hash = words.no_hash;
    blobs.config = words.file;
    blobs.data = words.data;
    return words.offline ? repair_offline(blobs, output) : repair_online(blobs);
  }
  if (words.set_aside) return set_aside(words);
  if (words.start_again) return start_again(words);
  if (words.what == "recover" && !words.file.empty()) return restore_owners(words, recover(words));
  fmt::print(stderr,
             "kraken: repair: usage: `kraken repair --offline recover --config FILE --data DIR...`; see `kraken repair "
             "--help`\n");
  return kExitUsage;
}

struct ActionHelp {
  std::string_view action, usage, text;
  std::string_view options;  // besides those for connecting
};
constexpr ActionHelp kActions[] = {
    {"replace", "replace LABEL", "Admit a node that runs on an empty disk in place of the lost one with this label.",
     ""},
    {"adopt", "adopt --force", "Adopt the hashstate as the new ring now, without the safety checks.", "--force "},
    {"images", "images", "Find images with lost or corrupt blobs, and refill them from backends, backups and agents.",
     "--dry-run --from-agents --from-backup --no-hash --output "},
    {"scrub", "scrub", "Hash every blob file on every node, and replace the corrupt ones.", "--dry-run --output "},
    {"recover", "--offline recover --config FILE --data DIR...",
     "Form a cluster from the stopped survivors of a permanent quorum loss.",
     "--config --data --dry-run --yes-lose-data "}};

/// That of the action which precedes --help, or else of them all.
std::string repair_help(const CLI::App* repair, const std::string& name, CLI::AppFormatMode mode) {
  const CLI::Formatter usual;
  const auto& given = repair->get_option("what")->results();
  const auto* const one = std::ranges::find(kActions, given.empty() ? "" : given.front(), &ActionHelp::action);
  if (one == std::end(kActions)) return usual.make_help(repair, name, mode);
  std::string text = fmt::format("{}\nUsage: kraken repair {} [OPTIONS]\n\nOptions:\n", one->text, one->usage);
  const std::string wanted = fmt::format("{}{}", one->options, one->action == "recover" ? "" : "--host --ca ");
  for (const CLI::Option* option : repair->get_options())
    if (option->nonpositional() && wanted.contains(option->get_name() + " ")) text += usual.make_option(option, false);
  return text;
}

}  // namespace

void add_repair(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* repair =
      add_command(app, "repair", "Rebalance blobs, or recover from disk failure or quorum loss", kClusterGroup);
  repair->add_flag(
      "--set-aside", words->set_aside,
      "Rename a stopped node's corrupt metadata directory so that the node can be restored from the others");
  repair->add_flag("--start-again", words->start_again,
                   "Allow a node to start after three consecutive exits caused by disk errors");
  repair->add_flag("--offline", words->offline, "Operate on the directories of stopped nodes");
  repair->add_option("what", words->what,
                     "Action: `replace` a node that lost its disk, `adopt` a new ring now, find and refill `images` "
                     "that have lost or corrupt blobs, `scrub` all blob files, or (with --offline) `recover` "
                     "from permanent quorum loss. Omit it to rebalance blobs");
  repair->add_option("label", words->label, "Label of the node to replace");
  repair->add_flag("--force", words->force, "With `adopt`, override the safety checks");
  repair->add_option("--data", words->data,
                     "Use this metadata directory of a stopped node; repeat it for each survivor with `recover`. For "
                     "blob repair, pass LABEL=METADATA,BLOBS");
  repair->add_option(
      "-c,--config", words->file,
      "With --offline, read the hashstate from this file; `recover` checks that the missing nodes are down");
  auto* yes = repair->add_flag("--yes-lose-data", words->yes_lose_data,
                               "With `recover`, apply the recovery and accept the reported data loss");
  repair->add_flag("--dry-run", words->dry_run, "Show the plan without changing anything (the default for `recover`)")
      ->excludes(yes);
  repair->add_flag("--backend", words->backend, "Write missing blobs and tags to the storage backends");
  repair->add_flag("--from-agents", words->from_agents, "With `images`, also take lost blobs from the agents' caches")
      ->excludes("--offline", "--backend");
  repair
      ->add_option("--from-backup", words->from_backup,
                   "With `images`, take lost blobs from this directory on the node instead of backup.to")
      ->excludes("--offline", "--backend");
  repair->add_flag("--no-hash", words->no_hash,
                   "With `images` or --offline, only look for missing files, which is much faster");
  repair->formatter_fn(repair_help);
  add_blob_repair_options(*repair, words->blobs);
  add_output_option(*repair, invocation);
  repair->footer(
      "Examples:\n"
      "  kraken -origin origin0 -repair\n"
      "  kraken repair --host 10.0.0.1 --dry-run\n"
      "  kraken repair --offline --config node.yaml --data origin0=/srv/a/metadata,/srv/a/blobs --data "
      "origin2=,/srv/c/blobs --apply\n"
      "  kraken repair --set-aside --data /var/lib/kraken/metadata\n"
      "  kraken repair replace origin2 --host 10.0.0.1\n"
      "  kraken repair images --from-agents\n"
      "  kraken repair --start-again --data /var/lib/kraken/metadata\n"
      "  kraken repair --offline recover --config node.yaml --data /var/lib/kraken/metadata --data "
      "/mnt/of-node2/metadata\n\n"
      "`kraken repair ACTION --help` shows one action. Metadata directories are never deleted.\n"
      "See docs/operations/disk-failure.md and docs/operations/quorum-loss.md.");
  repair->callback(
      [&invocation, words] { invocation.run = [&invocation, words] { return run(*words, invocation.output); }; });
}

}  // namespace kraken::tools
