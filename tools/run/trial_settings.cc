#include "tools/run/trial_settings.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "config/address.h"
#include "config/load.h"
#include "config/options.h"
#include "config/registry_name.h"
#include "config/values.h"
#include "src/base/file.h"
#include "src/base/text.h"
#include "tools/access/docker_credentials.h"

namespace kraken::tools {
namespace {

namespace fs = std::filesystem;
using config::Tree;

constexpr const char* kNodeDefaults = R"(
node: {label: origin0}
hashstate: {127.0.0.1: {label: origin0, weight: 100}}
metadata: {reserve: 128MB, ballast: 16MB}
blobs: {reserve: 256MB}
tls: {server: {disabled: true}}
)";
constexpr const char* kAgentDefaults = R"(
cluster: {hosts: [127.0.0.1]}
store: {reserve: 512MB}
tls: {server: {disabled: true}}
)";

std::optional<std::string> own_variable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

void set_text(Tree& tree, std::string_view path, std::string value) {
  tree.at_path(path) = Tree::text(std::move(value));
}

/// A single value stands for a list of one.
std::vector<Tree>& list_at(Tree& tree, std::string_view path) {
  Tree& at = tree.at_path(path);
  if (at.kind == Tree::Kind::kScalar || at.kind == Tree::Kind::kMap) {
    Tree only = std::exchange(at, Tree());
    at.list.push_back(std::move(only));
  }
  at.kind = Tree::Kind::kList;
  return at.list;
}

/// A key without a value means its default, but would be written as an empty text.
void drop_nulls(Tree& tree) {
  std::erase_if(tree.map, [](const auto& entry) { return entry.second.kind == Tree::Kind::kNull; });
  for (auto& entry : tree.map) drop_nulls(entry.second);
  for (Tree& item : tree.list) drop_nulls(item);
}

template <class C>
void move_ports(Tree& tree, const std::vector<config::Option<C>>& options, int offset) {
  const C defaults;
  for (const config::Option<C>& option : options) {
    if (option.shape().kind != config::Kind::kPort) continue;
    const auto port = static_cast<int>(config::parse_integer(option.get(defaults).scalar).value_or(0));
    if (port != 0) set_text(tree, option.path, std::to_string(port + offset));
  }
}

/// Gives the mirror the CAs and the login that Docker or Podman have. Returns a sentence if there is a login.
std::string add_saved_login(Tree& mirror, const TrialWishes& wishes) {
  const auto has = [&mirror](const char* key) { return mirror.find(key) != nullptr; };
  const std::string url = mirror.find(has("url") ? "url" : "host")->scalar;
  const std::string host = config::canonical_host(url);
  const std::uint16_t port = url.starts_with("http://") ? 80 : client::kHttpsPort;
  const auto target = client::parse_target(host == "docker.io" ? "index.docker.io" : host, port);
  if (!target) return {};
  if (const auto cas = with_docker_certificates({}, *target).cas; !cas.empty() && !has("ca"))
    mirror.at_path("ca") = Tree::texts(cas);
  if (has("username") || has("identity_token") || has("credential_helper")) return {};
  const auto saved = docker_login(*target, "");
  if (!saved) return fmt::format("{} is mirrored without a login: {}", host, saved.error().detail);
  if (!*saved) return {};
  const SavedCredential& login = **saved;
  const auto unused = [&host](std::string_view why) {
    return fmt::format("Your login for {} is not used, because {}. Set one with --config.", host, why);
  };
  if (wishes.all_addresses) return unused("other hosts could pull your private images");
  if (config::is_plaintext(url, true)) return unused("it would be sent without TLS");
  if (!login.identity_token.empty()) {
    set_text(mirror, "identity_token", login.identity_token);
  } else if (!login.password.empty()) {
    set_text(mirror, "username", login.user);
    set_text(mirror, "password", login.password);
  } else {
    return unused("it is only a bearer token");
  }
  return fmt::format("Your saved login for {} is used, so every user of this machine can pull what it can.", host);
}

/// Returns the entry for that host, which --config may have begun.
Tree& entry_for(std::vector<Tree>& mirrors, const std::string& host) {
  for (Tree& mirror : mirrors)
    if (const Tree* const own = mirror.find("host");
        own != nullptr && config::canonical_host(own->scalar) == config::canonical_host(host))
      return mirror;
  set_text(mirrors.emplace_back(), "host", host);
  return mirrors.back();
}

/// Docker pulls through a mirror only by a name such as localhost:16000/HOST/NAME, in which no port can have a colon.
std::string prefix_of(const std::string& host) {
  std::string prefix = config::Mirror::of(host).name();
  std::erase_if(prefix, [](char c) { return c == '[' || c == ']'; });
  std::ranges::replace(prefix, ':', '-');
  return lower_case(prefix) + "/";
}

void add_mirrors(std::vector<Tree>& mirrors, const TrialWishes& wishes, std::vector<std::string>& notes) {
  for (const std::string& host : wishes.mirrors) {
    if (host == config::kEveryRegistry) {
      mirrors.push_back(Tree::text(host));
      continue;
    }
    Tree& mirror = entry_for(mirrors, host);
    if (mirror.find("strip_prefix") == nullptr) set_text(mirror, "strip_prefix", prefix_of(host));
    if (std::string note = add_saved_login(mirror, wishes); !note.empty()) notes.push_back(std::move(note));
  }
}

Result<Tree> trial_node_settings(const fs::path& data, const TrialWishes& wishes, std::vector<std::string>& notes) {
  KR_TRY(Tree node, config::parse_tree(kNodeDefaults, "serve", own_variable));
  set_text(node, "node.host", wishes.all_addresses ? "0.0.0.0" : "127.0.0.1");
  set_text(node, "metadata.path", (data / "metadata").string());
  set_text(node, "blobs.path", (data / "blobs").string());
  if (wishes.all_addresses) set_text(node, "access.open", "true");
  move_ports(node, config::node_options(), wishes.port_offset);
  if (!wishes.file.empty()) {
    KR_TRY(Tree own, config::read_tree(wishes.file, own_variable));
    drop_nulls(own);
    config::overlay(node, std::move(own));
  }
  if (wishes.port != 0) set_text(node, "proxy.balanced_port", std::to_string(wishes.port));
  const std::string own_name = "localhost:" + node.at_path("proxy.balanced_port").scalar;
  std::vector<Tree>& names = list_at(node, "registry.names");
  names.push_back(Tree::text(own_name));
  for (const std::string& name : wishes.names) names.push_back(Tree::text(name));
  add_mirrors(list_at(node, "registry.mirrors"), wishes, notes);
  return node;
}

Result<Tree> trial_agent_settings(const fs::path& data, const TrialWishes& wishes, const config::NodeConfig& node) {
  KR_TRY(Tree agent, config::parse_tree(kAgentDefaults, "serve", own_variable));
  set_text(agent, "agent.host", wishes.all_addresses ? "0.0.0.0" : "127.0.0.1");
  set_text(agent, "store.path", (data / "agent").string());
  move_ports(agent, config::agent_options(), wishes.port_offset);
  set_text(agent, "node_ports.proxy", std::to_string(node.proxy.port));
  set_text(agent, "node_ports.origin", std::to_string(node.origin.port));
  set_text(agent, "node_ports.tracker", std::to_string(node.tracker.port));
  set_text(agent, "node_ports.build_index", std::to_string(node.build_index.port));
  return agent;
}

/// Returns how to load them.
Result<config::LoadOptions> write_role_files(const fs::path& data, const std::string& role, const Tree& settings) {
  constexpr std::string_view kGenerated = "# Written by `kraken serve` at each start.";
  const std::string generated = role + ".generated.yaml";
  const std::string text = fmt::format("{} Edit {}.yaml instead.\n{}", kGenerated, role, config::to_yaml(settings));
  KR_CHECK(file::replace(data / generated, text, 0600));
  config::LoadOptions options;
  options.file = data / (role + ".yaml");
  const auto own = file::read_all(options.file, 16 << 20);
  if (own ? !own->starts_with(kGenerated) : own.error().code != Code::kNotFound) return options;
  // A file that was generated whole would hide the options. It is kept, because it may have been edited.
  if (own) KR_CHECK(file::replace(data / (role + ".yaml.old"), *own, 0600));
  KR_CHECK(file::replace(
      options.file, "# Settings that you add here override those of `kraken serve`.\nextends: " + generated + "\n"));
  return options;
}

}  // namespace

Result<Trial> write_trial_settings(const fs::path& data, const TrialWishes& wishes) {
  std::vector<std::string> notes;
  KR_TRY(const Tree node_tree, trial_node_settings(data, wishes, notes));
  KR_TRY(const config::LoadOptions node_file, write_role_files(data, "node", node_tree));
  KR_TRY(auto node, config::load_node(node_file));
  for (const std::string& host : wishes.mirrors)
    if (std::ranges::none_of(node.config.registry.mirrors, [&host](const config::Mirror& mirror) {
          return config::canonical_host(mirror.host) == config::canonical_host(host);
        }))
      return fail(Code::kInvalidArgument, "{} overrides --mirror {}; move its settings to a file for --config",
                  node_file.file.string(), host);
  KR_TRY(const Tree agent_tree, trial_agent_settings(data, wishes, node.config));
  KR_TRY(const config::LoadOptions agent_file, write_role_files(data, "agent", agent_tree));
  KR_TRY(auto agent, config::load_agent(agent_file));
  return Trial{std::move(node.config), std::move(agent.config), std::move(notes)};
}

}  // namespace kraken::tools
