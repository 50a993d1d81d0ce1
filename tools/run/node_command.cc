// kraken node and kraken agent: the two daemons.

#include <sched.h>
#include <sys/resource.h>

#include <cerrno>
#include <cstdio>
#include <fstream>
#include <list>
#include <span>
#include <thread>
#include <utility>

#include "config/load.h"
#include "config/shared_secret.h"
#include "src/agent/agent.h"
#include "src/base/log.h"
#include "src/base/log_file.h"
#include "src/net/dial.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/tls_check.h"
#include "src/node/node.h"
#include "src/node/offline/preflight.h"
#include "tools/command.h"
#include "tools/host_config.h"
#include "tools/run/founding_wait.h"
#include "tools/run/narrator.h"
#include "tools/run/service_manager.h"
#include "tools/run/signals.h"
#include "tools/run/watchers.h"

namespace kraken::tools {
namespace {

/// An option of Uber Kraken's commands.
struct UberOption {
  const char* name;
  const char* value_name;
  const char* key;  // The option overrides this key of the configuration. Without one, it is ignored.
  const char* help;
};
constexpr const char* kPortsAreKeys = "Ignored; set each role's port in the configuration, such as proxy.port";
constexpr const char* kNoLabel = "Ignored; metrics have no such label";
constexpr const char* kNoMutexes = "Ignored; applies only to the Go runtime";
constexpr UberOption kNodeOptions[] = {
    {"--peer-ip", "HOST", "node.host", "Override node.host, like --host"},
    {"--blobserver-hostname", "HOST", "node.host", "Override node.host; takes precedence over --peer-ip"},
    {"--peer-port", "PORT", "origin.peer_port", "Override origin.peer_port"},
    {"--blobserver-port", "PORT", "origin.port", "Override origin.port"},
    {"--port", "PORT", nullptr, kPortsAreKeys},
    {"--zone", "ZONE", "node.zone", "Override node.zone"},
    {"--cluster", "CLUSTER", nullptr, kNoLabel},
    {"--mutex-profile-fraction", "N", nullptr, kNoMutexes}};
constexpr UberOption kAgentOptions[] = {
    {"--peer-ip", "HOST", "agent.peer_host", "Override agent.peer_host"},
    {"--peer-port", "PORT", "agent.peer_port", "Override agent.peer_port"},
    {"--agent-server-port", "PORT", "agent.server_port", "Override agent.server_port"},
    {"--agent-registry-port", "PORT", "agent.registry_port", "Override agent.registry_port"},
    {"--zone", "ZONE", "agent.zone", "Override agent.zone"},
    {"--cluster", "CLUSTER", nullptr, kNoLabel},
    {"--mutex-profile-fraction", "N", nullptr, kNoMutexes}};

struct DaemonArguments {
  std::string file, secrets, zone_file, host;
  std::list<std::pair<UberOption, std::vector<std::string>>> uber;  // Each option has the values that it was given.

  Option declare_files(Options& options) {
    const Option config_file = options.add("-c,--config", file, arg::kFile,
                                           "Read this configuration file; `kraken config print` lists all settings");
    options.add("--secrets", secrets, arg::kFile, "Merge this file of passwords and tokens over the configuration");
    return config_file;
  }
  void declare_uber(Options& options, std::span<const UberOption> all) {
    for (const UberOption& one : all) {
      std::vector<std::string>& values = uber.emplace_back(one, std::vector<std::string>()).second;
      options.add(one.name, values, arg::text(one.value_name), one.help)
          .under("Uber Kraken compatibility")
          .one_at_a_time();
    }
  }
};

struct NodeArguments : DaemonArguments {
  std::string label;
  bool replace = false, watches_config = false;

  void declare(Options& options) {
    declare_files(options).required();
    options.add("--host", host, arg::kHost, "Override node.host, so that one file serves several nodes");
    options.add("--label", label, arg::text("LABEL"), "Override node.label");
    options.add("--watch-config", watches_config,
                "Reload whenever the configuration file changes, as a mounted ConfigMap does");
    options.add("--zone-file", zone_file, arg::kFile,
                "Override node.zone with the first word of this file, if it has one");
    declare_uber(options, kNodeOptions);
    options.add("--replace", replace,
                "Replace this label's permanently lost metadata, starting from an empty directory");
  }
};

struct AgentArguments : DaemonArguments {
  std::string join, token;

  void declare(Options& options) {
    declare_files(options);
    options.add("--host", host, arg::kHost, "Override agent.host");
    options.add("--join", join, arg::kHost, "Enroll through this node (HOST:5000) instead of the configured nodes")
        .environment("KRAKEN_JOIN");
    options
        .add("--token", token, arg::text("TOKEN"),
             "Enroll with this token from `kraken cert token --agents`; needed until the agent has a certificate. "
             "Prefer the variable, which other users never see")
        .environment("KRAKEN_TOKEN");
    options.add("--zone-file", zone_file, arg::kFile,
                "Override agent.zone with the first word of this file, if it has one");
    declare_uber(options, kAgentOptions);
    options.refuse_if([this] { return file.empty() && join.empty(); }, "--config is required");
  }
};

config::LoadOptions load_options(const DaemonArguments& arguments, const std::string& role) {
  config::LoadOptions options;
  options.file = arguments.file;
  if (!arguments.secrets.empty()) options.secrets = arguments.secrets;
  if (std::string zone; std::ifstream(arguments.zone_file) >> zone)
    options.overrides.emplace_back(role + ".zone", zone);
  // A value is empty where a script has not set its variable.
  for (const auto& [option, values] : arguments.uber)
    if (option.key != nullptr && !values.empty() && !values.back().empty())
      options.overrides.emplace_back(option.key, values.back());
  if (!arguments.host.empty()) options.overrides.emplace_back(role + ".host", arguments.host);
  return options;
}

log::Level level_of(const config::Log& log) {
  return log.level == "debug"   ? log::Level::kDebug
         : log.level == "warn"  ? log::Level::kWarn
         : log.level == "error" ? log::Level::kError
                                : log::Level::kInfo;
}

log::Format format_of(const config::Log& log) {
  return log.format == "json" ? log::Format::kJson : log::Format::kConsole;
}

Result<> open_log_file(const config::Log& settings, const char* role) {
  if (!settings.file.empty()) return log::open_file(settings.file);
  const char* const directory = std::getenv("LOGS_DIRECTORY");  // set by systemd
  if (directory == nullptr) return {};
  if (const auto opened = log::open_file(fmt::format("{}/{}.log", directory, role)); !opened)
    log::warn("log.file_unavailable", "error=\"{}\"", opened.error().detail);
  return {};
}

template <class C>
void warn_of(const config::Loaded<C>& loaded, const DaemonArguments& arguments) {
  for (const auto& [option, values] : arguments.uber)
    if (option.key == nullptr && !values.empty()) log::warn("option.ignored", "{}: {}", option.name, option.help);
  for (const std::string& warning : loaded.warnings) log::warn("config.ignored", "{}", warning);
}

std::string in_one_line(std::string text) {
  for (std::size_t at = text.find('\n'); at != std::string::npos; at = text.find('\n', at)) text.replace(at, 1, "; ");
  return text;
}

/// Reads the configuration again. What may change while the process runs does, in `running` too, and `apply` hears of
/// it; a configuration with which the process would not start changes nothing.
template <class C>
void reload(C& running, const std::function<Result<config::Loaded<C>>()>& load,
            const std::function<void(const config::Reloaded&)>& apply) {
  auto loaded = load();
  if (!loaded) {
    log::error("config.not_reloaded", "what=\"keeping the previous configuration\" error=\"{}\"",
               in_one_line(loaded.error().detail));
    return;
  }
  warn_of(*loaded, {});
  const config::Reloaded reloaded = config::take_reloaded(running, loaded->config);
  apply(reloaded);  // Files that the settings name may have changed, even if the settings have not.
  // Whoever asked for it wants an answer, whatever the level.
  log::write(log::Level::kInfo, "config.reloaded",
             fmt::format("changed=\"{}\" at_next_start=\"{}\"", fmt::join(reloaded.changed, ", "),
                         fmt::join(reloaded.at_next_start, ", ")));
}

/// Connections, files and tables need more descriptors than the usual soft limit of 1024.
void raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= limit.rlim_max) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

/// A thread that is woken waits its turn instead of driving out one that runs: what it is woken for has become more by
/// then. A node is many threads that hand each other work, so under load that is a tenth of its time
/// (docs/performance.md); with an idle core it changes nothing. For all threads that come after, the log's too. Whoever
/// started the process with another policy knows why. The errno of a refusal, or 0.
int prefer_batches() {
  if (::sched_getscheduler(0) != SCHED_OTHER) return 0;
  const sched_param none{};
  return ::sched_setscheduler(0, SCHED_BATCH, &none) == 0 ? 0 : errno;
}

Outcome run_node(const NodeArguments& arguments) {
  block_stop_signals();
  block_reload_signal();
  const std::jthread watcher = arguments.watches_config ? reload_on_change(arguments.file) : std::jthread();
  config::LoadOptions options = load_options(arguments, "node");
  if (arguments.replace) options.overrides.emplace_back("raft.replace", "true");
  if (!arguments.label.empty()) options.overrides.emplace_back("node.label", arguments.label);
  auto loaded = config::load_node(options);
  if (!loaded) return bad_configuration(loaded.error());
  auto label = config::own_label(loaded->config, config::host_identity());
  if (!label) return bad_configuration(label.error());
  if (const auto secret = config::shared_secret(); !secret) return bad_configuration(secret.error());
  if (const auto files = offline::check_node_files(loaded->config); !files) return bad_configuration(files.error());
  config::NodeConfig running = loaded->config;
  const int policy_error = prefer_batches();
  log::configure(level_of(running.log), format_of(running.log), "node " + *label);
  if (const auto file = open_log_file(running.log, "node"); !file) return bad_configuration(file.error(), "log.file");
  if (policy_error != 0)
    log::warn("node.scheduler", "errno={} what=\"keeping the default scheduling policy\"", policy_error);
  warn_of(*loaded, arguments);
  raise_descriptor_limit();
  // Before the node replaces its certificate with one for a wrong label.
  if (const auto data = running.tls.is_generated ? offline::check_data(running) : Result<>();
      !data && data.error().code == Code::kDenied)
    return bad_configuration(data.error(), "node " + *label);
  FoundingWait founding;
  if (const auto ended = founding.run(running, *label)) return *ended;
  std::optional<Error> refusal;  // read only while the node does not run
  auto opened = node::Node::open(std::move(loaded->config), [&refusal](const Error& why) {
    refusal = why;
    ask_for_stop();
  });
  if (!opened)
    return failure(opened.error(), "node " + *label)
        .exits_with(refusal ? kExitConfig : exit_code_at_start(opened.error()));
  const std::unique_ptr<node::Node> node = *std::move(opened);
  if (auto started = node->start(); !started) return failure(started.error(), "node " + *label);
  // Its ports listen. Not at the first quorum: the first node of a new cluster would wait for the others, and whoever
  // starts them for it.
  tell_service_manager("READY=1");
  const std::jthread watchdog = feed_watchdog(node->loops());
  founding.release_watchdog();
  {
    const std::jthread narrator = narrate_readiness(*node);
    options.again = true;
    const auto load_again = [&]() -> Result<config::Loaded<config::NodeConfig>> {
      KR_TRY(auto again, config::load_node(options));
      KR_CHECK(config::own_label(again.config, config::host_identity()));
      KR_CHECK(offline::check_node_files(again.config));
      KR_CHECK(node->check_rules(again.config.access));
      if (again.config.hashstate != running.hashstate) KR_CHECK(node->set_hashstate(again.config));
      return again;
    };
    const auto apply = [&](const config::Reloaded& reloaded) {
      log::change(level_of(running.log), format_of(running.log));
      node->reload_policy(running);
      node->reload_agent_settings(running);
      if (reloaded.has_changed("origin.scheduler.") || reloaded.has_changed("access.") || reloaded.has_changed("p2p."))
        node->reload(running);
    };
    const char* signal = wait_for_stop([&] {
      reload<config::NodeConfig>(running, load_again, apply);
      node->read_certificates();
    });
    log::info("node.stopping", "signal={}", signal);
    tell_service_manager("STOPPING=1");
  }
  node->stop();
  log::info("node.stopped", "label={}", *label);
  if (refusal) return bad_configuration(*refusal, "node " + *label);
  return kExitOk;
}

/// An agent that joins needs no file: the node that it asks leads it to the others.
config::LoadOptions agent_options(const AgentArguments& arguments) {
  config::LoadOptions options = load_options(arguments, "agent");
  std::error_code ec;
  // The service always names its file.
  const bool is_absent =
      arguments.file == kAgentFile && !arguments.join.empty() && !std::filesystem::exists(arguments.file, ec) && !ec;
  if (!arguments.file.empty() && !is_absent) return options;
  options.file = "/dev/null";
  const auto node = net::parse_host_port(arguments.join);
  options.overrides.emplace_back("cluster.hosts", node ? node->host : arguments.join);
  return options;
}

Result<config::Loaded<config::AgentConfig>> load_agent(config::LoadOptions& options, bool joins) {
  auto loaded = load_enrolled_agent(options);
  if (!joins || (loaded && loaded->config.tls.has_certificate())) return loaded;
  options.overrides.emplace_back("tls.dir", kJoinedFolder);
  return config::load_agent(options);
}

/// Who has the wrong token gets no further by starting again.
ExitCode exit_code_of_joining(const Error& error) {
  const bool is_in_vain = error.code == Code::kDenied || error.code == Code::kInvalidArgument;
  return is_in_vain ? kExitConfig : exit_code_of(error);
}

Outcome run_agent(const AgentArguments& arguments) {
  block_stop_signals();
  block_reload_signal();
  config::LoadOptions options = agent_options(arguments);
  const auto secret = config::shared_secret();
  if (!secret) return bad_configuration(secret.error());
  const bool joins = !arguments.join.empty() || !arguments.token.empty() || !secret->empty();
  auto loaded = load_agent(options, joins);
  if (!loaded) return bad_configuration(loaded.error());
  config::AgentConfig config = loaded->config;
  log::configure(level_of(config.log), format_of(config.log), "agent " + config.agent.host);
  if (const auto file = open_log_file(config.log, "agent"); !file) return bad_configuration(file.error(), "log.file");
  warn_of(*loaded, arguments);
  raise_descriptor_limit();
  net::Loops loops(config.threads.loop_count());
  net::FilePool pool(config.threads.file_count(), config.threads.files_queue);
  agent::Enrollment enrollment{.node = arguments.join, .token = std::nullopt, .shared_secret = *secret};
  if (agent::can_enroll(config) && !arguments.token.empty()) {
    const auto token = JoinToken::parse(arguments.token);
    if (!token) return failure(token.error(), "KRAKEN_TOKEN or --token").exits_with(kExitUsage);
    enrollment.token = *token;
  }
  if (agent::can_enroll(config) && joins) {
    const StopEndsProcess stop;
    if (const auto joined = agent::enroll(config, enrollment, loops, pool); !joined)
      return failure(joined.error(), "the agent cannot join").exits_with(exit_code_of_joining(joined.error()));
  }
  if (auto files = net::check_tls_files(config.tls, "agent"); !files) {
    if (files.error().code == Code::kNotFound && agent::can_enroll(config))
      files.error().detail += "; to enroll this agent, set KRAKEN_TOKEN to a token from `kraken cert token --agents`";
    return bad_configuration(files.error(), "tls");
  }
  if (const auto files = agent::check_files(config); !files) return bad_configuration(files.error());
  auto opened = agent::Agent::open(config, loops, pool, enrollment);
  if (!opened) return failure(opened.error(), "agent " + config.agent.host);
  const std::unique_ptr<agent::Agent> agent = *std::move(opened);
  if (auto started = agent->start(); !started) return failure(started.error(), "agent " + config.agent.host);
  log::info("agent.listening", "host={} registry={} peer={} server={}", config.agent.host, agent->ports().registry,
            agent->ports().peer, agent->ports().server);
  tell_service_manager("READY=1");
  const std::jthread watchdog = feed_watchdog(loops);
  options.again = true;
  const auto apply = [&](const config::Reloaded& reloaded) {
    log::change(level_of(config.log), format_of(config.log));
    if (reloaded.has_changed("scheduler.")) agent->reload(config);
  };
  const auto load_again = [&options]() -> Result<config::Loaded<config::AgentConfig>> {
    KR_TRY(auto again, load_enrolled_agent(options));
    KR_CHECK(agent::check_files(again.config));
    return again;
  };
  const char* signal = wait_for_stop([&] {
    reload<config::AgentConfig>(config, load_again, apply);
    agent->read_certificates();
  });
  log::info("agent.stopping", "signal={}", signal);
  tell_service_manager("STOPPING=1");
  tell_service_manager(
      fmt::format("EXTEND_TIMEOUT_USEC={}",
                  (config.agent.drain + config.http.drain + std::chrono::minutes(1)) / std::chrono::microseconds(1)));
  agent->finish_pulls();
  agent->stop();
  log::info("agent.stopped", "host={}", config.agent.host);
  return kExitOk;
}

}  // namespace

Commands daemon_commands() {
  return {command<run_node, NodeArguments>(
              "node", "Run a cluster node",
              "Examples:\n  kraken node --config /etc/kraken/node.yaml\n"
              "  kraken node --config config/examples/three-nodes-on-one-host/node.yaml --host 127.0.0.2\n\n"
              "SIGTERM or SIGINT shuts down gracefully; a second signal exits immediately.\n"
              "SIGHUP reloads the configuration. Exits with 3 if the configuration is invalid."),
          command<run_agent, AgentArguments>(
              "agent", "Run an agent, which serves image pulls on this host",
              "Examples:\n  kraken agent --config /etc/kraken/agent.yaml &\n"
              "  docker pull localhost:16000/library/app:v1\n"
              "  KRAKEN_TOKEN=K1... kraken agent --join 10.0.0.1:5000\n\n"
              "SIGTERM or SIGINT shuts down gracefully; a second signal exits immediately.\n"
              "SIGHUP reloads the configuration. Exits with 3 if the configuration is invalid.")};
}

}  // namespace kraken::tools
