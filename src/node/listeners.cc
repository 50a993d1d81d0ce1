// Which port answers what. Every role has a router of its own; the proxy's address serves the build-index's and the
// origin's public paths too, so that one address is enough (design §3).

#include "http/errors.h"
#include "http/health.h"
#include "http/router.h"
#include "src/access/join_routes.h"
#include "src/access/review_routes.h"
#include "src/access/token_route.h"
#include "src/admin/collection.h"
#include "src/admin/inspect.h"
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
#include "src/net/deadline.h"
#include "src/node/impl.h"
#include "src/origin/routes.h"
#include "src/proxy/routes.h"
#include "src/registry/answers.h"
#include "src/remotes/routes.h"
#include "src/tracker/routes.h"

namespace kraken::node {
namespace {

http::Answer mixed_error(const http::RequestHead& head, const Error& error) {
  return registry::is_registry_path(head.path) ? registry::error_answer(head, error) : http::plain_error(head, error);
}

}  // namespace

std::unique_ptr<http::Server> Node::Impl::server(http::Router router, const std::string& name, http::ErrorWriter writer, http::Writers writers) {
  if (gate_) access::add_token_route(router, gate_);
  return std::make_unique<http::Server>(*loops_, *pool_, std::move(router), http_limits_, std::move(writer), name,
                                        http::Security{.certificates = certificates_, .writers = writers, .guard = gate_});
}

http::Router Node::Impl::admin_router() {
  http::Router router;
  admin::Health health;
  health.ready = [this]() -> Result<> {
    std::string waits_for = not_ready();
    if (waits_for.empty()) return {};
    return std::unexpected(Error{Code::kUnavailable, std::move(waits_for)});
  };
  health.note = [this] { return takes_no_pushes(); };
  admin::StatusDeps status;
  status.groups = groups_.get();
  status.client = client_.get();
  status.self = label_;
  status.members = [this] { return status_members(); };
  status.may_be_gone = [this](const std::string& label) { return forget_left(label); };
  status.addresses = ways(config_.admin.port);
  status.condition = [this] { return condition(); };
  status.max_replica = config_.hashring.max_replica;
  status.hash = config_.hashring.hash;
  status.incarnation = incarnation_;
  status.blob_store = blob_store_->id().str();
  status.roles = {{"proxy", config_.proxy.port},   {"origin", config_.origin.port}, {"peer", config_.origin.peer_port},
                  {"tracker", config_.tracker.port}, {"build_index", config_.build_index.port}, {"raft", config_.raft.port},
                  {"admin", config_.admin.port}};
  status.swarm = [this] { return admin::SwarmSeen{peer_index_->agents(), peer_index_->torrents()}; };
  status.agents = [this] {
    std::vector<admin::AgentSeen> seen;
    for (tracker::Agents::Agent& agent : agents_.list())
      seen.push_back({std::move(agent.name), std::move(agent.address), std::move(agent.problem), agent.heard, agent.port});
    return seen;
  };
  status.uploads = [this] { return blobs_->sessions(); };
  status.repair = [this] { return admin::repair_json(*repair_, *scrubber_); };
  status.started = started_;
  health.measure = [status] { admin::measure(status); };
  admin::add_process_routes(router, std::move(health));
  admin::add_ring_routes(router, *groups_, label_);
  admin::RepairDeps repair;
  repair.repair = repair_.get();
  repair.scrubber = scrubber_.get();
  repair.client = client_.get();
  repair.self = label_;
  repair.members = [this] {
    std::vector<admin::StatusMember> members = status_members();
    std::erase_if(members, [](const admin::StatusMember& member) { return member.leaves; });
    return members;
  };
  repair.addresses = status.addresses;
  repair.shards = shards_.count();
  admin::add_repair_routes(router, std::move(repair));
  admin::add_status_routes(router, std::move(status));
  admin::TaskDeps tasks{.metadata = metadata_.get(), .repair = backend_repair_.get()};
  if (write_back_) tasks.backend_of = [this](const metadata::state::TaskRow& row) { return write_back_->backend_of(row); };
  admin::add_task_routes(router, std::move(tasks));
  admin::add_collection_routes(router, {.metadata = metadata_.get(), .blobs = blobs_.get(), .is_disabled = config_.gc.disabled});
  admin::add_repository_routes(router, *metadata_, manifest_reader(), [this] { return blobs_->push_load(); });
  admin::add_retention_routes(router, *metadata_, *retention_);
  admin::add_rights_routes(router, {.metadata = metadata_.get(),
                                    .gate = gate_.get(),
                                    .client = client_.get(),
                                    .self = label_,
                                    .nodes =
                                        [this] {
                                          std::vector<std::string> labels;
                                          for (const admin::StatusMember& member : status_members()) labels.push_back(member.label);
                                          return labels;
                                        },
                                    .addresses = ways(config_.admin.port)});
  admin::add_inspect_routes(router, *store_, *pool_);
  remotes::add_routes(router, *comparison_);
  blobs::add_passing_on(router, *client_, ring_.addresses(config_.admin.port));
  return router;
}

void Node::Impl::make_servers() {
  const auto ready = [this]() -> Result<> {
    std::string waits_for = not_ready();
    if (waits_for.empty()) return {};
    return std::unexpected(Error{Code::kUnavailable, std::move(waits_for)});
  };

  origin::Context origin{.blobs = *blobs_, .client = *client_, .addresses = ways(config_.origin.port), .healthy = {}, .peer_context = {}};
  origin.healthy = [this](const std::string& label) { return liveness_->answers(label); };
  const origin::PeerContext context{.ip = own_host(),
                                    .port = config_.origin.peer_port,
                                    .peer_id_hex = peer_id_of_address(own_host(), config_.origin.peer_port).hex(),
                                    .zone = {},
                                    .cluster = {}};
  origin.peer_context = [context] { return context; };
  origin.to_remote = [this](std::string name, Digest digest, std::string to) {
    return net::on(tasks_loop_->executor(), replication_->send_blob(std::move(name), digest, std::move(to)));
  };

  build_index::Deps index;
  index.tags = tags_.get();
  if (config_.node.tags == registry::kTagsWithoutQuorum) index.reads = build_index::Reads::kWithoutQuorum;
  index.replicas = registry_replicas_.get();
  index.pulls = pulls_.get();
  index.replicate = [this](QualifiedTag tag) { return replication_->send_again(std::move(tag)); };
  static_assert(blob::Store::kSmallBytes <= registry::kEnclosedBytesMax, "agents take no longer answer");
  index.manifest_at_hand = [this](const Digest& digest) { return blob_store_->recent(digest); };
  index.origin_address = config::host_with_port(own_host(), config_.origin.port);

  proxy::Deps proxy;
  proxy.registry = {registry_blobs_.get(), registry_blobs_.get(), registry_manifests_.get(), registry_manifests_.get(), registry_referrers_.get(),
                    registry_aliases_.get(), registry_replicas_.get(), gate_.get(), pulls_.get(), mirrors_.get()};
  proxy.prefetch_bytes_min = config_.proxy.server.prefetch_min_blob_size;
  proxy.prefetch_bytes_max = config_.proxy.server.prefetch_max_blob_size;

  tracker::Deps tracker;
  tracker.peers = peer_index_.get();
  tracker.holders = holders_.get();
  tracker.metainfo = metainfo_.get();
  tracker.guard = gate_.get();
  tracker.grants = grants_.get();
  tracker.announce_limit = config_.tracker.trackerserver.announce_limit;
  tracker.announce_interval = config_.tracker.trackerserver.announce_interval;
  tracker.policy = config_.tracker.peerhandoutpolicy.priority == "default" ? tracker::Policy::kDefault : tracker::Policy::kCompleteness;

  http::Router origin_routes;
  origin::add_routes(origin_routes, origin);
  http::Router public_routes;
  origin::add_routes(public_routes, origin, origin::Door::kShared);
  http::add_health(origin_routes, ready);
  blobs::add_internal_routes(origin_routes, *blobs_);
  blobs::add_passing_on(origin_routes, *client_, ring_.addresses(config_.origin.port));
  http::Router index_routes;
  build_index::add_routes(index_routes, index);
  registry::add_referrers_route(index_routes, proxy.registry);  // for agents
  registry::add_digest_route(index_routes, proxy.registry);     // the same
  registry::add_mirror_route(index_routes, proxy.registry);     // the same
  registry::add_manifest_reads(index_routes, proxy.registry);   // for agents, where the build-index's API does not say enough
  access::add_join_routes(index_routes, *joining_, gate_ != nullptr);  // the proxy's port has it from here
  http::add_health(index_routes, ready);
  http::Router tracker_routes;
  tracker::add_routes(tracker_routes, tracker);
  if (gate_) access::add_review_routes(tracker_routes, *gate_, *certificates_);
  tracker::add_agents_route(tracker_routes, agents_, [this](const http::RequestHead& head) {
    if (head.certificate) joining_->observe(*head.certificate);
    tracker::ClusterInfo info;
    info.is_ready = not_ready().empty();
    const auto ring = ring_.get();
    for (const auto& member : ring->members()) info.nodes.push_back(ring_.host_of(member.label).value_or(member.host));
    if (gate_) info.peer_access = checks_peers_ ? "on" : "off";
    return info;
  });
  http::add_health(tracker_routes, ready);
  http::Router proxy_routes;
  proxy::add_routes(proxy_routes, proxy);
  http::add_health(proxy_routes, ready);
  node::add_install_routes(proxy_routes, *registry_blobs_, [this] { return installer(); });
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
