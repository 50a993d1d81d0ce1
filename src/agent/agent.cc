#include "src/agent/agent.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "config/host.h"
#include "http/client.h"
#include "http/router.h"
#include "http/server.h"
#include "src/agent/access/cluster_terms.h"
#include "src/agent/access/joining.h"
#include "src/agent/access/policy.h"
#include "src/agent/health_watch.h"
#include "src/agent/names/aliases.h"
#include "src/agent/api.h"
#include "src/agent/blobs.h"
#include "src/agent/access/client_guard.h"
#include "src/agent/cluster/cluster.h"
#include "src/agent/condition.h"
#include "src/agent/cluster/known_nodes.h"
#include "src/agent/names/mirrors.h"
#include "src/agent/cluster/neighbours.h"
#include "src/agent/access/peer_access.h"
#include "src/agent/preheater.h"
#include "src/agent/preload.h"
#include "src/agent/names/referrers.h"
#include "src/agent/running_pulls.h"
#include "src/agent/scheduler_config.h"
#include "src/agent/unpack_queue.h"
#include "src/agent/cache/storage.h"
#include "src/agent/access/trust_follower.h"
#include "src/api/table.h"
#include "src/base/build_info.h"
#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/base/rng.h"
#include "src/registry/hub/clients.h"
#include "src/registry/hub/routes.h"
#include "src/net/certificates.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "src/net/own_address.h"
#include "src/net/scope.h"
#include "src/core/zone.h"
#include "src/registry/oci/answers.h"
#include "src/registry/oci/registry.h"

namespace kraken::agent {

using namespace std::chrono_literals;

net::OwnAddressOptions address_options(const config::AgentConfig& config) {
  net::OwnAddressOptions options{.host = config.agent.host, .told = config.agent.peer_host, .cluster = {}, .beyond_loopback = config.tls.server.disabled || config.tls.has_certificate()};
  for (const auto* list : {&config.cluster.hosts, &config.cluster.members, &config.tracker.hosts}) {
    for (const std::string& text : *list) {
      const auto host = net::parse_host_port(text);
      options.cluster.push_back(host ? host->host : text);
    }
  }
  if (!config.cluster.dns.empty()) options.cluster.push_back(config.cluster.dns);
  return options;
}

namespace {

constexpr Duration kPresence = 30s;          // how often the cluster is told that this agent runs: src/node/tracker/agents.h forgets it after three
constexpr Duration kPreloadMax = 30min;

constexpr Duration kReserveCheckInterval = std::chrono::seconds(2);  // the kubelet checks every ten
constexpr const char* kTagsName = "_tags";  // in the cache's folder, beside storage.h's _clean
constexpr const char* kReferrersName = "_referrers";
constexpr const char* kAliasesName = "_sha512";
constexpr const char* kMirrorsName = "_mirrors";
constexpr const char* kPeerAccessName = "_access";
constexpr const char* kTermsName = "_terms";
constexpr const char* kTrustName = "_trust";
constexpr const char* kPolicyName = "_policy";
constexpr const char* kUnverifiedName = "_unverified";

Result<std::unique_ptr<Hosts>> hosts_of(const config::AgentConfig::Hosts& own, const config::Cluster& cluster, std::uint16_t port, const std::shared_ptr<KnownNodes>& known) {
  std::vector<net::HostPort> fixed;
  for (const std::string& text : own.hosts) {
    KR_TRY(auto host, net::parse_host_port(text));
    fixed.push_back(std::move(host));
  }
  if (own.resolve && fixed.size() == 1) return std::make_unique<Hosts>(fixed[0].host, fixed[0].port);
  if (!fixed.empty()) return std::make_unique<Hosts>(std::move(fixed));
  for (const auto* list : {&cluster.hosts, &cluster.members}) {
    for (const std::string& text : *list) {
      auto host = net::parse_host_port(text);
      fixed.push_back({host ? host->host : text, port});
    }
    if (!fixed.empty()) return std::make_unique<Hosts>(std::move(fixed), known);
  }
  if (!cluster.dns.empty()) return std::make_unique<Hosts>(cluster.dns, port);
  return std::make_unique<Hosts>(std::vector<net::HostPort>{});
}

Result<ClusterHosts> cluster_hosts(const config::AgentConfig& config) {
  ClusterHosts hosts;
  hosts.known = std::make_shared<KnownNodes>(config);
  KR_TRY(hosts.trackers, hosts_of(config.tracker, config.cluster, config.node_ports.tracker, hosts.known));
  if (!config.tracker.hosts.empty()) hosts.trackers->use_rendezvous_hashing();
  KR_TRY(hosts.build_indexes, hosts_of(config.build_index, config.cluster, config.node_ports.build_index, hosts.known));
  KR_TRY(hosts.origins, hosts_of({}, config.cluster, config.node_ports.origin, hosts.known));
  if (hosts.trackers->empty() || hosts.build_indexes->empty())
    return fail(Code::kInvalidArgument, "no cluster is configured for the agent; set cluster.hosts to one or more nodes, for example [10.0.0.1, 10.0.0.2]");
  return hosts;
}

/// Two hosts with one id would be one peer to the others, which then refuse the second. So it is made from the address only where no
/// other host tells the same; nothing on the disk goes into it, since disks are cloned.
PeerId peer_id(const config::AgentConfig& config, const net::ToldAddress& told) {
  const bool is_own = !told.text.empty() && !told.is_local && config.agent.peer_port != 0;
  const PeerId id = is_own && config.peer_id_factory != "random" ? peer_id_of_address(told.text, config.agent.peer_port) : random_peer_id();
  return in_zone(id, config.agent.zone);
}

p2p::SchedulerOptions peer_options(const config::AgentConfig& config, net::OwnAddress& own, const p2p::Admission& admission,
                                   p2p::Encryption encryption, net::Loops& loops, HealthWatch& health) {
  p2p::SchedulerOptions options;
  options.tuning = scheduler_tuning(config.scheduler);
  options.dialled_agent = [&health](const PeerInfo& peer, const Result<>& result) { health.dialled(peer.ip, peer.port, result); };
  options.loops = &loops;
  options.fills_in_background = config.agent.background_fill;
  const net::ToldAddress told = own.told();
  options.host = told.text;
  options.listen = &own.listen();
  options.port = config.agent.peer_port;
  options.peer_id = peer_id(config, told);
  options.zone = Zone::named(config.agent.zone);
  options.admission = &admission;
  options.encryption = std::move(encryption);
  return options;
}

http::Answer write_error(const http::Operation& operation, const Error& error) {
  if (operation.route.api == http::Api::kOci) return registry::error_answer(operation, error);
  return {error.code == Code::kDenied ? 403 : 500, {{"Content-Type", "text/plain; charset=utf-8"}}, error.detail};
}

http::ClientLimits within_cluster(std::shared_ptr<const net::Certificates> certificates) {
  http::ClientLimits limits;
  limits.certificates = std::move(certificates);
  return limits;
}

class Running final : public Agent {
 public:
  Running(config::AgentConfig config, std::shared_ptr<net::Certificates> certificates, std::unique_ptr<net::OwnAddress> own, net::Loops& loops, net::FilePool& pool, std::unique_ptr<Storage> storage, ClusterHosts hosts, LocalUsers local_users)
      : config_(std::move(config)),
        local_users_(std::move(local_users)),
        certificates_(std::move(certificates)),
        own_(std::move(own)),
        loops_(loops),
        pool_(pool),
        storage_(std::move(storage)),
        client_(pool, within_cluster(certificates_)),
        known_nodes_(hosts.known),
        cluster_(client_, std::move(hosts), loops.at(0).executor()),
        tag_memory_(std::filesystem::path(config_.cache_dir()) / kTagsName),
        tags_(cluster_, tag_memory_, pool, loops.at(0).executor(), config_.agent.tags == registry::kTagsWithoutQuorum),
        referrers_(cluster_, pool, std::filesystem::path(config_.cache_dir()) / kReferrersName),
        aliases_(cluster_, pool, std::filesystem::path(config_.cache_dir()) / kAliasesName),
        mirrors_(cluster_, pool, std::filesystem::path(config_.cache_dir()) / kMirrorsName),
        peer_access_(std::filesystem::path(config_.cache_dir()) / kPeerAccessName, config_.p2p.grace, !certificates_->identity().empty()),
        trust_follower_(certificates_->trust(), cluster_, pool, std::filesystem::path(config_.cache_dir()) / kTrustName),
        seeding_(cluster_, *storage_, config_.agent.direct_max),
        named_blobs_(cluster_, config_.agent.access == "repository", config_.p2p.grace),
        neighbours_(cluster_, peer_access_, outage_access_, seeding_),
        admission_(certificates_, [this] { return peer_access_.rule(cluster_.heard(), system_clock().monotonic()); }, policy_.blocks()),
        options_(peer_options(config_, *own_, admission_, {certificates_, [this] { return terms_.encryption(config_.p2p.encryption); }}, loops, health_)),
        scheduler_(loops.at(loops.size() - 1), pool, options_, *storage_, &neighbours_),
        blobs_(*storage_, scheduler_, cluster_, neighbours_, tags_, named_blobs_, config_.agent.direct_max, loops.at(0).executor()),
        condition_(cluster_, scheduler_, tags_, *storage_, config_.cache_dir(), config_.store.reserve, config_.scheduler.probe_timeout),
        scope_(loops.at(0).executor()) {}
  ~Running() override { stop(); }

  Result<void> start() override {
    KR_CHECK(net::check_bind(config_.agent.host, config_.tls.server.disabled || config_.tls.has_certificate()));
    condition_.set_certificates(certificates_);
    KR_CHECK(scheduler_.start());
    storage_->attach(scheduler_);
    neighbours_.set_self(self(false));
    Api api{&blobs_, &condition_, &tags_, &scheduler_, config_.scheduler.probe_timeout, {}, &store_, [this] { health_.report_soon(); }};
    api.preload = [this](QualifiedTag tag, std::string runtime, std::string ns) { return preload(std::move(tag), std::move(runtime), std::move(ns)); };

    const auto is_cached = [this](const Digest& digest) { return storage_->cached_bytes(digest).has_value(); };
    const auto limits = http::limits_of(config_.http);
    const auto& guard = guard_ = std::make_shared<ClientGuard>(config_.agent, ClientGuard::Deps{cluster_, *certificates_, peer_access_, terms_, own_names_, local_users_, named_blobs_, aliases_, mirrors_,
                                                                                                limits.trusted_proxies, is_cached, api.report_soon});
    const auto security = http::Security{.certificates = certificates_, .rules = hub::for_hub_clients(guard->rules()), .plain_from = guard->trusted_networks(), .finds_accounts = true};
    http::Router routes;
    add_token_route(routes, *guard);
    registry::add_routes(routes, {.store = &store_, .tags = &blobs_, .referrers = &referrers_, .aliases = &aliases_},
                         registry::Mode::kPullOnly);
    hub::add_routes(routes, {.registry = {.store = &store_}, .imports = &cluster_, .pool = &pool_,
                                      .check_content = std::bind_front(&ClientGuard::check_blob, guard), .is_cached = is_cached,
                                      .unverified = std::make_shared<hub::UnverifiedRanges>(std::filesystem::path(config_.cache_dir()) / kUnverifiedName, pool_)});
    add_registries_route(routes, cluster_);
    add_unpack_route(routes, unpack_queue_);
    add_routes(routes, api);
    http::Router pulls = api::routes_on(routes, http::Port::kAgentRegistryPort);
    pulls.wrap(running_pulls_.counter());
    registry_ = std::make_unique<http::Server>(loops_, pool_, std::move(pulls), limits, write_error, "agent_registry", security);
    registry_->count_into(health_.clients());
    KR_CHECK(registry_->listen(own_->listen(), config_.agent.registry_port));
    api_ = std::make_unique<http::Server>(loops_, pool_, api::routes_on(routes, http::Port::kAgentApiPort), limits, write_error, "agent_api", security);
    api_->count_into(health_.clients());
    KR_CHECK(api_->listen(own_->listen(), config_.agent.server_port));
    scope_.spawn("agent.announce", seeding_.run([this] { return self(true); }));
    scope_.spawn("agent.outage_access", outage_access_.run([this] { return self(false); }));
    scope_.spawn("agent.own_address", own_->watch(own_->told(), [this](net::ToldAddress told) { return move(std::move(told)); }));
    scope_.spawn("agent.clean", clean_loop());
    scope_.spawn("agent.reserve", reserve_loop());
    scope_.spawn("agent.certificates", certificates_->watch(pool_));
    scope_.spawn("agent.trust", trust_follower_.run(peer_access_));
    scope_.spawn("agent.probe_peers", health_.probe_peers());
    preheater_.start(scope_);
    scope_.spawn("agent.presence", presence_loop());
    const Ports bound = ports();
    log::info("agent.started", "host={} told={} registry={} peer={} server={} peer_id={}", config_.agent.host, options_.host.empty() ? "unknown" : options_.host,
              bound.registry, bound.peer, bound.server, options_.peer_id.hex());
    return {};
  }

  void reload(const config::AgentConfig& config) override {
    scope_.spawn("agent.reload", scheduler_.reconfigure(scheduler_tuning(config.scheduler)));
  }

  void read_certificates() override { certificates_->refresh(); }

  void finish_pulls() override {
    if (!running_pulls_.wait(config_.agent.drain)) log::warn("agent.pulls_interrupted", "drain_s={}", config_.agent.drain / 1s);
  }

  void stop() override {
    if (stopped_) return;
    stopped_ = true;
    if (registry_) registry_->stop(config_.http.drain);
    if (api_) api_->stop(config_.http.drain);
    scope_.stop_and_wait(0ms);
    blobs_.stop();
    if (!listed_as_.empty()) (void)net::block_on(loops_.at(0).executor(), cluster_.tell_all(presence(listed_as_, {}, true)));
    scheduler_.stop();
    tags_.stop();
    cluster_.stop();
    tag_memory_.close();
    aliases_.close();
    storage_->close();
    log::info("agent.stopped", "host={}", config_.agent.host);
  }

  Ports ports() const override {
    return {registry_ ? registry_->port() : std::uint16_t{0}, scheduler_.port(), api_ ? api_->port() : std::uint16_t{0}};
  }

 private:
  PeerInfo self(bool is_complete) const { return {options_.peer_id, options_.host, scheduler_.port(), false, is_complete}; }

  /// Neighbours are told another address from now on.
  net::Task<void> move(net::ToldAddress told) {
    options_.host = told.text;
    if (config_.peer_id_factory != "random") options_.peer_id = peer_id(config_, told);
    log::info("agent.moved", "told={} peer_id={}", told.text.empty() ? "unknown" : told.text, options_.peer_id.hex());
    seeding_.refresh_soon();
    neighbours_.set_self(self(false));
    co_return co_await scheduler_.move(options_.host, options_.peer_id);
  }

  net::Task<void> preload(QualifiedTag tag, std::string runtime, std::string ns) {
    if (runtime != "docker" && runtime != "containerd") co_return fail(Code::kInvalidArgument, "unsupported runtime {}: expected docker or containerd", runtime);
    if (unpack_queue_.has_worker() && (runtime == "docker" || ns.empty() || ns == "k8s.io")) {
      auto unpacking = preheater_.preload(tag, runtime == "docker" ? unpack::kDocker : unpack::kCri);
      const auto unpacked = co_await net::with_deadline(kPreloadMax, std::move(unpacking), "preload");
      if (unpacked || unpacked.error().code != Code::kUnsupported) co_return unpacked;
    }
    const std::string here = net::is_loopback(config_.agent.host) ? config_.agent.host : "127.0.0.1";
    std::string registry = config::host_with_port(here, ports().registry);
    if (runtime == "containerd") co_return co_await containerd_pull(std::move(ns), std::move(registry), std::move(tag), kPreloadMax);
    const DockerEndpoint docker{config_.container_runtime.docker.docker_host, config_.container_runtime.docker.docker_version};
    co_return co_await docker_pull(docker, std::move(registry), std::move(tag), kPreloadMax);
  }

  net::Task<void> clean_loop() {
    const Duration every = std::max<Duration>(std::min(config_.store.cache_cleanup.interval, config_.store.download_cleanup.interval), 1s);
    for (;;) {
      KR_CO_CHECK(co_await net::sleep_for(every));
      auto gone = co_await storage_->clean();
      if (!gone) {
        log::warn("agent.clean_failed", "error={}", gone.error().to_string());
        continue;
      }
      for (const Digest& digest : *gone) KR_CO_CHECK(co_await scheduler_.remove(digest));
      if (!gone->empty()) log::info("agent.cleaned", "blobs={}", gone->size());
    }
  }

  /// Other programs fill the disk too: the container runtime does after every pull, when it unpacks.
  net::Task<void> reserve_loop() {
    for (bool was_failing = false;;) {
      cached_bytes_.set(static_cast<double>(storage_->cached_total()));
      KR_CO_CHECK(co_await net::sleep_for(kReserveCheckInterval));
      const auto enforced = co_await storage_->enforce_limits();
      if (!enforced && enforced.error().code == Code::kCancelled) co_return enforced;
      if (!enforced && !was_failing) log::warn("agent.clean_failed", "error={}", enforced.error().to_string());
      was_failing = !enforced;
    }
  }

  std::string name() const { return config_.agent.label.empty() ? config::host_identity().hostname : config_.agent.label; }

  /// For `kraken status`.
  std::string presence(const std::string& address, const std::string& problem, bool leaves, const AgentHealth& health = {}) const {
    nlohmann::ordered_json said{{"name", name()}, {"address", address}};
    said["port"] = config_.agent.server_port;
    if (!problem.empty()) said["problem"] = problem;
    if (leaves) said["leaves"] = true;
    else said["health"] = json_fields::encode(health);
    return said.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace);
  }

  /// So that the cluster counts this agent once. A node that stays silent forgets it by itself.
  net::Task<void> leave_other_nodes(std::string address, std::string node) {
    constexpr int kTriesMax = 30;
    const nlohmann::json said{{"name", name()}, {"address", address}, {"leaves", true}, {"except", node}};
    std::vector<net::HostPort> silent;
    for (int tries = 0; tries < kTriesMax && reports_to_ == node; ++tries) {
      KR_CO_TRY(silent, co_await cluster_.tell_all(said.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace), std::move(silent)));
      if (silent.empty()) break;
      KR_CO_CHECK(co_await net::sleep_for(2s));
    }
    co_return Result<>();
  }

  bool can_encrypt() const { return config_.p2p.encryption != "off" && certificates_->server() != nullptr; }

  /// What the outcome of a heartbeat says about access. Blocks.
  Result<> learn_access(const Result<std::string>& told) {
    if (!told) return terms_.note_failure(told.error().code);
    const auto terms = terms_.learn(*told);
    KR_CHECK(peer_access_.learn(*told));
    return terms;
  }

  net::Task<void> presence_loop() {
    constexpr Backoff kRetry{1s, kPresence};
    std::uint32_t failures = 0;  // while the cluster is not there yet
    bool was_reachable = false;
    std::string address_problem;
    bool is_cluster_ready = false;  // by the last response, which saves two requests
    for (;;) {
      if (const std::string problem = own_->now().problem; std::exchange(address_problem, problem) != problem && !problem.empty())
        log::warn("agent.not_reachable", "what=\"{}\"", problem);
      KR_CO_TRY(Condition::Seen seen, co_await condition_.look(is_cluster_ready));
      if (seen.lacks.empty()) seen.lacks = address_problem;
      if (seen.lacks.empty()) seen.lacks = identity_problem(certificates_->files().certificate, name());
      const std::string address = options_.host.empty() ? config_.agent.host : options_.host;
      if (const std::string before = std::exchange(listed_as_, address); !before.empty() && before != address)
        KR_CO_CHECK(co_await cluster_.tell_all(presence(before, {}, true)));
      AgentHealth health = health_.report();
      health.policy = policy_.version();
      health.version = build_version();
      health.zone = config_.agent.zone;
      health.peer_port = config_.agent.peer_port;
      health.cache_bytes = storage_->cached_total();
      health.can_encrypt = can_encrypt();
      const auto told = co_await cluster_.tell(presence(address, seen.problem(), false, health), std::hash<std::string>{}(address));
      if (!told && told.error().code == Code::kCancelled) co_return std::unexpected(told.error());
      condition_.note_heartbeat(told ? nullptr : &told.error());
      if (told) {
        const auto is_new = co_await pool_.run([this, &told] { return policy_.learn(*told); });
        if (!is_new) log::warn("agent.policy_not_stored", "error=\"{}\"", is_new.error().detail);
        if (is_new.value_or(false)) health_.report_soon();  // to confirm it
      }
      const auto access_learned = co_await pool_.run([this, &told] { return learn_access(told); });
      if (!access_learned) log::warn("agent.peer_access_unknown", "error=\"{}\"", access_learned.error().to_string());
      const bool is_left_out = told && !can_encrypt() && terms_.encryption("auto") == p2p::Encryption::Mode::kRequired;
      if (told && condition_.note_left_out(is_left_out)) {
        if (is_left_out) log::warn("agent.plaintext_refused", "what=\"the cluster's peers require TLS; remove `p2p.encryption: off`, or enroll this agent\"");
        health_.report_soon();
      }
      if (told && known_nodes_) {
        auto learn = [this, &told] { return known_nodes_->learn(*told); };
        if (const auto learned = co_await pool_.run(learn); !learned) log::warn("agent.nodes_not_stored", "error=\"{}\"", learned.error().to_string());
      }
      auto response = nlohmann::json::parse(told.value_or(""), nullptr, false);
      if (!response.is_object()) response = nlohmann::json::object();
      if (response["agents"].is_number_unsigned()) seeding_.set_fleet_size(response["agents"].get<std::size_t>());
      if (response["node"].is_string()) {
        const std::string node = response["node"];
        if (const std::string before = std::exchange(reports_to_, node); !before.empty() && before != node)
          scope_.spawn("agent.moved", leave_other_nodes(address, node));
      }
      if (response["preheat"] == true) preheater_.wake(name(), address);
      const bool is_outdated = is_cluster_ready && response["ready"] != true;  // what was just reported
      is_cluster_ready = response["ready"] == true && seen.not_ready.empty();
      const bool is_reachable = told || told.error().code != Code::kUnavailable;
      if (!std::exchange(was_reachable, is_reachable) && is_reachable) seeding_.refresh_soon();
      const bool well = (told || told.error().code == Code::kNotFound) && seen.not_ready.empty() && !is_outdated;
      failures = well ? 0 : failures + 1;
      KR_CO_CHECK(co_await health_.wait_for_next_report(health, well ? jittered(kPresence) : kRetry.delay(failures)));
    }
  }

  config::AgentConfig config_;
  const LocalUsers local_users_;
  std::shared_ptr<net::Certificates> certificates_;
  std::unique_ptr<net::OwnAddress> own_;
  net::Loops& loops_;
  net::FilePool& pool_;
  std::unique_ptr<Storage> storage_;
  http::Client client_;
  std::shared_ptr<KnownNodes> known_nodes_;
  Cluster cluster_;
  TagMemory tag_memory_;
  TagLookup tags_;
  Referrers referrers_;
  Aliases aliases_;
  Mirrors mirrors_;
  RunningPulls running_pulls_;
  HealthWatch health_;
  PeerAccess peer_access_;
  http::OwnNames own_names_{*certificates_, {config_.agent.host, config_.agent.peer_host, config_.agent.label}};
  ClusterTerms terms_{std::filesystem::path(config_.cache_dir()) / kTermsName, peer_access_, own_names_};
  Policy policy_{std::filesystem::path(config_.cache_dir()) / kPolicyName, cluster_};
  TrustFollower trust_follower_;
  Seeding seeding_;
  NamedBlobs named_blobs_;
  OutageAccess outage_access_{cluster_, named_blobs_};
  Neighbours neighbours_;
  const p2p::Admission admission_;
  p2p::SchedulerOptions options_;  // host and peer_id change on the loop of scope_
  p2p::Scheduler scheduler_;
  Blobs blobs_;
  const content::Store store_{policy_.blocks(), blobs_, blobs_};
  Condition condition_;
  UnpackQueue unpack_queue_{config_.agent.access == "user"};
  Preheater preheater_{cluster_, store_, blobs_, aliases_, scheduler_, unpack_queue_};
  std::string listed_as_;  // the address under which the cluster has this agent; on the loop of scope_, and after it has ended
  std::string reports_to_;  // the label of the node that answered the last report; on the loop of scope_
  std::shared_ptr<ClientGuard> guard_;
  std::unique_ptr<http::Server> registry_;
  std::unique_ptr<http::Server> api_;
  metrics::Gauge& cached_bytes_ = metrics::gauge("kr_agent_cached_bytes", "Bytes of complete blobs in the agent's cache");
  bool stopped_ = false;
  net::Scope scope_;
};

}  // namespace

Result<std::unique_ptr<Agent>> Agent::open(config::AgentConfig config, ClusterHosts hosts, net::Loops& loops, net::FilePool& pool) {
  KR_TRY(auto local_users, LocalUsers::find(config.agent.local_users));
  StorageOptions options{config.download_dir(), config.cache_dir(), config.store.reserve, config.store.cache_cleanup.ttl,
                         config.store.download_cleanup.ttl, config.store.size};
  KR_TRY(auto storage, Storage::open(std::move(options), pool));
  KR_TRY(auto certificates, net::Certificates::open(config.tls, "agent"));
  auto own = std::make_unique<net::OwnAddress>(address_options(config));
  KR_CHECK(net::block_on(loops.at(0).executor(), own->look()));
  return std::make_unique<Running>(std::move(config), std::move(certificates), std::move(own), loops, pool, std::move(storage), std::move(hosts), std::move(local_users));
}

Result<std::unique_ptr<Agent>> Agent::open(config::AgentConfig config, net::Loops& loops, net::FilePool& pool) {
  KR_TRY(auto hosts, cluster_hosts(config));
  return open(std::move(config), std::move(hosts), loops, pool);
}

}  // namespace kraken::agent
