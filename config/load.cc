#include "config/load.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdlib>
#include <map>
#include <set>
#include <type_traits>

#include "config/exposure.h"
#include "config/host_list.h"
#include "config/options.h"
#include "config/registry_name.h"
#include "config/scalars.h"
#include "config/stock.h"
#include "config/values.h"
#include "src/base/number.h"
#include "src/core/repository_pattern.h"

namespace kraken::config {
namespace {

constexpr std::size_t kProblemsMax = 20;
constexpr std::uint16_t kStockOriginPort = 15002;

std::optional<std::string> process_environment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  if (value == nullptr) return std::nullopt;
  return std::string(value);
}

/// Walks a file's tree and sets what the table knows.
template <class C>
class Setter {
 public:
  Setter(const std::vector<Option<C>>& options, C& config) : options_(options), config_(config) {}

  void walk(const std::string& prefix, const Tree& tree) {
    for (const auto& [key, value] : tree.map) {
      if (problems_.size() >= kProblemsMax) return;
      if (prefix.empty() && key.starts_with("x-")) continue;  // holds what other keys refer to by anchors
      visit(prefix.empty() ? key : prefix + "." + key, key, prefix, value);
    }
  }
  std::vector<std::string> problems_;
  std::vector<std::string> warnings_;

 private:
  void visit(const std::string& path, const std::string& key, const std::string& prefix, const Tree& value) {
    for (const Option<C>& option : options_) {
      if (option.path != path) continue;
      if (value.kind == Tree::Kind::kNull) return;  // an empty value leaves the default
      if (const auto errors = scalar_errors(path, value); !errors.empty()) {
        problems_.insert(problems_.end(), errors.begin(), errors.end());
      } else if (auto set = option.set(config_, value); !set) {
        problems_.push_back(fmt::format("{}: {} {}", value.where(), path, set.error().detail));
      }
      return;
    }
    const std::string below = path + ".";
    const bool section = std::any_of(options_.begin(), options_.end(), [&](const auto& o) { return o.path.starts_with(below); });
    if (section) {
      if (value.kind == Tree::Kind::kMap) {
        walk(path, value);
      } else if (value.kind != Tree::Kind::kNull) {
        const bool lacks_space = value.scalar.find(':') != std::string::npos;
        problems_.push_back(fmt::format("{}: {} is a section; indent its keys below it{}", value.where(), path, lacks_space ? ", each with a space after the colon" : ""));
      }
      return;
    }
    if (const ForeignKey* known = foreign_key(path); known != nullptr) {
      warnings_.push_back(fmt::format("{}: {} is ignored: {}", value.where(), path, known->reason));
      return;
    }
    problems_.push_back(unknown(path, key, prefix, value));
  }

  std::string unknown(const std::string& path, const std::string& key, const std::string& prefix, const Tree& value) {
    std::string nearest;
    std::size_t best = std::max<std::size_t>(2, key.size() / 3) + 1;
    const std::string start = prefix.empty() ? "" : prefix + ".";
    for (const Option<C>& option : options_) {
      if (!option.path.starts_with(start)) continue;
      const std::string_view rest = std::string_view(option.path).substr(start.size());
      const std::string_view sibling = rest.substr(0, rest.find('.'));
      const std::size_t distance = edit_distance(key, sibling);
      if (distance < best) {
        best = distance;
        nearest = start + std::string(sibling);
      }
    }
    if (nearest.empty()) {  // the right word in the wrong place
      for (const Option<C>& option : options_) {
        const std::string& p = option.path;
        if (p.ends_with("." + key) || p.find("." + key + ".") != std::string::npos) {
          nearest = p.substr(0, p.find("." + key) + 1 + key.size());
          break;
        }
      }
    }
    const std::string hint = nearest.empty() ? "`kraken config print` lists the valid keys. If a previous release accepted it, read its upgrade step in CHANGELOG.md before you remove it"
                                             : fmt::format("did you mean {}?", nearest);
    return fmt::format("{}: unknown key {}; {}", value.where(), path, hint);
  }

  const std::vector<Option<C>>& options_;
  C& config_;
};

void drop_brackets(std::string& host) { host = std::string(without_brackets(host)); }
void drop_brackets(Cluster& cluster) {
  for (std::string& host : cluster.hosts) drop_brackets(host);
  for (std::string& host : cluster.members) drop_brackets(host);
}
void drop_brackets(NodeConfig& config) {
  drop_brackets(config.node.host);
  drop_brackets(config.cluster);
}
void drop_brackets(AgentConfig& config) {
  drop_brackets(config.cluster);
  drop_brackets(config.agent.host);
  drop_brackets(config.agent.peer_host);
}

/// A pipe would keep the process waiting, and has given what it had.
Result<> check_again(const std::filesystem::path& file) {
  std::error_code ec;
  const auto kind = std::filesystem::status(file, ec).type();
  if (kind != std::filesystem::file_type::regular && kind != std::filesystem::file_type::not_found)
    return fail(Code::kInvalidArgument, "{} is not a regular file, so it cannot be reloaded", file.string());
  if (kind == std::filesystem::file_type::regular && std::filesystem::file_size(file, ec) == 0)
    return fail(Code::kInvalidArgument, "{} is empty and may still be being written; reload when it is complete", file.string());
  return {};
}

/// Uber Kraken's keys that have no effect because of other settings.
void add_warnings(const Scheduler& scheduler, std::vector<std::string>& warnings) {
  const auto& [enable, egress, ingress, torrent_egress, torrent_ingress] = scheduler.conn.bandwidth;
  if (enable && egress == 0 && ingress == 0 && torrent_egress == 0 && torrent_ingress == 0)
    warnings.emplace_back("scheduler.conn.bandwidth.enable has no effect without egress_bits_per_sec or ingress_bits_per_sec; Uber Kraken's default limits do not apply");
}
void add_warnings(const AgentConfig& config, std::vector<std::string>& warnings) { add_warnings(config.scheduler, warnings); }
void add_warnings(const NodeConfig& config, std::vector<std::string>& warnings) {
  add_warnings(config.origin.scheduler, warnings);
  bool has_backends = false;
  for (const auto* list : {&config.backends, &config.origin.backends, &config.build_index.backends}) {
    has_backends = has_backends || !list->empty();
    for (const Backend& backend : *list) warnings.insert(warnings.end(), backend.ignored.begin(), backend.ignored.end());
  }
  for (const Mirror& mirror : config.registry.mirrors) warnings.insert(warnings.end(), mirror.entry.ignored.begin(), mirror.entry.ignored.end());
  if (config.build_index.write_through && !has_backends) warnings.emplace_back("write_through has no effect without backends");
  if (!config.hashstate.empty() && !config.cluster.members.empty()) warnings.emplace_back("cluster.static is ignored because hashstate is set");
}

bool is_list_of_values(const Shape& shape) { return shape.item && shape.kind != Kind::kNone; }

template <class C>
Tree tree_of_overrides(const LoadOptions& options, const std::vector<Option<C>>& table) {
  Tree tree;
  for (const auto& [path, text] : options.overrides) {
    Tree value = Tree::text(text);
    value.file = "command line";
    Tree& at = tree.at_path(path);
    const auto option = std::ranges::find(table, path, &Option<C>::path);
    if (option == table.end() || !is_list_of_values(option->shape())) {
      at = std::move(value);
      continue;
    }
    at.kind = Tree::Kind::kList;
    at.file = value.file;
    at.list.push_back(std::move(value));
  }
  return tree;
}

/// Sets what it can. Only errors in the sections that say where the process listens, and with which certificates, are kept.
template <class C>
std::vector<std::string> set_addresses(const Tree& tree, const std::vector<Option<C>>& table, C& config) {
  constexpr std::array<std::string_view, 7> kSections{"admin", "agent", "cluster", "hashstate", "node", "node_ports", "tls"};
  std::vector<std::string> problems;
  for (const auto& section : tree.map) {
    Tree one;
    one.map.push_back(section);
    Setter<C> setter(table, config);
    setter.walk("", one);
    if (std::ranges::find(kSections, section.first) != kSections.end()) problems.insert(problems.end(), setter.problems_.begin(), setter.problems_.end());
  }
  return problems;
}

template <class C>
Result<Loaded<C>> load(const LoadOptions& options, const std::vector<Option<C>>& table) {
  constexpr bool kIsNode = std::is_same_v<C, NodeConfig>;
  const Environment environment = options.environment ? options.environment : Environment(process_environment);
  if (options.again) {
    KR_CHECK(check_again(options.file));
    if (options.secrets) KR_CHECK(check_again(*options.secrets));
  }
  const Reading reading = options.only_addresses ? Reading::kLenient : Reading::kStrict;
  KR_TRY(Tree tree, read_tree(options.file, environment, reading));
  if (options.secrets) {
    KR_TRY(Tree secrets, read_tree(*options.secrets, environment, reading));
    overlay(tree, std::move(secrets));
  }
  Loaded<C> loaded;
  loaded.is_empty = tree.map.empty();
  overlay(tree, tree_of_overrides(options, table));
  take_stock_names(tree, kIsNode ? Role::kNode : Role::kAgent);
  Setter<C> setter(table, loaded.config);
  if (options.only_addresses) {
    setter.problems_ = set_addresses(tree, table, loaded.config);
  } else {
    setter.walk("", tree);
  }
  if (!setter.problems_.empty()) return fail(Code::kInvalidArgument, "{}", fmt::join(setter.problems_, "\n"));
  drop_brackets(loaded.config);
  Result<> valid;
  if constexpr (kIsNode) valid = settle_exposure(loaded.config, tree, environment);
  if (options.only_addresses) return loaded;
  if (valid) valid = check(loaded.config);
  if (!valid) return std::unexpected(std::move(valid).error().within(options.file.string()));
  loaded.warnings = std::move(setter.warnings_);
  add_warnings(loaded.config, loaded.warnings);
  return loaded;
}

template <class C>
Reloaded take(C& running, const C& loaded, const std::vector<Option<C>>& table) {
  Reloaded out;
  for (const Option<C>& option : table) {
    if (option.same(running, loaded)) continue;
    (option.reloads ? out.changed : out.at_next_start).push_back(option.path);
    if (option.reloads) option.copy(running, loaded);
  }
  return out;
}

Result<> check_host(const std::string& key, const std::string& host) {
  const std::string wrong = wrong_host(host);
  if (!wrong.empty()) return fail(Code::kInvalidArgument, "{} {}", key, wrong);
  return {};
}

Result<> check_networks(std::string_view key, const std::vector<std::string>& networks) {
  for (const std::string& network : networks)
    if (!is_address(network.substr(0, network.find('/'))) || !HostList::parse({network}))
      return fail(Code::kInvalidArgument, "{} has the invalid entry \"{}\"; use an IP address or a network such as 10.0.0.0/8", key, network);
  return {};
}

Result<> check_bind(const std::string& key, const std::string& host) {
  if (host.empty()) return fail(Code::kInvalidArgument, "{} is empty; set the address to bind, for example 127.0.0.1", key);
  return check_host(key, host);
}

Result<> check_ports(const std::vector<std::pair<std::string_view, std::uint16_t>>& ports) {
  for (std::size_t i = 0; i < ports.size(); ++i) {
    for (std::size_t j = 0; j < i; ++j) {
      if (ports[i].second != 0 && ports[i].second == ports[j].second) {
        return fail(Code::kInvalidArgument, "{} and {} are both {}; use different ports", ports[j].first,
                    ports[i].first, ports[i].second);
      }
    }
  }
  return {};
}

Result<> check_hashstate(const std::vector<HashstateEntry>& hashstate) {
  std::map<std::string, const HashstateEntry*> by_host;
  for (const HashstateEntry& one : hashstate) {
    KR_CHECK(check_host(fmt::format("the host of {} in the hashstate", one.label), one.host));
    if (const auto [first, is_new] = by_host.emplace(plain_host(one.host), &one); !is_new)
      return fail(Code::kInvalidArgument, "hashstate lists the same host twice, {} as {} and {} as {}; each node needs its own host",
                  first->second->host, first->second->label, one.host, one.label);
  }
  for (std::size_t i = 0; i < hashstate.size(); ++i) {
    for (std::size_t j = 0; j < i; ++j) {
      if (hashstate[i].label == hashstate[j].label) {
        return fail(Code::kInvalidArgument,
                    "hashstate gives the label {} to both {} and {}; labels must be unique, so rename one of them",
                    hashstate[i].label, hashstate[j].host, hashstate[i].host);
      }
    }
  }
  return {};
}

/// A backend for a host takes precedence over its mirror, whose settings would then be ignored.
Result<> check_mirrors_apply(const NodeConfig& config) {
  std::set<std::string> taken;
  for (const auto* entries : {&config.backends, &config.origin.backends, &config.build_index.backends})
    for (const Backend& entry : *entries)
      if (const auto* upstream = std::get_if<RegistryBackend>(&entry.settings))
        for (const std::string& host : upstream->hosts()) taken.insert(host);
  for (const Mirror& mirror : config.registry.mirrors)
    if (!mirror.is_bare() && taken.contains(canonical_host(mirror.host)))
      return fail(Code::kInvalidArgument, "registry.mirrors has settings for {}, which is also a backend; remove that backend", mirror.name());
  return {};
}

/// "host", "host:port", "[::1]:port".
Result<std::pair<std::string, std::uint16_t>> split_host_port(const std::string& text, std::uint16_t default_port) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string::npos || (text.find(':') != colon && !text.starts_with("["))) return std::pair(text, default_port);
  std::string host = text.substr(0, colon);
  if (host.starts_with("[") && host.ends_with("]")) host = host.substr(1, host.size() - 2);
  const std::uint16_t port = parse_number<std::uint16_t>(std::string_view(text).substr(colon + 1)).value_or(0);
  if (host.empty() || port == 0) {
    return fail(Code::kInvalidArgument, "\"{}\" is not host:port", text);
  }
  return std::pair(std::move(host), port);
}

}  // namespace

bool NodeConfig::has_passthrough() const {
  for (const auto* entries : {&backends, &origin.backends, &build_index.backends})
    for (const Backend& entry : *entries)
      if (const auto* upstream = std::get_if<RegistryBackend>(&entry.settings); upstream != nullptr && upstream->passthrough) return true;
  return registry.passthrough || std::ranges::any_of(registry.mirrors, [](const Mirror& mirror) { return mirror.passthrough.value_or(false); });
}

std::string NodeConfig::uploads_path() const {
  if (!blobs.uploads_path.empty()) return blobs.uploads_path;
  const std::filesystem::path folder(blobs.path);
  return ((folder.has_filename() ? folder : folder.parent_path()).parent_path() / "uploads").string();
}

std::string AgentConfig::download_dir() const {
  return store.download_dir.empty() ? (std::filesystem::path(store.path) / "download").string() : store.download_dir;
}

std::string AgentConfig::cache_dir() const {
  return store.cache_dir.empty() ? (std::filesystem::path(store.path) / "cache").string() : store.cache_dir;
}

Result<> check(const NodeConfig& config) {
  KR_CHECK(check_bind("node.host", config.node.host));
  KR_CHECK(check_exposure(config));
  KR_CHECK(check_networks("http.trusted_proxies", config.http.trusted_proxies));
  KR_CHECK(check_hashstate(config.hashstate));
  if (config.hashstate.empty() && config.cluster.members.empty() && (config.cluster.hosts.size() > 1 || !config.cluster.dns.empty()))
    return fail(Code::kInvalidArgument, "cluster.hosts and cluster.dns do not form a cluster, so this node would run alone; list the nodes in hashstate");
  for (const Remote& remote : config.build_index.remotes)
    if (std::ranges::count(config.remotes, remote.name, &Remote::name) > 0)
      return fail(Code::kInvalidArgument, "remotes and build_index.remotes both have {}; keep one", remote.name);
  KR_CHECK(check_backup(config));
  KR_CHECK(check_ports({{"proxy.port", config.proxy.port},
                        {"proxy.balanced_port", config.proxy.balanced_port},
                        {"origin.port", config.origin.port},
                        {"origin.peer_port", config.origin.peer_port},
                        {"tracker.port", config.tracker.port},
                        {"tracker.balanced_port", config.tracker.balanced_port},
                        {"build_index.port", config.build_index.port},
                        {"raft.port", config.raft.port},
                        {"admin.port", config.admin.port}}));
  if (!std::has_single_bit(config.raft.shards)) {
    return fail(Code::kInvalidArgument, "raft.shards is {}; it must be a power of two, for example 128", config.raft.shards);
  }
  if (config.raft.election_max <= config.raft.election_min) {
    return fail(Code::kInvalidArgument, "raft.election_max ({}) must be longer than raft.election_min ({})",
                format_duration(config.raft.election_max), format_duration(config.raft.election_min));
  }
  if (config.raft.election_min < 3 * config.raft.beat) {
    return fail(Code::kInvalidArgument, "raft.election_min ({}) must be at least three times raft.beat ({})",
                format_duration(config.raft.election_min), format_duration(config.raft.beat));
  }
  if (!config.metainfogen.piece_lengths.contains(0)) {
    return fail(Code::kInvalidArgument, "metainfogen.piece_lengths has no entry for 0; add one, for example 0: 4MB");
  }
  if (config.metadata.path.empty() || config.blobs.path.empty()) {
    return fail(Code::kInvalidArgument, "metadata.path and blobs.path must not be empty");
  }
  const auto folder = [](const std::string& path) { return (std::filesystem::path(path) / "").lexically_normal(); };
  if (folder(config.metadata.path) == folder(config.blobs.path) || folder(config.uploads_path()) == folder(config.blobs.path) ||
      folder(config.uploads_path()) == folder(config.metadata.path)) {
    return fail(Code::kInvalidArgument, "metadata.path, blobs.path and blobs.uploads_path must be three different directories");
  }
  for (const std::string& pattern : config.registry.sparse_indexes)
    if (auto parsed = RepositoryPattern::parse(pattern); !parsed)
      return fail(Code::kInvalidArgument, "registry.sparse_indexes: {}; an example is \"mirror/**\"", parsed.error().detail);
  for (const std::string& name : config.registry.names)
    if (auto valid = check_registry_name(name); !valid) return std::unexpected(valid.error().within("registry.names"));
  KR_CHECK(check_mirrors_apply(config));
  if (config.has_passthrough() && !config.access.is_on())
    return fail(Code::kInvalidArgument, "passthrough requires authentication, or anyone could read private images from the nodes; set access.enabled");
  for (const std::string& line : config.install.defaults)
    if (const auto end = line.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_"); end == 0 || end == std::string::npos || line[end] != '=')
      return fail(Code::kInvalidArgument, "install.defaults: \"{}\" is not NAME=value", line);
  KR_CHECK(members(config));
  return {};
}

Result<> check(const AgentConfig& config) {
  KR_CHECK(check_bind("agent.host", config.agent.host));
  KR_CHECK(check_exposure(config));
  KR_CHECK(check_networks("http.trusted_proxies", config.http.trusted_proxies));
  KR_CHECK(check_networks("agent.trusted_networks", config.agent.trusted_networks));
  KR_CHECK(check_host("agent.peer_host", config.agent.peer_host));
  if (is_every_address(config.agent.peer_host)) {
    return fail(Code::kInvalidArgument, "agent.peer_host is {}, which peers cannot connect to; set a specific address or remove the key", config.agent.peer_host);
  }
  KR_CHECK(check_ports({{"agent.registry_port", config.agent.registry_port},
                        {"agent.peer_port", config.agent.peer_port},
                        {"agent.server_port", config.agent.server_port}}));
  const bool cluster = !config.cluster.hosts.empty() || !config.cluster.dns.empty() || !config.cluster.members.empty();
  if (!cluster && (config.tracker.hosts.empty() || config.build_index.hosts.empty())) {
    return fail(Code::kInvalidArgument,
                "no cluster is configured; set cluster.hosts to one or more nodes, for example [10.0.0.1, 10.0.0.2]");
  }
  if (config.download_dir() == config.cache_dir()) {
    return fail(Code::kInvalidArgument, "store.download_dir and store.cache_dir must be two different directories");
  }
  return {};
}

Result<Loaded<NodeConfig>> load_node(const LoadOptions& options) { return load<NodeConfig>(options, node_options()); }

Result<Loaded<AgentConfig>> load_agent(const LoadOptions& options) { return load<AgentConfig>(options, agent_options()); }

bool Reloaded::has_changed(std::string_view section) const {
  return std::ranges::any_of(changed, [&](const std::string& path) { return path.starts_with(section); });
}

Reloaded take_reloaded(NodeConfig& running, const NodeConfig& loaded) { return take(running, loaded, node_options()); }

Reloaded take_reloaded(AgentConfig& running, const AgentConfig& loaded) { return take(running, loaded, agent_options()); }

Result<std::vector<Member>> members(const NodeConfig& config) {
  std::vector<Member> out;
  if (!config.hashstate.empty()) {
    for (const HashstateEntry& node : config.hashstate) out.push_back({node.label, node.host, node.weight});
  } else if (!config.cluster.members.empty()) {
    for (const std::string& text : config.cluster.members) {
      auto parts = split_host_port(text, kStockOriginPort);
      if (!parts) return std::unexpected(std::move(parts).error().within("cluster.static"));
      const std::string label = text.find(':') == std::string::npos ? fmt::format("{}:{}", text, parts->second) : text;
      out.push_back({label, parts->first, 100});
    }
  } else {
    const std::string label = config.node.label.empty() ? fmt::format("{}:{}", config.node.host, config.origin.port) : config.node.label;
    out.push_back({label, config.node.host, 100});
  }
  std::sort(out.begin(), out.end(), [](const Member& a, const Member& b) { return a.label < b.label; });
  const auto twice = std::adjacent_find(out.begin(), out.end(), [](const Member& a, const Member& b) { return a.label == b.label; });
  if (twice != out.end()) return fail(Code::kInvalidArgument, "cluster.static has {} twice; remove one", twice->label);
  return out;
}

Result<std::string> own_label(const NodeConfig& config, const HostIdentity& identity) {
  KR_TRY(const std::vector<Member> all, members(config));
  std::vector<std::string> labels;
  for (const Member& member : all) labels.push_back(member.label);
  if (!config.node.label.empty()) {
    if (std::find(labels.begin(), labels.end(), config.node.label) != labels.end()) return config.node.label;
    return fail(Code::kInvalidArgument, "node.label is {}, which is not in the hashstate; use one of {}", config.node.label,
                fmt::join(labels, ", "));
  }
  const std::array<std::vector<std::string>, 3> stages{std::vector{config.node.host}, std::vector{identity.hostname}, identity.addresses};
  for (const std::vector<std::string>& names : stages) {
    for (const Likeness least : {Likeness::kSame, Likeness::kShort}) {
      std::vector<std::string> found;
      for (const Member& member : all) {
        if (std::ranges::any_of(names, [&](const std::string& name) { return likeness(name, member.host) >= least; })) found.push_back(member.label);
      }
      if (found.size() == 1) return found.front();
      if (found.size() > 1) {
        return fail(Code::kInvalidArgument, "this machine matches several hashstate entries ({}); set node.label to choose one", fmt::join(found, ", "));
      }
    }
  }
  return fail(Code::kInvalidArgument,
              "this machine is not in the hashstate (node.host {}, hostname {}); add it, or set node.label to one of {}",
              config.node.host, identity.hostname, fmt::join(labels, ", "));
}

}  // namespace kraken::config
