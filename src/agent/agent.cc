#include "src/agent/agent.h"

#include <algorithm>

#include "config/host.h"
#include "http/client.h"
#include "http/router.h"
#include "http/server.h"
#include "src/agent/access/client_guard.h"
#include "src/agent/access/cluster_terms.h"
#include "src/agent/access/joining.h"
#include "src/agent/access/peer_access.h"
#include "src/agent/access/policy.h"
#include "src/agent/access/trust_follower.h"
#include "src/agent/api.h"
#include "src/agent/blobs.h"
#include "src/agent/cache/storage.h"
#include "src/agent/cluster/cluster.h"
#include "src/agent/cluster/known_nodes.h"
#include "src/agent/cluster/neighbours.h"
#include "src/agent/condition.h"
#include "src/agent/health_watch.h"
#include "src/agent/heartbeat.h"
#include "src/agent/names/aliases.h"
#include "src/agent/names/mirrors.h"
#include "src/agent/names/referrers.h"
#include "src/agent/preheater.h"
#include "src/agent/preload.h"
#include "src/agent/running_pulls.h"
#include "src/agent/scheduler_config.h"
#include "src/agent/unpack_queue.h"
#include "src/api/table.h"
#include "src/base/build_info.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/base/ttl_cache.h"
#include "src/core/zone.h"
#include "src/net/certificates.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "src/net/own_address.h"
#include "src/net/tls_check.h"
#include "src/net/workers.h"
#include "src/registry/hub/clients.h"
#include "src/registry/hub/routes.h"
#include "src/registry/oci/answers.h"
#include "src/registry/oci/registry.h"

namespace kraken::agent {

using namespace std::chrono_literals;

Result<> check_files(const config::AgentConfig& config) {
  KR_CHECK(LocalUsers::find(config.agent.local_users));
  std::error_code ec;
  if (config.tls.server.cert.path.empty() && !std::filesystem::exists(config.tls.dir + "/agent.crt", ec)) return {};
  const auto files = net::check_tls_files(config.tls, "agent");
  if (!files) return std::unexpected(files.error().within("tls"));
  return {};
}

net::OwnAddressOptions address_options(const config::AgentConfig& config) {
  net::OwnAddressOptions options{.host = config.agent.host,
                                 .told = config.agent.peer_host,
                                 .cluster = {},
                                 .beyond_loopback = config.tls.server.disabled || config.tls.has_certificate()};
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

constexpr Duration kPreloadMax = 30min;

constexpr Duration kReserveCheckInterval = std::chrono::seconds(2);  // the kubelet checks every ten
constexpr const char* kTagsName = "_tags";                           // in the cache's folder, beside storage.h's _clean
constexpr const char* kReferrersName = "_referrers";
constexpr const char* kAliasesName = "_sha512";
constexpr const char* kMirrorsName = "_mirrors";
constexpr const char* kPeerAccessName = "_access";
constexpr const char* kTermsName = "_terms";
constexpr const char* kTrustName = "_trust";
constexpr const char* kPolicyName = "_policy";
constexpr const char* kUnverifiedName = "_unverified";

Result<std::unique_ptr<Hosts>> hosts_of(const config::AgentConfig::Hosts& own, const config::Cluster& cluster,
                                        std::uint16_t port, const std::shared_ptr<KnownNodes>& known) {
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
    return fail(Code::kInvalidArgument,
                "no cluster is configured for the agent; set cluster.hosts to one or more nodes, for example "
                "[10.0.0.1, 10.0.0.2]");
  return hosts;
}

std::string label_of(const config::AgentConfig& config) {
  return config.agent.label.empty() ? config::host_identity().hostname : config.agent.label;
}

Joining::Options joining_options(const config::AgentConfig& config, const Enrollment& enrollment) {
  Joining::Options options{.nodes = [config, named = enrollment.node] { return nodes_to_join(config, named); },
                           .folder = config.tls.dir,
                           .label = label_of(config),
                           .token = enrollment.token,
                           .shared_secret = enrollment.shared_secret,
                           .addresses = {config.agent.host, config.agent.peer_host}};
  if (!config::is_address(config.agent.host) || config::is_every_address(config.agent.host))
    std::ranges::copy(config::host_identity().addresses, std::back_inserter(options.addresses));
  return options;
}

/// Peers refuse a second host with the same ID. The ID is therefore made from the address only if no other host tells
/// the same one. Nothing on the disk goes into it, because disks are cloned.
PeerId peer_id(const config::AgentConfig& config, const net::ToldAddress& told) {
  const bool is_own = !told.text.empty() && !told.is_local && config.agent.peer_port != 0;
  const PeerId id = is_own && config.peer_id_factory != "random" ? peer_id_of_address(told.text, config.agent.peer_port)
                                                                 : random_peer_id();
  return in_zone(id, config.agent.zone);
}

p2p::SchedulerOptions peer_options(const config::AgentConfig& config, net::OwnAddress& own,
                                   const p2p::Admission& admission, p2p::Encryption encryption, net::Loops& loops,
                                   HealthWatch& health) {
  p2p::SchedulerOptions options;
  options.tuning = scheduler_tuning(config.scheduler);
  options.dialled_agent = [&health](const PeerInfo& peer, const Result<>& result) {
    health.dialled(peer.ip, peer.port, result);
  };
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
  Running(config::AgentConfig config, std::shared_ptr<net::Certificates> certificates,
          std::unique_ptr<net::OwnAddress> own, net::Loops& loops, net::FilePool& pool,
          std::unique_ptr<Storage> storage, ClusterHosts hosts, LocalUsers local_users, const Enrollment& enrollment)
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
        tag_memory_(cache_file(kTagsName)),
        tags_(cluster_, tag_memory_, pool, loops.at(0).executor(), config_.agent.tags == registry::kTagsWithoutQuorum),
        referrers_(cluster_, pool, cache_file(kReferrersName)),
        aliases_(cluster_, pool, cache_file(kAliasesName)),
        mirrors_(cluster_, pool, cache_file(kMirrorsName)),
        peer_access_(cache_file(kPeerAccessName), config_.p2p.grace, !certificates_->identity().empty()),
        trust_follower_(certificates_->trust(), cluster_, pool, cache_file(kTrustName)),
        seeding_(cluster_, *storage_, config_.agent.direct_max),
        named_blobs_(cluster_, config_.agent.access == "repository", config_.p2p.grace),
        neighbours_(cluster_, peer_access_, outage_access_, seeding_),
        admission_(
            certificates_, [this] { return peer_access_.rule(cluster_.heard(), system_clock().monotonic()); },
            policy_.blocks()),
        options_(peer_options(config_, *own_, admission_,
                              {certificates_, [this] { return terms_.encryption(config_.p2p.encryption); }}, loops,
                              health_)),
        scheduler_(loops.at(loops.size() - 1), pool, options_, *storage_, &neighbours_),
        blobs_(*storage_, scheduler_, cluster_, neighbours_, tags_, named_blobs_, config_.agent.direct_max,
               loops.at(0).executor()),
        condition_(config_, cluster_, scheduler_, tags_, *storage_, *certificates_, workers_),
        joining_(joining_options(config_, enrollment), pool),
        scope_(workers_, loops.at(0).executor()) {
    cluster_.set_host(label_of(config_), own_address());
    add_workers();
  }
  ~Running() override { stop(); }

  Result<void> start() override {
    KR_CHECK(net::check_bind(config_.agent.host, config_.tls.server.disabled || config_.tls.has_certificate()));
    KR_CHECK(scheduler_.start());
    storage_->attach(scheduler_);
    neighbours_.set_self(self());
    KR_CHECK(listen());
    workers_.start();
    const Ports bound = ports();
    log::info("agent.started", "host={} told={} registry={} peer={} server={} peer_id={}", config_.agent.host,
              options_.host.empty() ? "unknown" : options_.host, bound.registry, bound.peer, bound.server,
              options_.peer_id.hex());
    return {};
  }

  void reload(const config::AgentConfig& config) override {
    scope_.spawn("agent.reload", scheduler_.reconfigure(scheduler_tuning(config.scheduler)));
  }

  void read_certificates() override { certificates_->refresh(); }

  void finish_pulls() override {
    if (!running_pulls_.wait(config_.agent.drain))
      log::warn("agent.pulls_interrupted", "drain_s={}", config_.agent.drain / 1s);
  }

  void stop() override {
    if (stopped_) return;
    stopped_ = true;
    if (registry_) registry_->stop(config_.http.drain);
    if (api_) api_->stop(config_.http.drain);
    workers_.stop();
    blobs_.stop();
    std::ignore = net::block_on(loops_.at(0).executor(), heartbeat_->leave());
    scheduler_.stop();
    tags_.stop();
    cluster_.stop();
    tag_memory_.close();
    aliases_.close();
    storage_->close();
    log::info("agent.stopped", "host={}", config_.agent.host);
  }

  Ports ports() const override {
    return {registry_ ? registry_->port() : std::uint16_t{0}, scheduler_.port(),
            api_ ? api_->port() : std::uint16_t{0}};
  }

  net::Workers& workers() override { return workers_; }

 private:
  std::filesystem::path cache_file(const char* name) const { return std::filesystem::path(config_.cache_dir()) / name; }
  std::string own_address() const { return options_.host.empty() ? config_.agent.host : options_.host; }
  PeerInfo self() const { return {options_.peer_id, options_.host, scheduler_.port(), false, false}; }
  PeerInfo self_as_seed() const { return {options_.peer_id, options_.host, scheduler_.port(), false, true}; }
  bool is_cached(const Digest& digest) const { return storage_->cached_bytes(digest).has_value(); }
  void report_soon() { report_requested_.notify(); }

  http::Router make_routes() {
    http::Router routes;
    add_token_route(routes, *guard_);
    registry::add_routes(routes, {.store = &store_, .tags = &blobs_, .referrers = &referrers_, .aliases = &aliases_},
                         registry::Mode::kPullOnly);
    hub::add_routes(routes,
                    {.registry = {.store = &store_},
                     .imports = &cluster_,
                     .pool = &pool_,
                     .check_content = std::bind_front(&ClientGuard::check_blob, guard_),
                     .is_cached = std::bind_front(&Running::is_cached, this),
                     .unverified = std::make_shared<hub::UnverifiedRanges>(cache_file(kUnverifiedName), pool_)});
    add_registries_route(routes, cluster_);
    add_unpack_route(routes, unpack_queue_);
    Api api{&blobs_,
            &condition_,
            &tags_,
            &scheduler_,
            config_.scheduler.probe_timeout,
            {},
            &store_,
            [this] { report_soon(); }};
    api.preload = [this](QualifiedTag tag, std::string runtime, std::string ns) {
      return preload(std::move(tag), std::move(runtime), std::move(ns));
    };
    add_routes(routes, api);
    return routes;
  }

  Result<> listen() {
    const auto limits = http::limits_of(config_.http);
    guard_ = std::make_shared<ClientGuard>(
        config_.agent, ClientGuard::Deps{cluster_, *certificates_, peer_access_, terms_, own_names_, local_users_,
                                         named_blobs_, aliases_, mirrors_, limits.trusted_proxies,
                                         std::bind_front(&Running::is_cached, this), [this] { report_soon(); }});
    const auto security = http::Security{.certificates = certificates_,
                                         .rules = hub::for_hub_clients(guard_->rules()),
                                         .plain_from = guard_->trusted_networks(),
                                         .finds_accounts = true};
    const http::Router routes = make_routes();
    http::Router pulls = api::routes_on(routes, http::Port::kAgentRegistryPort);
    pulls.wrap(running_pulls_.counter());
    registry_ = std::make_unique<http::Server>(loops_, pool_, std::move(pulls), limits, write_error, "agent_registry",
                                               security);
    registry_->count_into(health_.clients());
    KR_CHECK(registry_->listen(own_->listen(), config_.agent.registry_port));
    api_ = std::make_unique<http::Server>(loops_, pool_, api::routes_on(routes, http::Port::kAgentApiPort), limits,
                                          write_error, "agent_api", security);
    api_->count_into(health_.clients());
    KR_CHECK(api_->listen(own_->listen(), config_.agent.server_port));
    return {};
  }

  void add_workers() {
    scope_.add(seeding_.worker([this] { return self_as_seed(); }));
    scope_.add(outage_access_.worker([this] { return self(); }));
    scope_.add(own_->watch([this](net::ToldAddress told) { return move(std::move(told)); }));
    scope_.add({.name = "agent.clean",
                .step = [this] { return clean(); },
                .every = std::max<Duration>(
                    std::min(config_.store.cache_cleanup.interval, config_.store.download_cleanup.interval), 1s),
                .on_failure = {log::Level::kWarn, "agent.clean_failed"}});
    cached_bytes_.set(static_cast<double>(storage_->cached_total()));
    scope_.add({.name = "agent.reserve", .step = [this] { return keep_reserve(); }, .every = kReserveCheckInterval});
    scope_.add({.name = "caches.sweep", .step = net::blocking_step(pool_, sweep_caches), .every = kCacheSweepInterval});
    scope_.add(certificates_->watch(pool_));
    if (can_enroll(config_)) scope_.add(joining_.renewal([this] { certificates_->refresh(); }));
    scope_.add(trust_follower_.worker(peer_access_));
    scope_.add({.name = "agent.probe_peers",
                .step = [this] { return health_.probe_peers(); },
                .every = HealthWatch::kTroubleInterval});
    preheater_.add_workers(scope_);
    heartbeat_.emplace(cluster_, health_, report_requested_, std::bind_front(&Running::write_report, this),
                       std::bind_front(&Running::take_reply, this), scope_);
  }

  /// Neighbours are told another address from now on.
  net::Task<void> move(net::ToldAddress told) {
    options_.host = told.text;
    cluster_.set_host(label_of(config_), own_address());
    if (config_.peer_id_factory != "random") options_.peer_id = peer_id(config_, told);
    log::info("agent.moved", "told={} peer_id={}", told.text.empty() ? "unknown" : told.text, options_.peer_id.hex());
    seeding_.refresh_soon();
    neighbours_.set_self(self());
    co_return co_await scheduler_.move(options_.host, options_.peer_id);
  }

  net::Task<void> preload(QualifiedTag tag, std::string runtime, std::string ns) {
    if (runtime != "docker" && runtime != "containerd")
      co_return fail(Code::kInvalidArgument, "unsupported runtime {}: expected docker or containerd", runtime);
    if (unpack_queue_.has_worker() && (runtime == "docker" || ns.empty() || ns == "k8s.io")) {
      auto unpacking = preheater_.preload(tag, runtime == "docker" ? unpack::kDocker : unpack::kCri);
      const auto unpacked = co_await net::with_deadline(kPreloadMax, std::move(unpacking), "preload");
      if (unpacked || unpacked.error().code != Code::kUnsupported) co_return unpacked;
    }
    const std::string here = net::is_loopback(config_.agent.host) ? config_.agent.host : "127.0.0.1";
    std::string registry = config::host_with_port(here, ports().registry);
    if (runtime == "containerd")
      co_return co_await containerd_pull(std::move(ns), std::move(registry), std::move(tag), kPreloadMax);
    const DockerEndpoint docker{config_.container_runtime.docker.docker_host,
                                config_.container_runtime.docker.docker_version};
    co_return co_await docker_pull(docker, std::move(registry), std::move(tag), kPreloadMax);
  }

  net::Task<> clean() {
    KR_CO_TRY(const auto gone, co_await storage_->clean());
    for (const Digest& digest : gone) KR_CO_CHECK(co_await scheduler_.remove(digest));
    if (!gone.empty()) log::info("agent.cleaned", "blobs={}", gone.size());
    co_return Result<>();
  }

  /// Other programs fill the disk too: the container runtime does after every pull, when it unpacks.
  net::Task<> keep_reserve() {
    const auto enforced = co_await storage_->enforce_limits();
    const bool is_failing = !enforced && enforced.error().code != Code::kCancelled;
    if (!std::exchange(is_reserve_failing_, is_failing) && is_failing)
      log::warn("agent.clean_failed", "error={}", enforced.error().to_string());
    cached_bytes_.set(static_cast<double>(storage_->cached_total()));
    co_return enforced;
  }

  bool can_encrypt() const { return config_.p2p.encryption != "off" && certificates_->server() != nullptr; }

  net::Task<Heartbeat::Report> write_report(bool is_cluster_ready) {
    if (const std::string problem = own_->now().problem;
        std::exchange(address_problem_, problem) != problem && !problem.empty())
      log::warn("agent.not_reachable", "what=\"{}\"", problem);
    const std::string name = label_of(config_);
    KR_CO_TRY(Condition::Findings found, co_await condition_.look(is_cluster_ready));
    if (found.lacks.empty()) found.lacks = address_problem_;
    if (found.lacks.empty()) found.lacks = identity_problem(certificates_->files().certificate, name);
    AgentHealth health = health_.report();
    health.policy = policy_.version();
    health.version = build_version();
    health.zone = config_.agent.zone;
    health.peer_port = config_.agent.peer_port;
    health.cache_bytes = storage_->cached_total();
    health.can_encrypt = can_encrypt();
    co_return Heartbeat::Report{.message = {.name = name,
                                            .address = own_address(),
                                            .port = config_.agent.server_port,
                                            .problem = found.problem(),
                                            .health = std::move(health)},
                                .is_ready = found.not_ready.empty()};
  }

  /// Learns what the outcome of a heartbeat says about access. Blocks.
  Result<> learn_access(const Result<api::HeartbeatReply>& reply) {
    if (!reply) return terms_.note_failure(reply.error().code);
    const auto terms = terms_.learn(*reply);
    KR_CHECK(peer_access_.learn(*reply));
    return terms;
  }

  void check_encryption() {
    const bool is_left_out = !can_encrypt() && terms_.encryption("auto") == p2p::Encryption::Mode::kRequired;
    if (!condition_.note_left_out(is_left_out)) return;
    if (is_left_out)
      log::warn("agent.plaintext_refused",
                "what=\"the cluster's peers require TLS; remove `p2p.encryption: off`, or enroll this agent\"");
    report_soon();
  }

  net::Task<> take_reply(api::Heartbeat sent, Result<api::HeartbeatReply> reply) {
    condition_.note_heartbeat(reply ? nullptr : &reply.error());
    if (reply) {
      const auto is_new = co_await pool_.run([this, &reply] { return policy_.learn(*reply); });
      if (!is_new) log::warn("agent.policy_not_stored", "error=\"{}\"", is_new.error().detail);
      if (is_new.value_or(false)) report_soon();  // The next report confirms it.
    }
    const auto access = co_await pool_.run([this, &reply] { return learn_access(reply); });
    if (!access) log::warn("agent.peer_access_unknown", "error=\"{}\"", access.error().to_string());
    if (reply) check_encryption();
    if (reply && known_nodes_) {
      const auto nodes = co_await pool_.run([this, &reply] { return known_nodes_->learn(*reply); });
      if (!nodes) log::warn("agent.nodes_not_stored", "error=\"{}\"", nodes.error().to_string());
    }
    if (reply && reply->agents) seeding_.set_fleet_size(*reply->agents);
    if (reply && reply->preheat) preheater_.wake(std::move(sent.name), std::move(sent.address));
    const bool is_reachable = reply || reply.error().code != Code::kUnavailable;
    if (!std::exchange(was_reachable_, is_reachable) && is_reachable) seeding_.refresh_soon();
    co_return Result<>();
  }

  config::AgentConfig config_;
  const LocalUsers local_users_;
  std::shared_ptr<net::Certificates> certificates_;
  std::unique_ptr<net::OwnAddress> own_;
  net::Loops& loops_;
  net::FilePool& pool_;
  net::Workers workers_;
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
  ClusterTerms terms_{cache_file(kTermsName), peer_access_, own_names_};
  Policy policy_{cache_file(kPolicyName), cluster_};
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
  Joining joining_;
  net::Event report_requested_;
  std::optional<Heartbeat> heartbeat_;  // set by the constructor
  std::string address_problem_;         // This and the next two belong to the loop of scope_.
  bool was_reachable_ = false;
  bool is_reserve_failing_ = false;
  std::shared_ptr<ClientGuard> guard_;
  std::unique_ptr<http::Server> registry_;
  std::unique_ptr<http::Server> api_;
  metrics::Gauge& cached_bytes_ =
      metrics::gauge("kr_agent_cached_bytes", "Bytes of complete blobs in the agent's cache");
  bool stopped_ = false;
  net::WorkerScope scope_;
};

}  // namespace

bool can_enroll(const config::AgentConfig& config) {
  return !config.tls.dir.empty() && config.tls.server.cert.path.empty();
}

Result<> enroll(const config::AgentConfig& config, const Enrollment& enrollment, net::Loops& loops,
                net::FilePool& pool) {
  Joining joining(joining_options(config, enrollment), pool);
  return net::block_on(loops.at(0).executor(), joining.join());
}

Result<std::unique_ptr<Agent>> Agent::open(config::AgentConfig config, ClusterHosts hosts, net::Loops& loops,
                                           net::FilePool& pool, const Enrollment& enrollment) {
  KR_TRY(auto local_users, LocalUsers::find(config.agent.local_users));
  StorageOptions options{config.download_dir(),
                         config.cache_dir(),
                         config.store.reserve,
                         config.store.cache_cleanup.ttl,
                         config.store.download_cleanup.ttl,
                         config.store.size};
  KR_TRY(auto storage, Storage::open(std::move(options), pool));
  KR_TRY(auto certificates, net::Certificates::open(config.tls, "agent"));
  auto own = std::make_unique<net::OwnAddress>(address_options(config));
  KR_CHECK(net::block_on(loops.at(0).executor(), own->look()));
  return std::make_unique<Running>(std::move(config), std::move(certificates), std::move(own), loops, pool,
                                   std::move(storage), std::move(hosts), std::move(local_users), enrollment);
}

Result<std::unique_ptr<Agent>> Agent::open(config::AgentConfig config, net::Loops& loops, net::FilePool& pool,
                                           const Enrollment& enrollment) {
  KR_TRY(auto hosts, cluster_hosts(config));
  return open(std::move(config), std::move(hosts), loops, pool, enrollment);
}

}  // namespace kraken::agent
