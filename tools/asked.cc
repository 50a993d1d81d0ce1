#include "tools/asked.h"

#include <algorithm>
#include <cstdlib>

#include "tools/credentials.h"
#include "tools/host_config.h"
#include "tools/ports.h"

namespace kraken::tools {
namespace {

constexpr const char* kVariable = "KRAKEN_HOST";
constexpr const char* kLoopback = "127.0.0.1";
constexpr Duration kPatience = std::chrono::seconds(2);
constexpr std::size_t kPlacesMax = 8;  // each may cost kPatience

std::optional<std::string> process_environment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

/// A file of this host's, if it is there and good.
template <class C>
std::optional<C> read(const Surroundings& here, const char* name,
                      Result<config::Loaded<C>> (*load)(const config::LoadOptions&), std::vector<std::string>& notes) {
  config::LoadOptions options;
  options.file = here.folder / name;
  options.only_addresses = true;
  // The process may have its KRAKEN_HOST from its unit; it listens on loopback as well.
  options.environment = [&here](const std::string& variable) {
    auto value = here.environment(variable);
    if (!value && here.service_environment) value = here.service_environment(variable);
    return value || variable != kVariable ? value : std::optional<std::string>(kLoopback);
  };
  std::error_code ec;
  if (!std::filesystem::exists(options.file, ec)) return std::nullopt;
  auto loaded = load(options);
  if (loaded) return std::move(loaded->config);
  notes.push_back(fmt::format("cannot read an address from {}: {}", options.file.string(), loaded.error().detail));
  return std::nullopt;
}

class Places {
 public:
  Places(ServerKind asked, Ports ports, const Surroundings& here)
      : asked_(asked), ports_(ports), logins_(here.logins) {}

  void add_node(std::string_view host) {
    if (asked_ == ServerKind::kOwnAgent) return;
    const auto login = std::ranges::find_if(
        logins_, [&](const Target& one) { return config::likeness(one.host, host) == config::Likeness::kSame; });
    const std::uint16_t saved = login == logins_.end() || login->port == ports_.admin ? std::uint16_t{0} : login->port;
    const bool is_balancer = ports_.is_load_balancer(saved);
    if (saved != 0 &&
        (asked_ == ServerKind::kPush || asked_ == ServerKind::kPull || (asked_ == ServerKind::kCatalog && is_balancer)))
      return add(host, saved);
    add(host, asked_ == ServerKind::kPush || asked_ == ServerKind::kPull ? ports_.proxy : ports_.admin);
    if (asked_ == ServerKind::kCatalog) add(host, saved != 0 ? saved : ports_.balanced);
  }
  void add_agent(std::string_view host) {
    if (asked_ == ServerKind::kPull) add(host, ports_.agent);
    if (asked_ == ServerKind::kOwnAgent) add(host, ports_.agent_api);
  }
  /// An agent may run there, or a node.
  Result<> add_named(std::string_view text) {
    KR_TRY(const Target target, parse_target(text, 0));
    scheme_ = target.scheme;
    if (target.port != 0) {
      add(target.host, target.port);
    } else {
      add_agent(target.host);
      add_node(target.host);
    }
    return {};
  }
  std::vector<Target> take() {
    if (places_.size() > kPlacesMax) places_.resize(kPlacesMax);
    return std::move(places_);
  }

 private:
  void add(std::string_view host, std::uint16_t port) {
    Target target{config::is_every_address(host) ? kLoopback : std::string(config::without_brackets(host)), port,
                  scheme_};
    const auto same = [&](const Target& other) {
      return other.port == port && config::likeness(other.host, target.host) == config::Likeness::kSame;
    };
    if (std::ranges::none_of(places_, same)) places_.push_back(std::move(target));
  }
  const ServerKind asked_;
  const Ports ports_;
  const std::vector<Target>& logins_;
  client::Scheme scheme_ = client::Scheme::kAny;
  std::vector<Target> places_;
};

void add_nodes_of(const config::NodeConfig& node, ServerKind asked, const config::HostIdentity& identity,
                  Places& places) {
  places.add_node(node.node.host);
  const auto members = config::members(node);
  const auto own = config::own_label(node, identity);
  if (!members) return;
  // This host's node comes before the others, also under the address that they know it by.
  for (const config::Member& member : *members) {
    if (own && member.label == *own) places.add_node(member.host);
  }
  if (asked == ServerKind::kOwnNode) return;
  for (const config::Member& member : *members) places.add_node(member.host);
}

void add_nodes_of(const config::AgentConfig& agent, Places& places) {
  for (const auto* hosts : {&agent.cluster.hosts, &agent.cluster.members, &agent.tracker.hosts}) {
    for (const std::string& text : *hosts) {
      if (const auto target = parse_target(text, 0)) places.add_node(target->host);  // its port is another role's
    }
  }
  if (!agent.cluster.dns.empty()) places.add_node(agent.cluster.dns);
}

}  // namespace

Result<std::vector<Target>> places_to_ask(const std::string& host, ServerKind asked, const Surroundings& here,
                                          std::vector<std::string>& notes) {
  if (!host.empty()) {
    Places named(asked, {}, here);
    KR_CHECK(named.add_named(host));
    return named.take();
  }
  const auto node = read(here, "node.yaml", config::load_node, notes);
  const auto agent = read(here, "agent.yaml", load_enrolled_agent, notes);
  const std::string variable = here.environment(kVariable).value_or("");
  if (!variable.empty() && !config::is_every_address(variable)) {
    const bool is_agents = !node && agent && config::likeness(variable, agent->agent.host) == config::Likeness::kSame &&
                           config::is_this_host(variable, here.identity);
    if (!is_agents) {
      Places named(asked, {}, here);
      if (auto good = named.add_named(variable); !good)
        return std::unexpected(std::move(good).error().within(kVariable));
      return named.take();
    }
  }
  Ports ports;
  if (agent) ports.proxy = agent->node_ports.proxy;
  if (node) ports = {.admin = node->admin.port, .proxy = node->proxy.port, .agent = ports.agent};
  if (agent) ports.agent = agent->agent.registry_port;
  if (agent) ports.agent_api = agent->agent.server_port;
  Places places(asked, ports, here);
  places.add_agent(agent ? agent->agent.host : kLoopback);
  if (node) {
    add_nodes_of(*node, asked, here.identity, places);
  } else if (agent) {
    add_nodes_of(*agent, places);
  } else {
    places.add_node(here.logins.empty() ? kLoopback : here.logins.front().host);
  }
  return places.take();
}

Result<Target> find_asked(Caller& caller, const std::string& host, ServerKind asked) {
  Surroundings here{.folder = "/etc/kraken",
                    .environment = process_environment,
                    .identity = config::host_identity(),
                    .service_environment = service_variable};
  for (const Login& login : saved_logins()) here.logins.push_back({login.host, login.port});
  std::vector<std::string> notes;
  KR_TRY(const std::vector<Target> places, places_to_ask(host, asked, here, notes));
  caller.use(places.front().scheme);
  if (places.size() == 1 && notes.empty()) return places.front();
  std::string tried;
  for (const Target& place : places) {
    const auto answers = caller.reaches(place, kPatience);
    if (answers) return place;
    tried += fmt::format("{}{}", tried.empty() ? "" : "; ", answers.error().detail);
  }
  for (const std::string& note : notes)
    tried += "; " + note;  // matters only now: a user may not read what the service may
  return fail(Code::kUnavailable, "cannot connect ({}); specify a running node or agent with --host", tried);
}

}  // namespace kraken::tools
