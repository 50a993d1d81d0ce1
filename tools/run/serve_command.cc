// kraken serve: a node and an agent on this machine, without a configuration file.

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <nlohmann/json.hpp>
#include <thread>

#include "config/registry_name.h"
#include "src/api/registry.h"
#include "src/base/file.h"
#include "src/base/private_folder.h"
#include "src/base/text.h"
#include "tools/caller.h"
#include "tools/command.h"
#include "tools/ports.h"
#include "tools/run/signals.h"

namespace kraken::tools {
namespace {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;
using namespace std::chrono_literals;

constexpr const char* kLoopback = "127.0.0.1";
constexpr Duration kStartMax = 2min;

Result<> check_mirror(const std::string& name) { return config::check_mirror_name(name); }
Result<> check_own_name(const std::string& name) { return config::check_registry_name(name); }

struct ServeArguments {
  std::string data;
  std::vector<std::string> mirrors;
  std::vector<std::string> names;
  bool all_addresses = false;

  void declare(Options& options) {
    options.add("--data", data, arg::kDirectory, "Keep the data in this directory (default: ~/.local/share/kraken)");
    options
        .add("--mirror", mirrors, {.name = "MIRROR", .check = check_mirror},
             "Cache this registry, such as docker.io or http://HOST:PORT (repeatable)")
        .one_at_a_time();
    options
        .add("--name", names, {.name = "NAME", .check = check_own_name},
             "Also answer to this DNS name, as HOST[:PORT] (repeatable)")
        .one_at_a_time();
    options.add(
        "--all-addresses", all_addresses,
        "Listen beyond loopback, as a container must. Sets access.open: anyone who can connect may push and delete");
  }
  std::string listen() const { return all_addresses ? "0.0.0.0" : kLoopback; }
};

Result<fs::path> data_directory(const std::string& given) {
  if (!given.empty()) return fs::absolute(given);
  if (const char* data = std::getenv("XDG_DATA_HOME"); data != nullptr && *data != '\0')
    return fs::path(data) / "kraken";
  if (const char* home = std::getenv("HOME"); home != nullptr && *home != '\0')
    return fs::path(home) / ".local/share/kraken";
  return fail(Code::kInvalidArgument, "HOME is not set; name a directory with --data");
}

/// The first path component of a mirror's repositories: its host, with `-` before a port.
std::string prefix_of(const std::string& mirror) {
  std::string host = mirror.substr(mirror.rfind('/') + 1);
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  std::ranges::replace(host, ':', '-');
  return lower_case(host);
}

json node_settings(const fs::path& data, const ServeArguments& arguments) {
  json node{{"node", {{"host", arguments.listen()}, {"label", "origin0"}}},
            {"hashstate", {{kLoopback, {{"label", "origin0"}, {"weight", 100}}}}},
            {"metadata", {{"path", data / "metadata"}, {"reserve", "128MB"}, {"ballast", "16MB"}}},
            {"blobs", {{"path", data / "blobs"}, {"reserve", "256MB"}}},
            {"tls", {{"server", {{"disabled", true}}}}},
            {"registry", {{"names", {"localhost:5000"}}, {"mirrors", arguments.mirrors}}}};
  for (const std::string& name : arguments.names) node["registry"]["names"].push_back(name);
  if (arguments.all_addresses) node["access"]["open"] = true;
  for (const std::string& mirror : arguments.mirrors) {
    if (mirror == config::kEveryRegistry) continue;
    std::string expression = "^";
    for (const char c : prefix_of(mirror)) expression += c == '.' ? std::string("[.]") : std::string(1, c);
    const json upstream{{"address", mirror}, {"strip_prefix", prefix_of(mirror) + "/"}};
    node["backends"].push_back({{"namespace", expression + "/"}, {"backend", {{"registry_blob", upstream}}}});
  }
  return node;
}

json agent_settings(const fs::path& data, const ServeArguments& arguments) {
  return {{"agent", {{"host", arguments.listen()}}},
          {"cluster", {{"hosts", {kLoopback}}}},
          {"store", {{"path", data / "agent"}, {"reserve", "512MB"}}},
          {"tls", {{"server", {{"disabled", true}}}}}};
}

/// The loader would expand a `${` in a path.
std::string without_variables(std::string text) {
  for (std::size_t at = text.find("${"); at != std::string::npos; at = text.find("${", at + 3)) text.insert(at, "$");
  return text;
}

/// `kraken node` or `kraken agent`. It ends with this process.
class Daemon {
 public:
  Daemon(const fs::path& data, std::string role, std::uint16_t port)
      : role_(std::move(role)), file_(data / (role_ + ".yaml")), log_(data / (role_ + ".log")), port_(port) {}
  ~Daemon() { stop(); }
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  Result<> start(const json& settings) {
    KR_CHECK(file::replace(
        file_, "# Written by `kraken serve` at each start.\n" + without_variables(settings.dump(2)) + "\n"));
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
      const auto ready = caller.get(kLoopback, port_, std::string(api::kProbes.node_readyz.path), 1s);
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

void print_addresses(const fs::path& data, const ServeArguments& arguments, Printer& out) {
  out.print(
      "Kraken is ready, without TLS or authentication. Ctrl-C stops it.\n\n"
      "  Push     localhost:5000\n  Pull     localhost:16000\n  Console  http://localhost:14002/\n  Data     "
      "{}\n\nNext:\n",
      data.string());
  const auto mirror =
      std::ranges::find_if(arguments.mirrors, [](const auto& one) { return one != config::kEveryRegistry; });
  if (mirror == arguments.mirrors.end()) {
    out.print(
        "  docker tag IMAGE localhost:5000/demo/app:v1\n  docker push localhost:5000/demo/app:v1\n  docker pull "
        "localhost:16000/demo/app:v1\n");
  } else {
    const std::string prefix = prefix_of(*mirror);
    out.print("  docker pull localhost:16000/{}/{}\n", prefix,
              prefix == "docker.io" ? "library/alpine:3" : "REPOSITORY:TAG");
  }
  out.print("  kraken status\n");
  flush_output();
}

Result<> serve(const ServeArguments& arguments, Printer& out) {
  block_stop_signals();
  KR_TRY(const fs::path data, data_directory(arguments.data));
  Caller caller;
  caller.use(client::Scheme::kHttp);  // whatever CA or login this user has for another cluster
  for (const std::uint16_t port : {Ports().admin, Ports().agent_api})
    if (caller.accepts({kLoopback, port}, 1s))
      return fail(Code::kAlreadyExists,
                  "port {} is in use, probably by another Kraken on this machine; stop that one first", port);
  KR_CHECK(file::make_private_folder(data));
  Daemon node(data, "node", Ports().admin);
  Daemon agent(data, "agent", Ports().agent_api);
  KR_CHECK(node.start(node_settings(data, arguments)));
  KR_TRY(bool runs, node.wait_until_ready(caller));
  if (runs) {
    KR_CHECK(agent.start(agent_settings(data, arguments)));
    KR_TRY(runs, agent.wait_until_ready(caller));
  }
  if (runs) print_addresses(data, arguments, out);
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
