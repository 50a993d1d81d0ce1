// kraken node and kraken agent: the two daemons.

#include <sched.h>
#include <sys/resource.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdio>
#include <fstream>
#include <span>
#include <thread>
#include <utility>

#include "config/load.h"
#include "config/shared_secret.h"
#include "src/agent/access/joining.h"
#include "src/agent/agent.h"
#include "src/base/log.h"
#include "src/base/log_file.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "src/node/node.h"
#include "tools/command.h"
#include "tools/host_config.h"
#include "tools/run/founding_wait.h"
#include "tools/run/narrator.h"
#include "tools/run/service_manager.h"
#include "tools/run/signals.h"
#include "tools/run/watchers.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string file;
  std::string secrets;
  std::string zone_file;
  std::string host;
  std::string label;
  std::string join;
  std::string token;
  bool replace = false;
  bool watches_config = false;
  std::vector<std::pair<std::string, std::string>> stock;  // key and value, by stock's options
  std::vector<std::string> ignored;                        // of these, with the reason
};

/// An option of stock Kraken's commands.
struct StockOption {
  const char* name;
  const char* key;  // what it sets here; null: nothing
  const char* meaning;
};
constexpr const char* kPortsAreKeys = "Ignored; set each role's port in the configuration, such as proxy.port";
constexpr const char* kNoLabel = "Ignored; metrics have no such label";
constexpr const char* kNoMutexes = "Ignored; applies only to the Go runtime";
constexpr StockOption kNodeOptions[] = {
    {"--peer-ip", "node.host", "Override node.host, like --host"},
    {"--blobserver-hostname", "node.host", "Override node.host; takes precedence over --peer-ip"},
    {"--peer-port", "origin.peer_port", "Override origin.peer_port"},
    {"--blobserver-port", "origin.port", "Override origin.port"},
    {"--port", nullptr, kPortsAreKeys},
    {"--zone", "node.zone", "Override node.zone"},
    {"--cluster", nullptr, kNoLabel},
    {"--mutex-profile-fraction", nullptr, kNoMutexes}};
constexpr StockOption kAgentOptions[] = {
    {"--peer-ip", "agent.peer_host", "Override agent.peer_host"},
    {"--peer-port", "agent.peer_port", "Override agent.peer_port"},
    {"--agent-server-port", "agent.server_port", "Override agent.server_port"},
    {"--agent-registry-port", "agent.registry_port", "Override agent.registry_port"},
    {"--zone", "agent.zone", "Override agent.zone"},
    {"--cluster", nullptr, kNoLabel},
    {"--mutex-profile-fraction", nullptr, kNoMutexes}};

void add_stock_options(CLI::App& command, std::span<const StockOption> options, const std::shared_ptr<Words>& words) {
  for (const StockOption& option : options) {
    const auto take = [words, option](const std::vector<std::string>& values) {
      if (option.key == nullptr) {
        words->ignored.push_back(fmt::format("{}: {}", option.name, option.meaning));
      } else if (!values.back().empty()) {  // as where a variable of a script is not set
        words->stock.emplace_back(option.key, values.back());
      }
    };
    command.add_option_function<std::vector<std::string>>(option.name, take, option.meaning)
        ->group("Uber Kraken compatibility")
        ->allow_extra_args(false);
  }
}

config::LoadOptions load_options(const Words& words, const std::string& role) {
  config::LoadOptions options;
  options.file = words.file;
  if (!words.secrets.empty()) options.secrets = words.secrets;
  if (std::string zone; std::ifstream(words.zone_file) >> zone) options.overrides.emplace_back(role + ".zone", zone);
  options.overrides.insert(options.overrides.end(), words.stock.begin(), words.stock.end());
  if (!words.host.empty()) options.overrides.emplace_back(role + ".host", words.host);
  if (words.replace) options.overrides.emplace_back("raft.replace", "true");
  if (!words.label.empty()) options.overrides.emplace_back("node.label", words.label);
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
void warn_of(const config::Loaded<C>& loaded, const Words& words) {
  for (const std::string& option : words.ignored) log::warn("option.ignored", "{}", option);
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
  if (!reloaded.changed.empty()) apply(reloaded);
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

int run_node(const Words& words) {
  block_stop_signals();
  block_reload_signal();
  const std::jthread watcher = words.watches_config ? reload_on_change(words.file) : std::jthread();
  config::LoadOptions options = load_options(words, "node");
  auto loaded = config::load_node(options);
  if (!loaded) return report(loaded.error()), kExitConfig;
  auto label = config::own_label(loaded->config, config::host_identity());
  if (!label) return report(label.error()), kExitConfig;
  if (const auto secret = config::shared_secret(); !secret) return report(secret.error()), kExitConfig;
  if (const auto files = check_node_files(loaded->config); !files) return report(files.error()), kExitConfig;
  config::NodeConfig running = loaded->config;
  const int refused = prefer_batches();
  log::configure(level_of(running.log), format_of(running.log), "node " + *label);
  if (const auto file = open_log_file(running.log, "node"); !file) return report(file.error(), "log.file"), kExitConfig;
  if (refused != 0) log::warn("node.scheduler", "errno={} what=\"keeping the default scheduling policy\"", refused);
  warn_of(*loaded, words);
  raise_descriptor_limit();
  // Before the node replaces its certificate with one for a wrong label.
  if (const auto data = running.tls.is_generated ? node::check_data(running) : Result<>();
      !data && data.error().code == Code::kDenied)
    return report(data.error(), "node " + *label), kExitConfig;
  FoundingWait founding;
  if (const auto code = founding.run(running, *label)) return *code;
  std::optional<Error> refusal;  // read only while the node does not run
  auto opened = node::Node::open(std::move(loaded->config), [&refusal](const Error& why) {
    refusal = why;
    ask_for_stop();
  });
  if (!opened)
    return report(opened.error(), "node " + *label), refusal ? kExitConfig : exit_code_at_start(opened.error());
  const std::unique_ptr<node::Node> node = *std::move(opened);
  if (auto started = node->start(); !started) return report(started.error(), "node " + *label);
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
      KR_CHECK(check_node_files(again.config));
      KR_CHECK(node->check_rules(again.config.access));
      if (again.config.hashstate != running.hashstate) KR_CHECK(node->set_hashstate(again.config));
      return again;
    };
    const auto apply = [&](const config::Reloaded& reloaded) {
      log::change(level_of(running.log), format_of(running.log));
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
  if (refusal) return report(*refusal, "node " + *label), kExitConfig;
  return kExitOk;
}

/// An agent that joins needs no file: the node that it asks leads it to the others.
config::LoadOptions agent_options(const Words& words) {
  config::LoadOptions options = load_options(words, "agent");
  std::error_code ec;
  // The service always names its file.
  const bool is_absent =
      words.file == kAgentFile && !words.join.empty() && !std::filesystem::exists(words.file, ec) && !ec;
  if (!words.file.empty() && !is_absent) return options;
  options.file = "/dev/null";
  const auto node = net::parse_host_port(words.join);
  options.overrides.emplace_back("cluster.hosts", node ? node->host : words.join);
  return options;
}

Result<config::Loaded<config::AgentConfig>> load_agent(config::LoadOptions& options, bool joins) {
  auto loaded = load_enrolled_agent(options);
  if (!joins || (loaded && loaded->config.tls.has_certificate())) return loaded;
  options.overrides.emplace_back("tls.dir", kJoinedFolder);
  return config::load_agent(options);
}

/// Null: its certificate is none of the cluster's making.
Result<std::unique_ptr<agent::Joining>> joining_of(const config::AgentConfig& config, const Words& words,
                                                   std::string shared_secret, net::FilePool& pool) {
  if (config.tls.dir.empty() || !config.tls.server.cert.path.empty()) return nullptr;
  const auto nodes = [config, named = words.join] { return agent::nodes_to_join(config, named); };
  agent::Joining::Options options{.nodes = nodes,
                                  .folder = config.tls.dir,
                                  .label = config.agent.label,
                                  .token = std::nullopt,
                                  .shared_secret = std::move(shared_secret)};
  if (options.label.empty()) options.label = config::host_identity().hostname;
  options.addresses = {config.agent.host, config.agent.peer_host};
  if (!config::is_address(config.agent.host) || config::is_every_address(config.agent.host))
    std::ranges::copy(config::host_identity().addresses, std::back_inserter(options.addresses));
  if (!words.token.empty()) {
    KR_TRY(options.token, JoinToken::parse(words.token));
  }
  return std::make_unique<agent::Joining>(std::move(options), pool);
}

/// Who has the wrong token gets no further by starting again.
int exit_code_of_joining(const Error& error) {
  const bool is_in_vain = error.code == Code::kDenied || error.code == Code::kInvalidArgument;
  return is_in_vain ? int{kExitConfig} : exit_code_of(error);
}

int run_agent(const Words& words) {
  block_stop_signals();
  block_reload_signal();
  config::LoadOptions options = agent_options(words);
  const auto secret = config::shared_secret();
  if (!secret) return report(secret.error()), kExitConfig;
  const bool joins = !words.join.empty() || !words.token.empty() || !secret->empty();
  auto loaded = load_agent(options, joins);
  if (!loaded) return report(loaded.error()), kExitConfig;
  config::AgentConfig config = loaded->config;
  log::configure(level_of(config.log), format_of(config.log), "agent " + config.agent.host);
  if (const auto file = open_log_file(config.log, "agent"); !file) return report(file.error(), "log.file"), kExitConfig;
  warn_of(*loaded, words);
  raise_descriptor_limit();
  net::Loops loops(config.threads.loop_count());
  net::FilePool pool(config.threads.file_count(), config.threads.files_queue);
  auto joining = joining_of(config, words, *secret, pool);
  if (!joining) return report(joining.error(), "KRAKEN_TOKEN or --token"), kExitUsage;
  if (*joining != nullptr && joins) {
    const StopEndsProcess stop;
    if (const auto joined = net::block_on(loops.at(0).executor(), (*joining)->join()); !joined)
      return report(joined.error(), "the agent cannot join"), exit_code_of_joining(joined.error());
  }
  if (const auto files = check_tls_files(config.tls, "agent"); !files) return report(files.error(), "tls"), kExitConfig;
  if (const auto files = check_agent_files(config); !files) return report(files.error()), kExitConfig;
  auto opened = agent::Agent::open(config, loops, pool);
  if (!opened) return report(opened.error(), "agent " + config.agent.host);
  const std::unique_ptr<agent::Agent> agent = *std::move(opened);
  if (auto started = agent->start(); !started) return report(started.error(), "agent " + config.agent.host);
  log::info("agent.listening", "host={} registry={} peer={} server={}", config.agent.host, agent->ports().registry,
            agent->ports().peer, agent->ports().server);
  tell_service_manager("READY=1");
  const std::jthread watchdog = feed_watchdog(loops);
  net::Scope keeping(loops.at(0).executor());
  if (*joining != nullptr)
    keeping.spawn("agent.certificate", (*joining)->keep([&agent] { agent->read_certificates(); }));
  options.again = true;
  const auto apply = [&](const config::Reloaded& reloaded) {
    log::change(level_of(config.log), format_of(config.log));
    if (reloaded.has_changed("scheduler.")) agent->reload(config);
  };
  const auto load_again = [&options]() -> Result<config::Loaded<config::AgentConfig>> {
    KR_TRY(auto again, load_enrolled_agent(options));
    KR_CHECK(check_agent_files(again.config));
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
  keeping.stop_and_wait();
  agent->stop();
  log::info("agent.stopped", "host={}", config.agent.host);
  return kExitOk;
}

CLI::App* add_daemon(CLI::App& app, Invocation& invocation, const char* name, const char* help,
                     const std::shared_ptr<Words>& words, int (*run)(const Words&)) {
  CLI::App* command = add_command(app, name, help, kSetupGroup);
  command
      ->add_option("-c,--config", words->file, "Read this configuration file; `kraken config print` lists all settings")
      ->required();
  command->add_option("--secrets", words->secrets, "Merge this file of passwords and tokens over the configuration");
  command->callback([&invocation, words, run] { invocation.run = [words, run] { return run(*words); }; });
  return command;
}

}  // namespace

void add_node(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_daemon(app, invocation, "node", "Run a cluster node", words, run_node);
  command->add_option("--host", words->host, "Override node.host, so that one file serves several nodes");
  command->add_option("--label", words->label, "Override node.label");
  command->add_flag("--watch-config", words->watches_config,
                    "Reload whenever the configuration file changes, as a mounted ConfigMap does");
  command->add_option("--zone-file", words->zone_file,
                      "Override node.zone with the first word of this file, if it has one");
  add_stock_options(*command, kNodeOptions, words);
  command->add_flag("--replace", words->replace,
                    "Replace this label's permanently lost metadata, starting from an empty directory");
  command->footer(
      "Examples:\n"
      "  kraken node --config /etc/kraken/node.yaml\n"
      "  kraken node --config config/examples/three-nodes-on-one-host/node.yaml --host 127.0.0.2\n\n"
      "SIGTERM or SIGINT shuts down gracefully; a second signal exits immediately.\n"
      "SIGHUP reloads the configuration. Exits with 3 if the configuration is invalid.");
}

void add_agent(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command =
      add_daemon(app, invocation, "agent", "Run an agent, which serves image pulls on this host", words, run_agent);
  command->add_option("--host", words->host, "Override agent.host");
  command->add_option("--join", words->join, "Enroll through this node (HOST:5000) instead of the configured nodes")
      ->envname("KRAKEN_JOIN");
  command
      ->add_option(
          "--token", words->token,
          "Enroll with this token from `kraken cert token --agents`; needed until the agent has a certificate. "
          "Prefer the variable, which other users never see")
      ->envname("KRAKEN_TOKEN");
  command->add_option("--zone-file", words->zone_file,
                      "Override agent.zone with the first word of this file, if it has one");
  add_stock_options(*command, kAgentOptions, words);
  command->get_option("--config")->required(false);
  command->callback([&invocation, words] {
    if (words->file.empty() && words->join.empty()) throw CLI::RequiredError("--config");
    invocation.run = [words] { return run_agent(*words); };
  });
  command->footer(
      "Examples:\n"
      "  kraken agent --config /etc/kraken/agent.yaml &\n"
      "  docker pull localhost:16000/library/app:v1\n"
      "  KRAKEN_TOKEN=K1... kraken agent --join 10.0.0.1:5000\n\n"
      "SIGTERM or SIGINT shuts down gracefully; a second signal exits immediately.\n"
      "SIGHUP reloads the configuration. Exits with 3 if the configuration is invalid.");
}

}  // namespace kraken::tools
