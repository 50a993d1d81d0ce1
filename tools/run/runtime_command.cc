// kraken runtime check | configure | remove | wait

#include <sys/stat.h>

#include <sstream>

#include "config/registry_name.h"
#include "src/api/registry.h"
#include "src/api/uber.h"
#include "tools/asked.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/host_config.h"
#include "tools/run/kubernetes.h"
#include "tools/run/signals.h"
#include "tools/runtime/changes.h"
#include "tools/runtime/restart.h"
#include "tools/runtime/selection.h"
#include "tools/runtime/snapshotters.h"

namespace kraken::tools {
namespace runtime {
namespace {

Result<> check_mirrored_registry(const std::string& name) {
  if (name == config::kEveryRegistry || name == "_default") return {};
  return config::check_registry_name(name);
}

struct RuntimeArguments {
  std::vector<std::string> runtimes;
  std::vector<std::string> registries;
  bool adds_cluster_list = false;
  std::string taint;
  std::string socket;
  std::uint16_t port = 0;
  std::string root = "/";
  bool yes = false;
  bool restarts = false;
  bool until_stopped = false;

  void declare_host(Options& options) {
    options.add("--runtime", runtimes, arg::choice("RUNTIME", "containerd,docker,podman,crio,k3s,rke2"),
                "Act on these runtimes (default: all that are installed)");
    options.add("--root", root, arg::kExistingDirectory, "Find the host's files under this directory");
  }
  void declare_registries(Options& options) {
    options
        .add("--registry", registries, {.name = "REGISTRY", .check = check_mirrored_registry},
             "Mirror exactly these registries, or * for all (default: the cluster's list and the last ones given, or "
             "else docker.io)")
        .comma_separated();
    options.add("--with-cluster-list", adds_cluster_list, "Mirror the cluster's list in addition to --registry");
    options.add("--port", port, "Use the agent on this port (default: agent.registry_port)");
  }
  void declare_change(Options& options) {
    options.add("--yes", yes, "Do not ask for confirmation");
    options.add(
        "--until-stopped", until_stopped,
        "Run as a DaemonSet's container: wait for the agent, follow the cluster's list, and exit only on SIGTERM");
  }
};

struct CheckArguments : RuntimeArguments {
  void declare(Options& options) {
    declare_host(options);
    declare_registries(options);
  }
};

struct ConfigureArguments : CheckArguments {
  void declare(Options& options) {
    CheckArguments::declare(options);
    declare_change(options);
    options
        .add("--remove-taint", taint, arg::text("NAME"),
             "Remove this taint from the Kubernetes node $HOST_NAME once the mirror is ready")
        .needs("--until-stopped");
    options.add("--socket", socket, arg::text("PATH"),
                "Keep the taint until this socket of the runtime is newer than the files that need a restart");
    options
        .add("--restart", restarts,
             "If a change needs it, end the process behind --socket so that its supervisor restarts it")
        .needs("--socket")
        .needs("--until-stopped");
  }
};

struct RemoveArguments : RuntimeArguments {
  void declare(Options& options) {
    declare_host(options);
    declare_change(options);
  }
};

/// Prints the lines that only one side has, ignoring their layout and any that may hold a credential.
void print_difference(const FileChange& change, Printer& out) {
  const auto print_missing = [&out](char sign, const Content& from, const Content& in) {
    std::multiset<std::string> others;
    std::istringstream other_lines(in.value_or(""));
    for (std::string line; std::getline(other_lines >> std::ws, line);) others.insert(line);
    std::istringstream lines(from.value_or(""));
    for (std::string line; std::getline(lines >> std::ws, line);) {
      const bool is_secret =
          line.contains("password") || line.contains("token") || line.contains("auth") || line.contains('@');
      if (others.extract(line).empty()) out.print("{} {}\n", sign, is_secret ? "(hidden)" : line);
    }
  };
  out.print("--- {}{}\n", change.path, !change.before ? " (new)" : !change.after ? " (deleted)" : "");
  print_missing('-', change.before, change.after);
  print_missing('+', change.after, change.before);
}

/// A mirror that accepts connections but serves nothing would block every pull, so this resolves a tag through it.
Result<> probe_agent(std::uint16_t port) {
  Caller caller(net::Servers::kNamedOrAgents);
  KR_CHECK(caller.get("127.0.0.1", port, std::string(api::kProbes.agent_readiness.path)));
  KR_TRY(const Reply reply, caller.call({.host = "127.0.0.1",
                                         .port = port,
                                         .target = "/v2/kraken/dist/manifests/latest",
                                         .headers = {},
                                         .body = {},
                                         .timeout = std::chrono::seconds(10)}));
  if (reply.headers.has("Docker-Content-Digest") || (reply.status < 500 && reply.body.contains("\"errors\"")))
    return {};
  return fail(Code::kUnavailable, "it does not respond as a registry (status {})", reply.status);
}

class RuntimeCommand {
 public:
  RuntimeCommand(RuntimeArguments arguments, HostFiles files, Printer& out)
      : arguments_(std::move(arguments)), files_(std::move(files)), out_(out) {
    std::ranges::replace(arguments_.runtimes, "crio", "podman");  // they share their files
    if (arguments_.port != 0) return;
    const auto agent = load_enrolled_agent(service_options(kAgentFile));
    arguments_.port = (agent ? agent->config : config::AgentConfig()).agent.registry_port;
  }

  Outcome check() {
    const auto selection = select();
    if (!selection) return failure(selection.error());
    const auto changes = plan(&*selection);
    if (!changes) return failure(changes.error());
    if (!changes->conflicts.empty()) return kExitFailed;
    return changes->files.empty() ? kExitOk
                                  : failure({Code::kConflict, "run `kraken runtime configure` to make these changes"});
  }

  Outcome configure() {
    if (!arguments_.until_stopped) {
      const auto done = configure_once();
      if (!done) return failure(done.error());
      return has_conflicts_ ? kExitFailed : kExitOk;
    }
    block_stop_signals();
    for (;;) {
      auto done = configure_once();
      if (!done && done.error().code != Code::kUnavailable) return failure(done.error());
      is_repeating_ = is_repeating_ || done;
      if (done) done = restart_once();
      if (done) done = release_pods();
      if (!done) report(done.error());
      flush_output();
      const bool is_settled = is_repeating_ && arguments_.taint.empty();
      if (stops_within(std::chrono::seconds(is_settled ? 30 : 3))) return is_repeating_ ? kExitOk : kExitUnavailable;
    }
  }

  Outcome remove() {
    if (arguments_.until_stopped) block_stop_signals();
    const auto changes = plan(nullptr);
    if (!changes) return failure(changes.error());
    if (const auto done = apply(changes->files, std::nullopt); !done) return failure(done.error());
    if (!changes->conflicts.empty()) return kExitFailed;
    if (std::ranges::all_of(runtimes(), [this](const Runtime& one) { return files_.written(one.name).empty(); }))
      if (const auto done = files_.save_choices(std::nullopt); !done) return failure(done.error());
    flush_output();
    if (arguments_.until_stopped) wait_for_stop();
    return kExitOk;
  }

 private:
  Result<Selection> select() const {
    if (const auto probed = is_repeating_ ? Result<>() : probe_agent(arguments_.port); !probed)
      return fail(Code::kUnavailable, "no agent serves pulls on port {}: {}", arguments_.port, probed.error().detail);
    const auto& chosen = arguments_.registries;
    const auto listed = Caller(net::Servers::kNamedOrAgents)
                            .get("127.0.0.1", arguments_.port, std::string(api::kAgentApi.registries.path));
    return select_registries(files_, arguments_.port, listed, {chosen.begin(), chosen.end()},
                             chosen.empty() || arguments_.adds_cluster_list);
  }

  Result<> configure_once() {
    KR_TRY(files_, HostFiles::open(arguments_.root));
    KR_TRY(const Selection selection, select());
    KR_TRY(const Changes changes, plan(&selection));
    has_conflicts_ = !changes.conflicts.empty();
    return apply(changes.files, selection.choices);
  }

  Result<Changes> plan(const Selection* selection) const {
    KR_TRY(Changes changes,
           plan_changes(files_, arguments_.runtimes, selection == nullptr ? nullptr : &selection->mirror));
    if (is_repeating_ && changes.files.empty()) return changes;
    if (selection != nullptr) std::ranges::copy(selection->notes, std::back_inserter(changes.notes));
    for (const Error& conflict : changes.conflicts) report(conflict);
    for (const std::string& note : changes.notes) out_.print("{}\n", note);
    for (const FileChange& change : changes.files) print_difference(change, out_);
    return changes;
  }

  Result<> apply(const std::vector<FileChange>& changes, const Content& choices) {
    flush_output();
    if (!changes.empty() && !arguments_.yes && !confirm("Make these changes?").value_or(false))
      return fail(Code::kCancelled, "nothing was changed; confirm at a terminal, or pass --yes");
    ::umask(022);                                         // rootless Podman reads these directories too
    if (choices) KR_CHECK(files_.save_choices(choices));  // first, so that no file is changed without them
    KR_CHECK(apply_changes(files_, changes));
    for (const FileChange& change : changes)
      if (const auto other = snapshotter_activation(change.path); other || needs_activation(change.path))
        out_.print("{}: to apply the change, {}\n", change.runtime->name, other.value_or(change.runtime->activation));
    if (!is_repeating_ || !changes.empty()) out_.print("Files changed: {}\n", changes.size());
    return {};
  }

  /// A file that was written after the runtime started, and that it reads only then.
  std::optional<std::string> inactive_file() const {
    for (const Runtime& runtime : runtimes())
      for (const std::string& path : files_.written(runtime.name))
        if (!arguments_.socket.empty() && needs_activation(path) && files_.is_newer(path, arguments_.socket))
          return path;
    return std::nullopt;
  }

  Result<> restart_once() {
    const auto path = inactive_file();
    if (!path) is_restarting_ = false;
    if (!path || !arguments_.restarts || is_restarting_) return {};
    KR_CHECK(restart_runtime(arguments_.root + arguments_.socket));
    out_.print("Restarting the runtime to apply {}\n", *path);
    is_restarting_ = true;
    return {};
  }

  Result<> release_pods() {
    if (arguments_.taint.empty()) return {};
    if (const auto path = inactive_file())
      return fail(Code::kUnavailable, "keeping the taint {} until the runtime has restarted with {}", arguments_.taint,
                  *path);
    KR_CHECK(remove_taint(service_variable("HOST_NAME").value_or(""), arguments_.taint));
    arguments_.taint.clear();
    return {};
  }

  RuntimeArguments arguments_;
  HostFiles files_;
  Printer& out_;
  bool has_conflicts_ = false;
  bool is_repeating_ = false;
  bool is_restarting_ = false;
};

template <Outcome (RuntimeCommand::*verb)()>
Outcome act_on_host(const RuntimeArguments& arguments, Printer& out) {
  auto files = HostFiles::open(arguments.root);
  if (!files) return failure(files.error());
  return (RuntimeCommand(arguments, *std::move(files), out).*verb)();
}

}  // namespace
}  // namespace runtime

Commands runtime_commands() {
  using runtime::act_on_host;
  using runtime::RuntimeCommand;
  return {command_group("runtime", "Make container runtimes pull through this host's agent"),
          command<&act_on_host<&RuntimeCommand::check>, runtime::CheckArguments>(
              "runtime check", "Check the agent and the runtimes' mirror settings",
              "Example:\n  kraken runtime check\n\n"
              "Exits with 1 if a file needs a change, and with 4 if the agent is not serving."),
          command<&act_on_host<&RuntimeCommand::configure>, runtime::ConfigureArguments>(
              "runtime configure", "Add the agent as a registry mirror, keeping the original files",
              "Example:\n  kraken runtime configure --registry docker.io quay.io\n\n"
              "Exits with 4 and changes nothing if the agent is not serving.\n"
              "Exits with 1 and changes nothing if a mirror could break a pull."),
          command<&act_on_host<&RuntimeCommand::remove>, runtime::RemoveArguments>(
              "runtime remove", "Restore the files that `configure` changed",
              "Example:\n  kraken runtime remove\n\n"
              "Exits with 1 if it left a file that another program has changed since.")};
}

}  // namespace kraken::tools
