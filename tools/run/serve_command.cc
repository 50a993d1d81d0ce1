// kraken serve: a node and an agent on this machine, without a configuration file.

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <thread>

#include "config/registry_name.h"
#include "src/api/registry.h"
#include "src/base/file.h"
#include "src/base/private_folder.h"
#include "tools/caller.h"
#include "tools/command.h"
#include "tools/ports.h"
#include "tools/run/signals.h"
#include "tools/run/trial_settings.h"

namespace kraken::tools {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

constexpr const char* kLoopbackAddress = "127.0.0.1";
constexpr Duration kStartMax = 2min;

Result<> check_mirror(const std::string& name) { return config::check_mirror_name(name); }
Result<> check_own_name(const std::string& name) { return config::check_registry_name(name); }

struct ServeArguments : TrialWishes {
  std::string data;

  void declare(Options& options) {
    options.add("--data", data, arg::kDirectory, "Keep the data in this directory (default: ~/.local/share/kraken)");
    options
        .add("--mirror", mirrors, {.name = "MIRROR", .check = check_mirror},
             "Cache this registry, such as docker.io or http://HOST:PORT, with your saved login (repeatable)")
        .one_at_a_time();
    options
        .add("--name", names, {.name = "NAME", .check = check_own_name},
             "Also answer to this DNS name, as HOST[:PORT] (repeatable)")
        .one_at_a_time();
    options.add(
        "--all-addresses", all_addresses,
        "Listen beyond loopback, as a container must. Sets access.open: anyone who can connect may push and delete");
    options.add("-c,--config", file, arg::kFile, "Take further settings for the node from this file");
    options.add("--port", port, "Take pushes on this port (default: 5000)");
    options.add("--port-offset", port_offset, "Add this number to every default port").range(0, 40000);
  }
};

Result<fs::path> data_directory(const std::string& given) {
  if (!given.empty()) return fs::absolute(given);
  if (const char* data = std::getenv("XDG_DATA_HOME"); data != nullptr && *data != '\0')
    return fs::path(data) / "kraken";
  if (const char* home = std::getenv("HOME"); home != nullptr && *home != '\0')
    return fs::path(home) / ".local/share/kraken";
  return fail(Code::kInvalidArgument, "HOME is not set; name a directory with --data");
}

/// `kraken node` or `kraken agent`. It ends with this process.
class Daemon {
 public:
  Daemon(const fs::path& data, std::string role, std::uint16_t port)
      : role_(std::move(role)), file_(data / (role_ + ".yaml")), log_(data / (role_ + ".log")), port_(port) {}
  ~Daemon() { stop(); }
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  Result<> start() {
    KR_TRY(const UniqueFd log, file::open(log_, O_WRONLY | O_CREAT | O_TRUNC));
    const std::array<const char*, 5> words{"kraken", role_.c_str(), "--config", file_.c_str(), nullptr};
    process_ = ::fork();
    if (process_ < 0) return fail_errno(errno, "start the " + role_);
    if (process_ > 0) return {};
    ::setpgid(0, 0);  // Ctrl-C must reach only the parent, which stops the agent first
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    ::dup2(log.get(), STDOUT_FILENO);
    ::dup2(log.get(), STDERR_FILENO);
    ::execv("/proc/self/exe", const_cast<char* const*>(words.data()));  // NOLINT(cppcoreguidelines-pro-type-const-cast)
    ::_exit(kExitFailed);
  }

  Result<> check_running() {
    if (process_ > 0 && ::waitpid(process_, nullptr, WNOHANG) == 0) return {};
    process_ = 0;
    std::string text = file::read_all(log_, 64 << 20).value_or("");
    while (text.ends_with('\n')) text.pop_back();
    return fail(Code::kIo, "the {} has stopped; its log is {}\n{}", role_, log_.string(),
                text.substr(text.rfind('\n') + 1));
  }

  /// False: a signal came first.
  Result<bool> wait_until_ready(Caller& caller) {
    for (const MonotonicTime end = system_clock().monotonic() + kStartMax;; std::this_thread::sleep_for(20ms)) {
      const auto ready = caller.get(kLoopbackAddress, port_, std::string(api::kProbes.node_readyz.path), 1s);
      KR_CHECK(check_running());
      if (ready) return true;
      if (stops_within(0s)) return false;
      if (system_clock().monotonic() > end)
        return std::unexpected(ready.error().within("the " + role_ + " is not ready"));
    }
  }

  /// Whether it ended without an error.
  bool stop() {
    int status = 0;
    if (process_ > 0 && ::kill(process_, SIGTERM) == 0) ::waitpid(process_, &status, 0);
    process_ = 0;
    return status == 0;
  }

 private:
  const std::string role_;
  const fs::path file_, log_;
  const std::uint16_t port_;
  pid_t process_ = 0;
};

Result<> check_ports_are_free(const Trial& trial, Caller& caller) {
  const config::NodeConfig& node = trial.node;
  const auto& agent = trial.agent.agent;
  for (const std::uint16_t port :
       {node.admin.port, agent.server_port, node.raft.port, node.proxy.port, node.origin.port, node.origin.peer_port,
        node.tracker.port, node.tracker.balanced_port, node.build_index.port, agent.registry_port, agent.peer_port,
        node.proxy.balanced_port})
    if (port != 0 && caller.accepts({kLoopbackAddress, port}, 1s))
      return fail(Code::kAlreadyExists, "port {} is in use; stop what listens there, or move {}", port,
                  port == node.proxy.balanced_port ? "it with --port" : "all ports with --port-offset");
  return {};
}

void print_addresses(const fs::path& data, const Trial& trial, Printer& out) {
  const std::uint16_t push = trial.node.proxy.balanced_port;
  const std::uint16_t pull = trial.agent.agent.registry_port;
  const std::uint16_t admin = trial.node.admin.port;
  out.print(
      "Kraken is ready, without TLS or authentication. Ctrl-C stops it.\n\n"
      "  Push     localhost:{}\n  Pull     localhost:{}\n  Console  http://localhost:{}/\n  Data     {}\n\n",
      push, pull, admin, data.string());
  for (const std::string& note : trial.notes) out.print("{}\n\n", note);
  const auto& mirrors = trial.node.registry.mirrors;
  const auto mirror = std::ranges::find_if(mirrors, [](const auto& one) { return !one.server.strip_prefix.empty(); });
  if (mirror == mirrors.end()) {
    out.print(
        "Next:\n  docker tag IMAGE localhost:{0}/demo/app:v1\n  docker push localhost:{0}/demo/app:v1\n"
        "  docker pull localhost:{1}/demo/app:v1\n",
        push, pull);
  } else {
    out.print("Next:\n  docker pull localhost:{}/{}{}\n", pull, mirror->server.strip_prefix,
              mirror->host == "docker.io" ? "library/alpine:3" : "REPOSITORY:TAG");
  }
  out.print("  kraken status{}\n", admin == Ports().admin ? "" : fmt::format(" --host localhost:{}", admin));
  flush_output();
}

Result<> serve(const ServeArguments& arguments, Printer& out) {
  block_stop_signals();
  KR_TRY(const fs::path data, data_directory(arguments.data));
  KR_CHECK(file::make_private_folder(data));
  KR_TRY(const Trial trial, write_trial_settings(data, arguments));
  Caller caller;
  caller.use(client::Scheme::kHttp);  // whatever CA or login this user has for another cluster
  KR_CHECK(check_ports_are_free(trial, caller));
  Daemon node(data, "node", trial.node.admin.port);
  Daemon agent(data, "agent", trial.agent.agent.server_port);
  KR_CHECK(node.start());
  KR_TRY(bool runs, node.wait_until_ready(caller));
  if (runs) {
    KR_CHECK(agent.start());
    KR_TRY(runs, agent.wait_until_ready(caller));
  }
  if (runs) print_addresses(data, trial, out);
  while (runs && !stops_within(1s)) {
    KR_CHECK(node.check_running());
    KR_CHECK(agent.check_running());
  }
  const bool has_agent_stopped = agent.stop();
  if (!node.stop() || !has_agent_stopped)
    return fail(Code::kIo, "it did not stop cleanly; see the logs in {}", data.string());
  return {};
}

Outcome run_trial(const ServeArguments& arguments, Printer& out) { return outcome_of(serve(arguments, out), "serve"); }

}  // namespace

Commands serve_commands() {
  return {command<run_trial, ServeArguments>("serve", "Try Kraken: run a node and an agent on this machine",
                                             "Example:\n  kraken serve --mirror docker.io")};
}

}  // namespace kraken::tools
