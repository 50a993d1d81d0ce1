// Which port answers what. Every role has a router of its own; the proxy's address serves the build-index's and the
// origin's public paths too, so that one address is enough (design §3).

#include "http/errors.h"
#include "http/health.h"
#include "http/router.h"
#include "src/access/join_routes.h"
#include "src/access/review_routes.h"
#include "src/access/token_route.h"
#include "src/admin/cache.h"
#include "src/admin/catalog.h"
#include "src/admin/collection.h"
#include "src/admin/diagnosis.h"
#include "src/admin/fleet.h"
#include "src/admin/inspect_requests.h"
#include "src/admin/node_status.h"
#include "src/admin/process.h"
#include "src/admin/repair.h"
#include "src/admin/repositories.h"
#include "src/admin/retention.h"
#include "src/admin/rights.h"
#include "src/admin/ring_routes.h"
#include "src/admin/spoken_error.h"
#include "src/admin/status.h"
#include "src/admin/tasks.h"
#include "src/base/assert.h"
#include "src/base/hex.h"
#include "src/base/log.h"
#include "src/blobs/endpoints.h"
#include "src/build_index/routes.h"
#include "src/console/routes.h"
#include "src/core/cluster_header.h"
#include "src/hub/routes.h"
#include "src/net/deadline.h"
#include "src/node/servers.h"
#include "src/origin/routes.h"
#include "src/preheat/fetch.h"
#include "src/proxy/routes.h"
#include "src/registry/answers.h"
#include "src/registry/blocked.h"
#include "src/remotes/routes.h"
#include "src/tracker/routes.h"

namespace kraken::node {
namespace {

http::Answer mixed_error(const http::RequestHead& head, const Error& error) {
  if (http::is_team_path(head.path)) return admin::spoken_error(head, error);
  return registry::is_registry_path(head.path) ? registry::error_answer(head, error) : http::plain_error(head, error);
}

}  // namespace

std::unique_ptr<http::Server> Servers::server(http::Router router, const std::string& name, http::ErrorWriter writer, http::Writers writers) {
  if (runtime_.gate) access::add_token_route(router, runtime_.gate);
  router.wrap(registry::refusing_blocked(metadata_.blocks, *registry_aliases_));
  router.wrap(teams::enforcing(*teams_));
  router.wrap([this](http::Handler inner, http::Need) -> http::Handler {
    return [this, inner = std::move(inner)](http::Exchange& exchange) {
      const std::string_view expected = exchange.request().headers.first(kExpectedClusterHeader);
      const std::string own = expected.empty() ? "" : metadata_.cluster_id();
      return own.empty() || own == expected ? inner(exchange) : exchange.reply(421, {}, "this node belongs to another cluster\n");
    };
  });
  decltype(http::Security::rejected) rejected;
  if (name == "tracker") rejected = std::bind_front(&Health::note_rejected_agent, &health_);
  return std::make_unique<http::Server>(*runtime_.loops, *runtime_.pool, std::move(router), http_limits_, std::move(writer), name,
                                        http::Security{.certificates = runtime_.certificates, .writers = writers, .guard = hub::adapt_guard(runtime_.gate), .rejected = rejected});
}

void Servers::add_team_routes(http::Router& router) {
  admin::add_repository_routes(router, *jobs_.runner, *metadata_.client, storage_.manifest_reader(), [this] { return storage_.blobs->push_load(); });
  admin::add_team_rights_routes(router, {.metadata = metadata_.client.get(), .gate = runtime_.gate.get(), .cluster = &status_});
  teams::add_token_routes(router, *teams_);
  preheat::add_job_routes(router, *preheat_);
}

http::Router Servers::admin_router() {
  http::Router router;
  admin::Health health;
  health.ready = [this]() -> Result<> {
    std::string waits_for = health_.not_ready();
    if (waits_for.empty()) return {};
    return std::unexpected(Error{Code::kUnavailable, std::move(waits_for)});
  };
  health.note = [this] { return health_.takes_no_pushes(); };
  health.measure = [this] { admin::measure(status_); };
  admin::add_diagnosis_routes(router, status_);
  admin::add_process_routes(router, std::move(health));
  router.add(http::Method::kGet, "/servingz", http::Need::nothing(), [this](http::Exchange& exchange) {
    const std::string why = health_.not_serving();
    return exchange.reply(why.empty() ? 200 : 503, {{"Content-Type", "text/plain; charset=utf-8"}}, (why.empty() ? "OK" : why) + "\n");
  });
  admin::add_ring_routes(router, status_);
  admin::add_repair_routes(router, {.repair = jobs_.repair.get(), .scrubber = jobs_.scrubber.get(), .cluster = &status_, .shards = metadata_.shards.count(), .runner = jobs_.runner.get()});
  console::add_routes(router, {.status = status_,
                               .images = {metadata_.client.get(), registry_manifests_.get(), storage_.registry_blobs.get(), registry_referrers_.get()},
                               .rates = &rates_,
                               .registry_port = config_.proxy.port});
  admin::add_status_routes(router, status_);
  admin::TaskDeps tasks{.metadata = metadata_.client.get(), .repair = jobs_.backend_repair.get(), .runner = jobs_.runner.get()};
  if (jobs_.write_back) tasks.backend_of = [this](const metadata::state::TaskRow& row) { return jobs_.write_back->backend_of(row); };
  admin::add_task_routes(router, std::move(tasks));
  admin::add_collection_routes(router, {.metadata = metadata_.client.get(), .blobs = storage_.blobs.get(), .runner = jobs_.runner.get(), .is_disabled = config_.gc.disabled});
  admin::add_catalog_routes(router, *metadata_.client, storage_.manifest_reader());
  admin::add_cache_routes(router, *metadata_.client, *jobs_.cache_expiry);
  admin::add_retention_routes(router, *jobs_.runner, *jobs_.retention);
  admin::add_rights_routes(router, {.metadata = metadata_.client.get(), .gate = runtime_.gate.get(), .cluster = &status_});
  admin::add_inspect_routes(router, {*metadata_.store, config_.metadata.path, config_.blobs.path}, *runtime_.pool);
  add_team_routes(router);
  teams::add_usage_route(router, *teams_);
  teams::add_admin_routes(router, *teams_);
  admin::add_fleet_route(router, status_);
  preheat::add_internal_routes(router, *preheat_);
  jobs_.backup->add_routes(router, [this] {
    std::vector<backup::AgentAddress> agents;
    for (const tracker::Agents::Agent& agent : swarm_.agents.list()) agents.push_back({agent.address, agent.port});
    return agents;
  });
  remotes::add_routes(router, *jobs_.runner, *jobs_.comparison);
  jobs::add_routes(router, {*jobs_.runner, *jobs_.scheduler, *preheat_});
  blobs::add_passing_on(router, *runtime_.client, membership_.ring().addresses(config_.admin.port));
  return router;
}

void Servers::make_servers() {
  const auto ready = [this]() -> Result<> {
    std::string waits_for = health_.not_ready();
    if (waits_for.empty()) return {};
    return std::unexpected(Error{Code::kUnavailable, std::move(waits_for)});
  };

  origin::Context origin{.blobs = *storage_.blobs, .client = *runtime_.client, .addresses = metadata_.ways(config_.origin.port), .healthy = {}, .peer_context = {}};
  origin.healthy = [this](const std::string& label) { return metadata_.liveness->answers(label); };
  const origin::PeerContext context{.ip = membership_.own_host(),
                                    .port = config_.origin.peer_port,
                                    .peer_id_hex = peer_id_of_address(membership_.own_host(), config_.origin.peer_port).hex(),
                                    .zone = config_.node.zone,
                                    .cluster = {}};
  origin.peer_context = [context] { return context; };
  origin.to_remote = [this](std::string name, Digest digest, std::string to) {
    return net::on(runtime_.jobs_loop->executor(), jobs_.replication->send_blob(std::move(name), digest, std::move(to)));
  };

  build_index::Deps index;
  index.tags = tags_.get();
  index.blocks = &metadata_.blocks;
  if (config_.node.tags == registry::kTagsWithoutQuorum) index.reads = build_index::Reads::kWithoutQuorum;
  index.replicas = registry_replicas_.get();
  index.pulls = jobs_.pulls.get();
  index.replicate = [this](QualifiedTag tag) { return jobs_.replication->send_again(std::move(tag)); };
  static_assert(blob::Store::kSmallBytes <= registry::kEnclosedBytesMax, "agents take no longer answer");
  index.manifest_at_hand = [this](const Digest& digest) { return storage_.files->recent(digest); };
  index.origin_address = config::host_with_port(membership_.own_host(), config_.origin.port);

  proxy::Deps proxy;
  proxy.registry = {storage_.registry_blobs.get(), storage_.registry_blobs.get(), registry_manifests_.get(), registry_manifests_.get(), registry_referrers_.get(),
                    registry_aliases_.get(), registry_replicas_.get(), runtime_.gate.get(), jobs_.pulls.get(), mirrors_.get(), &metadata_.blocks};
  proxy.ensure = std::bind_front(preheat::begin_fetch, std::ref(*storage_.blobs));
  proxy.prefetch_bytes_min = config_.proxy.server.prefetch_min_blob_size;
  proxy.prefetch_bytes_max = config_.proxy.server.prefetch_max_blob_size;

  tracker::Deps tracker;
  tracker.peers = metadata_.peer_index.get();
  tracker.holders = swarm_.holders.get();
  tracker.metainfo = swarm_.metainfo.get();
  tracker.guard = runtime_.gate.get();
  tracker.grants = swarm_.grants.get();
  tracker.announce_limit = config_.tracker.trackerserver.announce_limit;
  tracker.announce_interval = config_.tracker.trackerserver.announce_interval;
  tracker.policy = config_.tracker.peerhandoutpolicy.priority == "default" ? tracker::Policy::kDefault : tracker::Policy::kCompleteness;

  http::Router origin_routes;
  origin::add_routes(origin_routes, origin);
  http::Router public_routes;
  origin::add_routes(public_routes, origin, origin::Door::kShared);
  http::add_health(origin_routes, ready);
  blobs::add_internal_routes(origin_routes, *storage_.blobs);
  add_pauses_route(origin_routes, pause_relay_->pauses());
  blobs::add_passing_on(origin_routes, *runtime_.client, membership_.ring().addresses(config_.origin.port));
  http::Router index_routes;
  build_index::add_routes(index_routes, index);
  registry::add_referrers_route(index_routes, proxy.registry);  // for agents
  registry::add_digest_route(index_routes, proxy.registry);     // the same
  registry::add_mirror_route(index_routes, proxy.registry);     // the same
  add_registries_route(index_routes, *mirrors_);                // the same
  registry::add_manifest_reads(index_routes, proxy.registry);   // for agents, where the build-index's API does not say enough
  hub::add_imports_routes(index_routes, *storage_.hub_importer);
  access::add_join_routes(index_routes, *joining_, runtime_.gate != nullptr);  // the proxy's port has it from here
  http::add_health(index_routes, ready);
  http::Router tracker_routes;
  tracker::add_routes(tracker_routes, tracker);
  if (runtime_.gate) access::add_review_routes(tracker_routes, *runtime_.gate, *runtime_.certificates);
  if (runtime_.gate) teams::add_secret_review_route(tracker_routes, *teams_);
  tracker::add_agents_route(tracker_routes, swarm_.agents, [this](const http::RequestHead& head) {
    if (head.certificate) joining_->observe(*head.certificate);
    tracker::ClusterInfo info;
    info.id = metadata_.cluster_id();
    info.has_preheat = preheat_->has_work();
    info.is_ready = health_.not_ready().empty();
    if (info.is_ready || metadata_.groups->not_ready().empty()) info.policy = metadata_.teams->agent_policy();
    const auto ring = membership_.ring().get();
    for (const auto& member : ring->members()) info.nodes.push_back(membership_.ring().host_of(member.label).value_or(member.host));
    if (runtime_.gate) info.peer_access = runtime_.checks_peers ? "on" : "off";
    return info;
  });
  preheat::add_work_route(tracker_routes, *preheat_);
  http::add_health(tracker_routes, ready);
  http::Router proxy_routes;
  proxy::add_routes(proxy_routes, proxy);
  hub::add_routes(proxy_routes, {.registry = proxy.registry, .imports = storage_.hub_importer.get(), .pool = &*runtime_.pool});
  preheat::add_notification_routes(proxy_routes, *preheat_);
  admin::add_catalog_routes(proxy_routes, *metadata_.client, storage_.manifest_reader());
  console::add_user_routes(proxy_routes, {.status = status_,
                                          .images = {metadata_.client.get(), registry_manifests_.get(), storage_.registry_blobs.get(), registry_referrers_.get()}});
  teams::add_usage_route(proxy_routes, *teams_);
  if (runtime_.gate) {
    add_team_routes(proxy_routes);
    jobs::add_single_job_routes(proxy_routes, {.runner = *jobs_.runner, .scheduler = *jobs_.scheduler, .cluster_jobs = *preheat_, .is_admin_port = false});
  }
  http::add_health(proxy_routes, ready);
  node::add_install_routes(proxy_routes, *storage_.registry_blobs, [this] { return installer(); });
  proxy_routes.merge(index_routes);
  proxy_routes.merge(public_routes);

  using enum http::Writers;
  admin_server_ = server(admin_router(), "admin", admin::spoken_error, kAnybody);
  origin_server_ = server(std::move(origin_routes), "origin", http::plain_error, kCertified);
  tracker_server_ = server(std::move(tracker_routes), "tracker", http::plain_error, kCertified);
  build_index_server_ = server(std::move(index_routes), "build_index", http::plain_error, kCertified);
  proxy_server_ = server(std::move(proxy_routes), "proxy", mixed_error, kCertifiedBesidesRegistry);
}

}  // namespace kraken::node
