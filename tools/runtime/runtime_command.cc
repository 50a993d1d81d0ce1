// kraken runtime check | configure | remove

#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <sstream>

#include "tools/asked.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/host_config.h"
#include "tools/kubernetes.h"
#include "tools/runtime/edits.h"
#include "tools/signals.h"

namespace kraken::tools {
namespace runtime {
namespace {

struct RuntimeArguments {
  std::vector<std::string> runtimes;
  std::vector<std::string> registries{"docker.io"};
  std::uint16_t port = 0;
  std::string root = "/";
  bool yes = false;
  bool until_stopped = false;
};

struct FileChange {
  const Runtime* runtime;
  std::string path;
  Content before;
  Content after;
  bool restores;
};

/// Prints the lines that only one side has, ignoring their layout and any that may hold a credential.
void print_difference(const FileChange& change) {
  const auto print_missing = [](char sign, const Content& from, const Content& in) {
    std::multiset<std::string> others;
    std::istringstream other_lines(in.value_or(""));
    for (std::string line; std::getline(other_lines >> std::ws, line);) others.insert(line);
    std::istringstream lines(from.value_or(""));
    for (std::string line; std::getline(lines >> std::ws, line);) {
      const bool is_secret =
          line.contains("password") || line.contains("token") || line.contains("auth") || line.contains('@');
      if (others.extract(line).empty()) fmt::print("{} {}\n", sign, is_secret ? "(hidden)" : line);
    }
  };
  fmt::print("--- {}{}\n", change.path, !change.before ? " (new)" : !change.after ? " (deleted)" : "");
  print_missing('-', change.before, change.after);
  print_missing('+', change.after, change.before);
}

/// A mirror that accepts connections but serves nothing would block every pull, so this resolves a tag through it.
Result<> probe_agent(std::uint16_t port) {
  Caller caller(net::Servers::kNamedOrAgents);
  KR_CHECK(caller.get("127.0.0.1", port, "/readiness"));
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
  RuntimeCommand(RuntimeArguments arguments, HostFiles files)
      : arguments_(std::move(arguments)), files_(std::move(files)) {
    std::ranges::replace(arguments_.runtimes, "crio", "podman");  // they share their files
    if (arguments_.port != 0) return;
    const auto agent = load_enrolled_agent(service_options(kAgentFile));
    arguments_.port = (agent ? agent->config : config::AgentConfig()).agent.registry_port;
  }

  int check() {
    const auto changes = plan(true);
    if (!changes) return report(changes.error());
    std::ranges::for_each(*changes, print_difference);
    if (!is_agent_serving()) return kExitUnavailable;
    return changes->empty() ? int{kExitOk}
                            : report({Code::kConflict, "run `kraken runtime configure` to make these changes"});
  }

  int configure() {
    if (arguments_.until_stopped) block_stop_signals();
    while (!is_agent_serving())
      if (!arguments_.until_stopped || stops_within(std::chrono::seconds(3))) return kExitUnavailable;
    return finish(apply(true));
  }

  int remove() {
    if (arguments_.until_stopped) block_stop_signals();
    const int code = apply(false);
    return finish(code == kExitOk && has_conflicts_ ? int{kExitFailed} : code);
  }

 private:
  int finish(int code) const {
    flush_output();
    if (code == kExitOk && arguments_.until_stopped) wait_for_stop();
    return code;
  }

  bool is_agent_serving() const {
    const auto probed = probe_agent(arguments_.port);
    if (!probed) report(probed.error(), fmt::format("no agent serves pulls on port {}", arguments_.port));
    return probed.has_value();
  }

  Result<std::vector<FileChange>> plan(bool mirrors) {
    const Mirror mirror{fmt::format("127.0.0.1:{}", arguments_.port),
                        {arguments_.registries.begin(), arguments_.registries.end()}};
    std::vector<FileChange> changes;
    bool found_any = false;
    for (const Runtime& runtime : runtimes()) {
      const bool is_installed =
          std::ranges::any_of(runtime.signs, [this](const std::string& path) { return files_.exists(path); });
      if (arguments_.runtimes.empty() ? mirrors && !is_installed
                                      : std::ranges::count(arguments_.runtimes, runtime.name) == 0)
        continue;
      found_any = true;
      const std::size_t earlier = changes.size();
      KR_TRY(const Edits edits, mirrors ? runtime.edit(files_, runtime.main_file, mirror) : Result<Edits>());
      for (const auto& [path, content] : edits.files) {
        KR_TRY(const Content current, files_.read(path));
        if (current != content) changes.push_back({&runtime, path, current, content, false});
      }
      for (const std::string& path : files_.written(runtime.name)) {
        if (edits.files.contains(path)) continue;
        KR_TRY(const Content current, files_.read(path));
        if (const auto original = files_.original(path)) {
          changes.push_back({&runtime, path, current, *original, true});
        } else {
          report(original.error());
          has_conflicts_ = true;
        }
      }
      if (!edits.files.empty() && changes.size() == earlier) fmt::print("{}: configured\n", runtime.name);
      for (const std::string& note : edits.notes) fmt::print("{}: {}\n", runtime.name, note);
    }
    if (!found_any) fmt::print("No container runtime found; after installing one, run `kraken runtime configure`\n");
    return changes;
  }

  int apply(bool mirrors) {
    const auto changes = plan(mirrors);
    if (!changes) return report(changes.error());
    std::ranges::for_each(*changes, print_difference);
    flush_output();
    if (!changes->empty() && !arguments_.yes && !confirm("Make these changes?").value_or(false))
      return report({Code::kCancelled, "nothing was changed; confirm at a terminal, or pass --yes"});
    ::umask(022);  // rootless Podman reads these directories too
    for (const FileChange& change : *changes) {
      const auto done = change.restores ? files_.restore(change.path)
                                        : files_.write(change.runtime->name, change.path, *change.after);
      if (!done) return report(done.error());
      if (change.path == change.runtime->main_file)
        fmt::print("{}: to apply the change, {}\n", change.runtime->name, change.runtime->activation);
    }
    fmt::print("Files changed: {}\n", changes->size());
    return kExitOk;
  }

  RuntimeArguments arguments_;
  HostFiles files_;
  bool has_conflicts_ = false;
};

/// Registries become directory names and TOML strings.
std::string registry_problem(const std::string& name) {
  const bool is_valid =
      !name.empty() && name.front() != '.' &&
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]") ==
          std::string::npos;
  return is_valid ? "" : name + " is not HOST or HOST:PORT";
}

}  // namespace
}  // namespace runtime

void add_runtime(CLI::App& app, Invocation& invocation) {
  using runtime::RuntimeCommand;
  CLI::App* parent = add_command(app, "runtime", "Make container runtimes pull through this host's agent");
  parent->require_subcommand(1);
  auto arguments = std::make_shared<runtime::RuntimeArguments>();
  const auto add = [&](const char* name, const char* help, int (RuntimeCommand::*verb)(), const char* footer) {
    CLI::App* command = add_command(*parent, name, help);
    command->add_option("--runtime", arguments->runtimes, "Act on these runtimes (default: all that are installed)")
        ->check(CLI::IsMember({"containerd", "docker", "podman", "crio", "k3s", "rke2"}));
    command->add_option("--root", arguments->root, "Find the host's files under this directory")
        ->check(CLI::ExistingDirectory);
    command->footer(footer);
    command->callback([&invocation, arguments, verb] {
      invocation.run = [arguments, verb] {
        auto files = runtime::HostFiles::open(arguments->root);
        return files ? (RuntimeCommand(*arguments, *std::move(files)).*verb)() : report(files.error());
      };
    });
    return command;
  };
  CLI::App* check = add("check", "Check the agent and the runtimes' mirror settings", &RuntimeCommand::check,
                        "Example:\n  kraken runtime check --registry docker.io\n\nExits with 1 if a file needs a "
                        "change, and with 4 if the agent is not serving.");
  CLI::App* configure =
      add("configure", "Add the agent as a registry mirror, keeping the original files", &RuntimeCommand::configure,
          "Example:\n  kraken runtime configure --registry docker.io quay.io\n\nNever restarts a runtime. Exits with 4 "
          "and changes nothing if the agent is not serving.");
  CLI::App* remove = add(
      "remove", "Restore the files that `configure` changed", &RuntimeCommand::remove,
      "Example:\n  kraken runtime remove\n\nExits with 1 if it left a file that another program has changed since.");
  for (CLI::App* command : {check, configure}) {
    command->add_option("--registry", arguments->registries, "Mirror exactly these registries (default: docker.io)")
        ->check(runtime::registry_problem);
    command->add_option("--port", arguments->port, "Use the agent on this port (default: agent.registry_port)");
  }
  for (CLI::App* command : {configure, remove}) {
    command->add_flag("--yes", arguments->yes, "Do not ask for confirmation");
    command->add_flag("--until-stopped", arguments->until_stopped,
                      "Run as a DaemonSet's container: wait for the agent if it is needed, and exit only on SIGTERM");
  }

  auto daemon_set = std::make_shared<std::string>();
  CLI::App* wait =
      add_command(*parent, "wait", "Wait in a pod until the Helm chart's clean-up has run on every worker");
  wait->add_option("daemonset", *daemon_set, "Name of the DaemonSet")->required();
  wait->footer("Example:\n  kraken runtime wait kraken-cleanup\n\nExits with 4 after three minutes.");
  wait->callback([&invocation, daemon_set] {
    invocation.run = [daemon_set] {
      const auto ready = wait_for_daemon_set(*daemon_set, std::chrono::minutes(3));
      return ready ? int{kExitOk} : report(ready.error());
    };
  });
}

}  // namespace kraken::tools
