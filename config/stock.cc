#include "config/stock.h"

#include <algorithm>
#include <array>
#include <span>

#include "config/values.h"

namespace kraken::config {
namespace {

struct Name {
  std::string_view stock;
  std::string_view here;
};

constexpr Name kBothNames[] = {{"zap.level", "log.level"}, {"zap.encoding", "log.format"}};
constexpr Name kNodeNames[] = {{"scheduler", "origin.scheduler"},
                               {"trackerserver", "tracker.trackerserver"},
                               {"peerhandoutpolicy", "tracker.peerhandoutpolicy"},
                               {"peerstore", "tracker.peerstore"},
                               {"server", "proxy.server"},
                               {"tag_store.write_through", "build_index.write_through"},
                               {"castore.cache_cleanup.disabled", "blobs.eviction.disabled"},
                               {"castore.cache_cleanup.interval", "blobs.eviction.interval"},
                               {"castore.cache_cleanup.tti", "blobs.eviction.idle"},
                               {"castore.cache_cleanup.aggressive_threshold", "blobs.eviction.above"},
                               {"castore.cache_cleanup.aggressive_lower_threshold", "blobs.eviction.down_to"}};
constexpr Name kAgentNames[] = {{"docker_daemon", "container_runtime.docker"}};

/// How the paths end of the keys in which stock counts nanoseconds or bytes without a unit.
constexpr std::string_view kNanosecondKeys[] = {"scheduler.seeder_tti",
                                                "scheduler.leecher_tti",
                                                "scheduler.probe_timeout",
                                                "connstate.blacklist_duration",
                                                "conn.handshake_timeout",
                                                "trackerserver.announce_interval",
                                                "peerstore.local.ttl",
                                                "_cleanup.ttl",
                                                "_cleanup.tti",
                                                "_cleanup.interval",
                                                "registry_blob.timeout",
                                                "registry_tag.timeout",
                                                "http.download_timeout"};
constexpr std::string_view kByteKeys[] = {"prefetch_min_blob_size", "prefetch_max_blob_size", ".upload_part_size"};

/// Only a round number is surely meant in stock's unit; "30" is left for the parser to refuse.
void add_stock_unit(std::string& text, std::string_view unit) {
  constexpr std::uint64_t kTenMilliseconds = 10'000'000;
  const std::uint64_t number = parse_integer(text).value_or(0);
  const bool is_round = unit == "ns" ? number % kTenMilliseconds == 0 : number % 1024 == 0 || number % 1000 == 0;
  if (number != 0 && is_round) text += unit;
}

void add_stock_units(Tree& tree, const std::string& path) {
  const auto ends_path = [&](std::string_view ending) { return path.ends_with(ending); };
  if (std::ranges::any_of(kNanosecondKeys, ends_path)) add_stock_unit(tree.scalar, "ns");
  if (std::ranges::any_of(kByteKeys, ends_path)) add_stock_unit(tree.scalar, "B");
  for (Tree& item : tree.list) add_stock_units(item, path);
  for (auto& [key, value] : tree.map) {
    if (ends_path("metainfogen.piece_lengths")) {
      add_stock_unit(key, "B");
      add_stock_unit(value.scalar, "B");
    }
    add_stock_units(value, path + "." + key);
  }
}

/// Takes the value at a dotted path out of the tree, with the sections that it leaves empty.
Tree take_out(Tree& tree, std::string_view path) {
  const std::size_t dot = path.find('.');
  const auto it = std::ranges::find(tree.map, path.substr(0, dot),
                                    [](const auto& entry) -> std::string_view { return entry.first; });
  if (it == tree.map.end()) return {};
  Tree taken = dot == std::string_view::npos ? std::move(it->second) : take_out(it->second, path.substr(dot + 1));
  if (dot == std::string_view::npos || (taken.kind != Tree::Kind::kNull && it->second.map.empty())) tree.map.erase(it);
  return taken;
}

void rename(Tree& tree, std::span<const Name> names) {
  for (const Name& name : names) {
    Tree value = take_out(tree, name.stock);
    if (value.kind == Tree::Kind::kNull) continue;
    Tree& here = tree.at_path(name.here);
    overlay(value, std::move(here));
    here = std::move(value);
  }
}

/// `hosts: {static: [..]}` and `hosts: {dns: name}` are lists here.
void flatten_hosts(Tree& tree, std::string_view section) {
  const Tree* at = tree.find(std::string(section));
  at = at == nullptr ? nullptr : at->find("hosts");
  if (at == nullptr || at->kind != Tree::Kind::kMap) return;
  const Tree* list = at->find("static");
  const bool is_dns = list == nullptr && at->find("dns") != nullptr;
  if (is_dns) list = at->find("dns");
  if (list != nullptr) tree.at_path(std::string(section) + ".hosts") = Tree(*list);
  if (is_dns && section == "tracker") tree.at_path("tracker.resolve") = Tree::text("true");
}

/// Puts the secrets of an entry's `username` beside its settings. `backend` is what an entry has under that name; a
/// shadow has two of them.
void add_secrets(Tree* backend, const std::string& type, const Tree& users) {
  if (backend == nullptr) return;
  if (Tree* const shadow = backend->find_mutable("shadow"); shadow != nullptr)
    for (const std::string_view side : {"active_backend", "shadow_backend"})
      add_secrets(shadow->find_mutable(side), type, users);
  Tree* const settings = backend->find_mutable(type);
  const Tree* const username = settings == nullptr ? nullptr : settings->find("username");
  const Tree* const user = username == nullptr ? nullptr : users.find(username->scalar);
  const Tree* const secrets = user == nullptr ? nullptr : user->find(type);
  if (secrets == nullptr) return;
  Tree with_secrets = *secrets;
  overlay(with_secrets, std::move(*settings));
  *settings = std::move(with_secrets);
}

/// `auth: {s3: {<username>: {s3: {..}}}}`, which stock keeps in a file of its own, goes to the backends of that type
/// and username.
void take_auth(Tree& tree, const std::string& type) {
  const Tree users = take_out(tree, "auth." + type);
  for (const std::string_view path : {"backends", "origin.backends", "build_index.backends"}) {
    const std::size_t dot = path.find('.');
    Tree* at = tree.find_mutable(path.substr(0, dot));
    if (at != nullptr && dot != std::string_view::npos) at = at->find_mutable(path.substr(dot + 1));
    if (at == nullptr) continue;
    for (Tree& entry : at->list) add_secrets(entry.find_mutable("backend"), type, users);
  }
}

}  // namespace

const std::vector<ForeignKey>& foreign_keys() {
  static constexpr std::string_view kLog = "logging is set by log.level and log.format";
  static constexpr std::string_view kMetrics = "every process serves /metrics";
  static constexpr std::string_view kBuiltIn = "it is built in";
  static constexpr std::string_view kReplicated = "this state is stored in the replicated log";
  static constexpr std::string_view kHashstate = "nodes find each other through hashstate";
  static constexpr std::string_view kHealth = "node health is derived from Raft heartbeats";
  static constexpr std::string_view kSwarm = "peer selection and timeouts are automatic";
  static constexpr std::string_view kMemory = "transfer memory is bounded per process";
  static constexpr std::string_view kOnlyGives = "nodes only upload to peers";
  static constexpr std::string_view kNodesBackends = "only nodes use backends";
  static const std::vector<ForeignKey> table{
      {"zap", kLog},
      {"logging", kLog},
      {"verbose", kLog},
      {"scheduler.torrentlog", kLog},
      {"scheduler.log", kLog},
      {"network_event", "events are in the log and in /metrics"},
      {"metrics", kMetrics},
      {"scheduler.emit_stats_interval", kMetrics},
      {"nginx", kBuiltIn},
      {"registry", kBuiltIn},
      {"registry.docker", kBuiltIn},
      {"registry_backup", kBuiltIn},
      {"registryoverride", kBuiltIn},
      {"blobserver", "the port is origin.port"},
      {"tagserver", "the port is build_index.port"},
      {"agentserver", "the port is agent.server_port"},
      {"trackerserver.listener", "the port is tracker.port"},
      {"server.listener", "the port is proxy.port"},
      {"trackerserver.get_metainfo_limit", "it has no effect in Uber Kraken either"},
      {"allowed_cidrs", "the registry binds agent.host and loopback"},
      {"localdb", kReplicated},
      {"tag_store", kReplicated},
      {"originstore", kReplicated},
      {"tag_types", "a manifest's references are always followed"},
      {"store", "blobs are kept in blobs.path, tags in the replicated log"},
      {"castore", "blobs are kept in blobs.path"},
      {"diskstore", "blobs are kept in blobs.path, an agent's in store.path"},
      {"store.capacity", "use store.size"},
      {"store.read_part_size", kMemory},
      {"store.write_part_size", kMemory},
      // Of download_cleanup and cache_cleanup.
      {"cleanup.disabled", "unused blobs are always evicted after ttl"},
      {"cleanup.tti", "use ttl, which counts from the last use"},
      {"cleanup.aggressive_threshold", "use store.reserve and store.size to limit disk usage"},
      {"cleanup.aggressive_ttl", "use store.reserve and store.size to limit disk usage"},
      {"cleanup.aggressive_ttL", "use store.reserve and store.size to limit disk usage"},
      {"cleanup.aggressive_lower_threshold", "use store.reserve and store.size to limit disk usage"},
      {"origin", kHashstate},
      {"cluster", kHashstate},
      {"build_index", kHashstate},
      {"hosts", kHashstate},
      {"cluster.ttl", "names are resolved on every connection"},
      {"healthcheck", kHealth},
      {"cluster.healthcheck", kHealth},
      {"hashring", "use the top-level hashring"},
      {"hashring.refresh_interval", kHealth},
      {"hashring.membership_wait_timeout", kHealth},
      {"hashring.membership_wait_interval", kHealth},
      {"peer_id_factory", "a node's peer ID is always derived from its address"},
      {"scheduler.preemption_interval", kSwarm},
      {"scheduler.disable_preemption", kSwarm},
      {"scheduler.conn_tti", kSwarm},
      {"scheduler.conn_ttl", kSwarm},
      {"scheduler.dispatch", kSwarm},
      {"scheduler.connstate.max_mutual_conn", kSwarm},
      {"scheduler.conn.sender_buffer_size", kMemory},
      {"scheduler.conn.receiver_buffer_size", kMemory},
      {"scheduler.conn.bandwidth.token_size", "only the rate is configurable"},
      {"scheduler.leecher_tti", kOnlyGives},
      {"scheduler.probe_timeout", kOnlyGives},
      {"scheduler.connstate.disable_blacklist", kOnlyGives},
      {"scheduler.connstate.blacklist_duration", kOnlyGives},
      {"container_runtime.containerd", "containerd's own tools locate its socket"},
      {"container_runtime.docker.docker_scheme", "the scheme is part of docker_host"},
      {"container_runtime.docker.docker_client_timeout", "the pull timeout is fixed at 30 minutes"},
      {"backends", kNodesBackends},
      {"backend_manager", kLog},
      {"auth", "only s3, gcs and sql backends read credentials from it"},
      {"writeback", kReplicated},
      {"blobrefresh", "blobs of any size are fetched from backends"},
      {"remotes", "only nodes replicate to other clusters"},
      {"tag_replication", kReplicated},
      {"peerstore.redis", "nodes track peers without Redis"},
      {"tls.ca", "use tls.cas"},
  };
  return table;
}

bool has_stock_unit(std::string_view path) {
  const auto ends_path = [&](std::string_view ending) { return path.ends_with(ending); };
  return std::ranges::any_of(kNanosecondKeys, ends_path) || std::ranges::any_of(kByteKeys, ends_path);
}

const ForeignKey* foreign_key(std::string_view path) {
  static constexpr std::array<std::string_view, 4> kRoles{"origin.", "tracker.", "build_index.", "proxy."};
  const auto ends_so = [&](const ForeignKey& key) {
    if (!path.ends_with(key.path)) return false;
    const std::string_view before = path.substr(0, path.size() - key.path.size());
    if (key.path.starts_with("cleanup.")) return before.ends_with('_');
    // Anywhere else it is one of our own keys, indented by mistake.
    const bool is_own = key.path == "backends" || key.path == "remotes";
    return before.empty() || (!is_own && std::ranges::contains(kRoles, before));
  };
  const auto it = std::ranges::find_if(foreign_keys(), ends_so);
  return it == foreign_keys().end() ? nullptr : &*it;
}

void take_stock_names(Tree& tree, Role role) {
  const Tree* zap = tree.find("zap");
  if (const Tree* level = zap == nullptr ? nullptr : zap->find("level"); level != nullptr) {
    constexpr std::array<std::string_view, 3> kWorse{"dpanic", "panic", "fatal"};
    if (std::ranges::contains(kWorse, level->scalar)) tree.at_path("zap.level").scalar = "error";
  }
  add_stock_units(tree, "");
  rename(tree, kBothNames);
  if (role == Role::kNode) {
    rename(tree, kNodeNames);
    for (const char* const type : {"s3", "gcs", "sql"}) take_auth(tree, type);
  } else {
    rename(tree, kAgentNames);
    for (const std::string_view section : {"tracker", "build_index"}) flatten_hosts(tree, section);
  }
  flatten_hosts(tree, "cluster");
}

}  // namespace kraken::config
