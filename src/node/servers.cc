#include "src/node/servers.h"

#include <thread>

#include "config/shared_secret.h"
#include "http/browsers.h"
#include "http/errors.h"
#include "http/router.h"
#include "src/api/admin.h"
#include "src/api/health.h"
#include "src/api/nodes.h"
#include "src/api/table.h"
#include "src/api/uber.h"
#include "src/base/human.h"
#include "src/base/vitals.h"
#include "src/core/cluster_header.h"
#include "src/node/access/join_routes.h"
#include "src/node/access/review_routes.h"
#include "src/node/access/token_route.h"
#include "src/node/blobs/endpoints.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/health/diagnosis.h"
#include "src/node/health/monitor.h"
#include "src/node/health/node_status.h"
#include "src/node/health/process.h"
#include "src/node/health/status.h"
#include "src/node/offline/inspect_requests.h"
#include "src/node/peers/agents.h"
#include "src/node/peers/relay.h"
#include "src/node/preheat/fetch.h"
#include "src/node/replication/routes.h"
#include "src/node/servers/admin/cluster/policy_routes.h"
#include "src/node/servers/admin/cluster/repair.h"
#include "src/node/servers/admin/cluster/rights.h"
#include "src/node/servers/admin/cluster/ring_routes.h"
#include "src/node/servers/admin/content/cache.h"
#include "src/node/servers/admin/content/catalog.h"
#include "src/node/servers/admin/content/collection.h"
#include "src/node/servers/admin/content/import.h"
#include "src/node/servers/admin/content/repositories.h"
#include "src/node/servers/admin/content/retention.h"
#include "src/node/servers/admin/content/tasks.h"
#include "src/node/servers/admin/spoken_error.h"
#include "src/node/servers/build_index/routes.h"
#include "src/node/servers/console/routes.h"
#include "src/node/servers/origin/routes.h"
#include "src/node/servers/proxy/routes.h"
#include "src/node/teams/rules.h"
#include "src/node/tracker/routes.h"
#include "src/registry/hub/clients.h"
#include "src/registry/hub/routes.h"
#include "src/registry/oci/answers.h"
#include "src/registry/oci/rules.h"

namespace kraken::node {
namespace {

http::Answer write_error(const http::Operation& operation, const Error& error) {
  if (operation.route.api == http::Api::kOci) return registry::error_answer(operation, error);
  return operation.route.api == http::Api::kAdministration ? admin::spoken_error(operation, error)
                                                           : http::plain_error(operation, error);
}

Result<> readiness(const Health& health) {
  std::string waits_for = health.not_ready();
  if (waits_for.empty()) return {};
  return std::unexpected(Error{Code::kUnavailable, std::move(waits_for)});
}

/// The registry's banner, which links to the console, shares its path with `root`.
bool is_console_page(const http::Route& route) {
  const auto& pages = api::kConsole;
  return std::ranges::count(
             std::array{pages.index.path, pages.directory.path, pages.file.path, pages.root.path, pages.swarm.path},
             route.path) > 0;
}

/// Agents reach nodes by any name that their configuration has. A page can add their header, but cannot make its
/// browser omit Accept-Encoding.
bool is_from_agent(const http::Headers& headers) {
  return headers.has(http::kTimeoutHeader) && !headers.has("Accept-Encoding");
}

/// A pushed image under an upstream's name may be private.
net::Task<bool> is_public_upstream(const backend::Backends* backends, const upkeep::MisplacedTags* misplaced,
                                   Repository repository) {
  if (!backends->is_public(repository)) co_return false;
  KR_CO_TRY(const bool has_pushed, co_await misplaced->are_in(std::move(repository)));
  co_return !has_pushed;
}

net::Task<http::Refusal> refuse_other_cluster(http::Operation&) {
  co_return http::Answer{421, {}, "this node belongs to another cluster\n"};
}

net::Task<http::Refusal> refuse_as_removed(http::Operation&) {
  co_return fail(Code::kUnavailable, "this node is not in the cluster's ring; use another one");
}

}  // namespace

Result<> Servers::open() {
  KR_TRY(const std::string shared_secret, config::shared_secret());
  joining_ = std::make_unique<access::Joining>(
      access::Joining::Options{
          .folder = config_.tls.dir,
          .shared_secret = shared_secret,
          .node_addresses = [this] { return membership_.node_addresses(); },
          .grace = config_.enrollment.grace,
          .lifetime_max = config_.enrollment.certificate_lifetime_max,
          .has_revocations = [this] { return !runtime_.gate || !runtime_.gate->shared_state().empty(); },
          .install_command = [this] { return install_command(); }},
      runtime_.certificates, metadata_.client->settings(), *runtime_.pool, runtime_.loops->at(0).executor());
  keys_exchange_ =
      std::make_unique<access::KeysExchange>(config_, runtime_.label, runtime_.certificates, *runtime_.pool);
  mirrors_ = std::make_unique<proxy::Mirrors>(*external_.backends, config_, [this] {
    std::vector<std::string> hosts;
    for (const config::Member& member : membership_.hashstate()) hosts.push_back(member.host);
    if (const auto own = net::read_certificates(runtime_.certificates->files().certificate))
      std::ranges::copy(own->front().hosts, std::back_inserter(hosts));
    return hosts;
  });
  metadata_.policy->subscribe([this](const policy::Snapshot& now, const policy::Snapshot& before) {
    if (now.version<config::Mirror>() == before.version<config::Mirror>()) return;
    mirrors_->set_mirrors(now);
    metadata_.teams->publish_blocks();  // Agents must learn that pull secrets now pass through.
  });
  preheat_ = std::make_unique<preheat::Service>(preheat::Deps{
      .metadata = *metadata_.client,
      .settings = metadata_.settings,
      .leads = [this] { return metadata_.groups->status(group::kSystemShard).serving; },
      .blobs = *storage_.blobs,
      .is_up = [this](const std::string& label) { return metadata_.liveness->up(label); },
      .importer = storage_.catalog->importer(),
      .images = {.store = storage_.content.get(), .aliases = storage_.registry_catalog.get()},
      .agents = swarm_.agents,
      .agent_calls = agents_,
      .nodes = metadata_.nodes,
      .silence = [this](const std::string& label) { return metadata_.liveness->silence(label); },
      .runner = *jobs_.runner,
      .workers = runtime_.workers,
      .check_public = std::bind_front(&teams::PullSecrets::check_public, &metadata_.teams->pull_secrets)});
  pause_relay_ = std::make_unique<peers::PauseRelay>(external_.backends->pauses(), metadata_.nodes,
                                                     runtime_.loops->at(0).executor());
  status_ = health_.status_deps(swarm_, agents_, outcomes_);
  teams_ = std::make_unique<teams::Context>(
      *metadata_.teams, metadata_.nodes, agents_, *storage_.blobs, storage_.manifest_reader(), *storage_.catalog,
      *jobs_.pull_record, [this](const std::string& label) { return metadata_.liveness->answers(label); });
  make_servers();
  proxy_server_->count_into(outcomes_);
  return {};
}

/// While the node is short of CPU, deletion yields to all clients as it does to pushes.
http::Seats::Deps Servers::seat_deps() {
  using Seconds = std::chrono::duration<double>;
  return {.cpu_used = [] { return std::chrono::duration_cast<Duration>(Seconds(vitals::cpu_seconds())); },
          .cpu_limit = cpu_limit,
          .on_held = [this](MonotonicTime since) { storage_.blobs->disk.note_push(since); }};
}

Result<> Servers::start_admin() {
  runtime_.record_authority();
  KR_CHECK(admin_server_->listen(runtime_.own_address->listen(), config_.admin.port));
  return {};
}

Result<> Servers::start() {
  net::ListenAddresses& host = runtime_.own_address->listen();
  KR_CHECK(origin_server_->listen(host, config_.origin.port));
  KR_CHECK(tracker_server_->listen(host, config_.tracker.port));
  if (config_.tracker.balanced_port != 0) KR_CHECK(tracker_server_->listen(host, config_.tracker.balanced_port));
  KR_CHECK(build_index_server_->listen(host, config_.build_index.port));
  KR_CHECK(proxy_server_->listen(host, config_.proxy.port));
  if (config_.proxy.balanced_port != 0) KR_CHECK(proxy_server_->listen(host, config_.proxy.balanced_port));
  health::add_monitor(*runtime_.watching, status_);
  joining_->add_workers(*runtime_.watching);
  runtime_.watching->add(health_.watch_metadata());
  runtime_.watching->add(rates_.watch());
  runtime_.watching->add(seats_.worker(*runtime_.pool));
  return {};
}

void Servers::stop() {
  pause_relay_->stop();
  std::vector<std::thread> stopping;
  for (http::Server* server :
       {proxy_server_.get(), build_index_server_.get(), tracker_server_.get(), origin_server_.get()}) {
    stopping.emplace_back([this, server] { server->stop(config_.http.drain); });
  }
  for (std::thread& thread : stopping) thread.join();
}

void Servers::stop_admin() { admin_server_->stop(std::chrono::milliseconds(200)); }

void Servers::reload(const config::NodeConfig& config) {
  list_names(config);
  mirrors_->reload(config.registry);
  jobs_.set_registry_names(config.registry.names);
  metadata_.teams->publish_blocks();  // Agents must learn that pull secrets now pass through.
  if (runtime_.renewal) runtime_.renewal->set_registry_names(config.registry.names);
  const std::scoped_lock lock(install_mutex_);
  install_ = config.install;
}

Result<proxy::Installer> Servers::installer() const {
  proxy::Installer out{.config = &config_};
  for (const peers::Member& member : membership_.members())
    if (!member.leaves) out.nodes.push_back(member.host);
  if (runtime_.certificates->server() != nullptr) {
    KR_TRY(const auto root, joining_->authority());
    out.ca = root.text;
  }
  const std::scoped_lock lock(install_mutex_);
  if (install_.package.empty())
    return fail(Code::kNotFound, "install.package is not set on this node; see docs/start/ssh.md");
  KR_TRY(out.package, Digest::parse(install_.package));
  out.defaults = install_.defaults;
  return out;
}

std::string Servers::install_command() const {
  if (!installer()) return {};
  const std::string host = membership_.own_host();
  return proxy::fetch_command(config_, config::is_every_address(host) ? runtime_.own_address->told().text : host,
                              *runtime_.certificates);
}

http::Rules Servers::rules(http::Ports ports) {
  // The others may still copy blobs from it, and operators ask for its status.
  const auto is_removed = [this, is_admin = ports.has(http::Port::kAdminPort)](const http::Operation& operation) {
    return membership_.is_removed() && !is_admin && operation.route.action != http::Action::kProbe &&
           !(operation.is_read() && operation.route.path == api::kBetweenNodes.get.path);
  };
  const auto expects_other_cluster = [this](const http::Operation& operation) {
    const std::string_view expected = operation.headers.first(kExpectedClusterHeader);
    const std::string own = expected.empty() ? "" : metadata_.cluster_id();
    return !own.empty() && own != expected;
  };
  const auto goes_by_address = [this](const http::Operation& operation) {
    return !runtime_.gate && !is_from_agent(operation.headers);
  };
  teams::Service& teams = *metadata_.teams;

  // A request passes the rules in this order.
  http::Rules rules;
  rules.push_back(http::cross_site_rule(is_console_page));
  rules.push_back(http::own_name_rule({names_, http_limits_.trusted_proxies, goes_by_address}));
  rules.push_back({is_removed, refuse_as_removed});
  rules.push_back(metadata_.admittance->rule());
  if (runtime_.gate)
    std::ranges::copy(hub::for_hub_clients({metadata_.admittance->gate_rule()}), std::back_inserter(rules));
  rules.push_back(http::Rule::wait_for_turn());
  rules.push_back({expects_other_cluster, refuse_other_cluster});
  rules.push_back(registry::mirror_rule(*mirrors_));
  rules.push_back(mirrors_->push_rule());
  rules.push_back(teams::pull_secret_rule(teams.pull_secrets, runtime_.gate != nullptr));
  rules.push_back(registry::mirror_permission_rule());  // now that it is known whether the repository is public
  rules.push_back(teams::quota_rule(teams.quotas));
  rules.push_back(teams::push_counter(teams.activity));
  rules.push_back(registry::alias_rule(*storage_.registry_catalog));
  return rules;
}

void Servers::add_admin_routes(http::Router& router) {
  health::Health health;
  health.ready = std::bind_front(readiness, std::cref(health_));
  health.note = [this] { return health_.takes_no_pushes(); };
  health.measure = [this] { health::measure(status_); };
  health::add_diagnosis_routes(router, status_);
  health::add_process_routes(router, std::move(health));
  router.add(api::kProbes.servingz, [this](http::Exchange& exchange) {
    const std::string why = health_.not_serving();
    return exchange.reply(why.empty() ? 200 : 503, {{"Content-Type", "text/plain; charset=utf-8"}},
                          (why.empty() ? "OK" : why) + "\n");
  });
  admin::add_ring_routes(router, status_);
  admin::add_repair_routes(router, {.repair = jobs_.repair.get(),
                                    .scrubber = jobs_.scrubber.get(),
                                    .cluster = &status_,
                                    .shards = metadata_.shards.count(),
                                    .runner = jobs_.runner.get()});
  console::add_routes(router,
                      {.status = status_,
                       .images = {storage_.catalog.get(), storage_.content.get(), storage_.registry_catalog.get()},
                       .rates = &rates_,
                       .registry_port = config_.proxy.port,
                       .administers_any = [this](const http::RequestHead& head) {
                         return runtime_.gate && runtime_.gate->administers_any(head);
                       }});
  health::add_status_routes(router, status_);
  admin::TaskDeps tasks{
      .metadata = metadata_.client.get(), .repair = jobs_.backend_repair.get(), .runner = jobs_.runner.get()};
  tasks.backend_of = [this](const metadata::state::TaskRow& row) { return jobs_.write_back->backend_of(row); };
  admin::add_task_routes(router, std::move(tasks));
  admin::add_collection_routes(router, {.metadata = metadata_.client.get(),
                                        .catalog = storage_.catalog.get(),
                                        .blobs = storage_.blobs.get(),
                                        .runner = jobs_.runner.get(),
                                        .settings = &metadata_.settings,
                                        .is_disabled = config_.gc.disabled});
  admin::add_catalog_routes(router, *storage_.catalog,
                            [this](const std::string& name) { return mirrors_->stored_name(name); });
  admin::add_cache_routes(router, *storage_.catalog, *storage_.blobs, *jobs_.cache_expiry);
  admin::add_import_route(router, *jobs_.runner, *storage_.catalog, *external_.backends);
  admin::add_retention_routes(router, *jobs_.runner, *jobs_.retention);
  admin::add_rights_routes(router, {.metadata = metadata_.client.get(),
                                    .policy = metadata_.policy.get(),
                                    .gate = runtime_.gate.get(),
                                    .cluster = &status_});
  admin::add_policy_routes(
      router, {*metadata_.client, *metadata_.policy, runtime_.gate.get(), status_, config_, *runtime_.pool});
  offline::add_inspect_routes(router, {*metadata_.store, config_.metadata.path, config_.blobs.path}, *runtime_.pool);
  admin::add_repository_routes(router, *jobs_.runner, *storage_.catalog,
                               [this] { return storage_.blobs->disk.push_load(); });
  teams::add_routes(router, *teams_);
  agents_.add_route(router);
  swarm_.inventory.add_route(router);
  preheat::add_routes(router, *preheat_);
  jobs_.backup->add_routes(router, [this] {
    std::vector<backup::AgentAddress> agents;
    for (const auto& [agent, report] : swarm_.agents.list()) agents.push_back({agent.address, agent.port});
    return agents;
  });
  replication::add_routes(router, *jobs_.runner, *jobs_.comparison);
  jobs::add_routes(router, {*jobs_.runner, *jobs_.scheduler, *preheat_});
  peers::add_passing_on(router, api::kBetweenNodes.relay_admin, *runtime_.client,
                        membership_.ring().addresses(config_.admin.port));
}

void Servers::add_role_routes(http::Router& router) {
  origin::Context origin{.blobs = *storage_.blobs,
                         .store = *storage_.content,
                         .client = *runtime_.client,
                         .addresses = metadata_.ways(config_.origin.port),
                         .healthy = {},
                         .peer_context = {}};
  origin.healthy = [this](const std::string& label) { return metadata_.liveness->answers(label); };
  const origin::PeerContext context{
      .ip = membership_.own_host(),
      .port = config_.origin.peer_port,
      .peer_id_hex = peer_id_of_address(membership_.own_host(), config_.origin.peer_port).hex(),
      .zone = config_.node.zone,
      .cluster = {}};
  origin.peer_context = [context] { return context; };
  origin.to_remote = [this](std::string name, Digest digest, std::string to) {
    return net::on(runtime_.jobs_loop->executor(),
                   storage_.replication->send_blob(std::move(name), digest, std::move(to)));
  };

  build_index::Deps index;
  index.catalog = storage_.catalog.get();
  index.store = storage_.content.get();
  index.pulls = jobs_.pulls.get();
  index.replicate = [this](QualifiedTag tag) { return storage_.replication->send_again(std::move(tag)); };
  static_assert(blob::Store::kSmallBytes <= api::kEnclosedBytesMax, "agents take no longer answer");
  index.manifest_at_hand = [this](const content::Checked& manifest) { return storage_.files->recent(manifest.digest); };
  index.origin_address = config::host_with_port(membership_.own_host(), config_.origin.port);

  proxy::Deps proxy;
  proxy.registry = storage_.registry_catalog->interfaces(*storage_.content, *storage_.registry_blobs);
  proxy.registry.pulls = jobs_.pulls.get();
  proxy.registry.mirrors = mirrors_.get();
  proxy.ensure = std::bind_front(preheat::begin_fetch, std::ref(*storage_.blobs));
  proxy.prefetch_bytes_min = config_.proxy.server.prefetch_min_blob_size;
  proxy.prefetch_bytes_max = config_.proxy.server.prefetch_max_blob_size;

  tracker::Deps tracker;
  tracker.peers = metadata_.peer_index.get();
  tracker.holders = swarm_.holders.get();
  tracker.metainfo = swarm_.metainfo.get();
  tracker.grants = swarm_.grants.get();
  tracker.announce_limit = config_.tracker.trackerserver.announce_limit;
  tracker.announce_interval = config_.tracker.trackerserver.announce_interval;
  tracker.policy = config_.tracker.peerhandoutpolicy.priority == "default" ? tracker::Policy::kDefault
                                                                           : tracker::Policy::kCompleteness;

  proxy::add_routes(router, proxy);
  hub::add_routes(router,
                  {.registry = proxy.registry, .imports = storage_.hub_importer.get(), .pool = &*runtime_.pool});
  hub::add_imports_routes(router, *storage_.hub_importer);
  build_index::add_routes(router, index);
  origin::add_routes(router, origin);
  tracker::add_routes(router, tracker);
  api::add_health(router, std::bind_front(readiness, std::cref(health_)));
  blobs::add_internal_routes(router, *storage_.blobs);
  peers::add_passing_on(router, api::kBetweenNodes.relay, *runtime_.client,
                        membership_.ring().addresses(config_.origin.port));
  peers::add_pauses_route(router, pause_relay_->pauses());
  proxy::add_registries_route(router, *mirrors_);
  keys_exchange_->add_routes(router);
  proxy::add_install_routes(router, *storage_.content, [this] { return installer(); });
  access::add_join_routes(router, *joining_, runtime_.gate != nullptr);
  if (runtime_.gate) access::add_token_route(router, *runtime_.gate);
  const auto is_public = [this](Repository repository) {
    return is_public_upstream(external_.backends.get(), storage_.misplaced_tags.get(), std::move(repository));
  };
  if (runtime_.gate) access::add_review_routes(router, *runtime_.gate, *runtime_.certificates, is_public);
  tracker::add_agents_route(router, swarm_.agents, [this](const http::RequestHead& head) {
    if (head.certificate) joining_->observe(*head.certificate);
    tracker::ClusterInfo info;
    api::HeartbeatReply& reply = info.reply;
    reply.cluster = metadata_.cluster_id();
    reply.node = runtime_.label;
    reply.preheat = preheat_->has_work();
    reply.ready = health_.not_ready().empty();
    if (reply.ready || metadata_.groups->not_ready().empty()) info.policy = metadata_.teams->agent_policy();
    const auto ring = membership_.ring().get();
    for (const auto& member : ring->members())
      reply.nodes.push_back(membership_.ring().host_of(member.label).value_or(member.host));
    if (runtime_.gate) reply.p2p.access = runtime_.checks_peers ? "on" : "off";
    reply.open = config_.access.open;
    reply.names = names_.listed();
    reply.p2p.encryption = p2p::Encryption::name_of(swarm_.encryption());
    return info;
  });
}

void Servers::list_names(const config::NodeConfig& config) {
  std::vector<std::string> names = config.registry.names;
  names.insert(names.end(), config.cluster.hosts.begin(), config.cluster.hosts.end());
  names.push_back(config.cluster.dns);
  for (const config::Member& member : config::members(config).value_or(membership_.hashstate()))
    names.push_back(member.host);
  names_.set_listed(names);
}

void Servers::make_servers() {
  list_names(config_);
  http::Router router;
  add_role_routes(router);
  add_admin_routes(router);
  using enum http::Port;
  const auto server = [&](const char* name, http::Ports ports) {
    http::Security security{.certificates = runtime_.certificates,
                            .certifies_writers = ports.overlaps(api::kRolePorts),
                            .rules = rules(ports)};
    if (ports.has(kTrackerPort)) security.rejected = std::bind_front(&Health::note_rejected_agent, &health_);
    return std::make_unique<http::Server>(*runtime_.loops, *runtime_.pool, api::routes_on(router, ports), http_limits_,
                                          write_error, name, std::move(security));
  };
  admin_server_ = server("admin", kAdminPort);
  origin_server_ = server("origin", kOriginPort);
  tracker_server_ = server("tracker", kTrackerPort);
  build_index_server_ = server("build_index", kIndexPort);
  proxy_server_ = server("proxy", runtime_.gate ? http::Ports(kRegistryPort, kTeamsPort) : kRegistryPort);
}

}  // namespace kraken::node
