#include "src/node/swarm.h"

#include "src/api/uber.h"
#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/base/metric_values.h"

namespace kraken::node {

namespace {

constexpr Backoff kZonePolls{std::chrono::milliseconds(250), std::chrono::seconds(30)};

p2p::Tuning tuning_of(const config::Scheduler& scheduler) {
  p2p::Tuning tuning;
  tuning.handshake_timeout = scheduler.conn.handshake_timeout;
  tuning.seeder_tti = scheduler.seeder_tti;
  tuning.swarm.connections_max = scheduler.connstate.max_open_conn;
  if (!scheduler.conn.bandwidth.enable) return tuning;
  tuning.egress_bytes_per_second = scheduler.conn.bandwidth.egress_bits_per_sec / 8;
  tuning.ingress_bytes_per_second = scheduler.conn.bandwidth.ingress_bits_per_sec / 8;
  tuning.torrent_egress_bytes_per_second = scheduler.conn.bandwidth.torrent_egress_bits_per_sec / 8;
  tuning.torrent_ingress_bytes_per_second = scheduler.conn.bandwidth.torrent_ingress_bits_per_sec / 8;
  return tuning;
}

p2p::Encryption::Mode encryption_of(const Runtime& runtime) {
  const std::string& setting = runtime.config.p2p.encryption;
  const bool is_required = setting == "auto" ? runtime.gate != nullptr : setting == "on";
  return is_required ? p2p::Encryption::Mode::kRequired : p2p::Encryption::Mode::kOff;
}

PullTotals own_pull_totals() {
  const auto sum = [](const char* name) { return static_cast<std::uint64_t>(metrics::sum_of(name)); };
  return {.upstream_bytes = sum("kraken_blobs_refreshed_bytes_total") + sum("kraken_blobs_passed_through_bytes_total"),
          .direct_bytes = sum("kraken_client_pulled_bytes_total")};
}

}  // namespace

Swarm::Swarm(Runtime& runtime, peers::Membership& membership, Metadata& metadata, Storage& storage)
    : inventory({.agents = agents,
                 .nodes = metadata.nodes,
                 .pool = *runtime.pool,
                 .file = std::filesystem::path(runtime.config.metadata.path) / "agents.json",
                 .counters = own_pull_totals}),
      encryption_(encryption_of(runtime)),
      membership_(membership),
      metadata_(metadata),
      scope_(runtime.workers, runtime.loops->next().executor()) {
  const config::NodeConfig& config = runtime.config;
  inventory.add_workers(scope_);
  tracker::ClusterHolders::Options placement;
  placement.max_replica = config.hashring.max_replica;
  holders = std::make_unique<tracker::ClusterHolders>(
      placement, membership.ring(), membership.ring().addresses(config.origin.peer_port), *metadata.client,
      [&metadata](const std::string& label) { return metadata.liveness->answers(label); });
  metainfo = std::make_unique<tracker::ClusterMetaInfo>(*storage.blobs, *storage.content);
  batcher = std::make_unique<tracker::Batcher>(tracker::BatcherOptions{}, *metadata.peer_index, *metadata.peer_feed,
                                               *metadata.client, runtime.workers, runtime.loops->next().executor());

  pieces = std::make_unique<tracker::OriginPieces>(*storage.blobs, *storage.files, *runtime.pool);
  p2p::SchedulerOptions options;
  options.host = membership.own_host();
  options.listen = &runtime.own_address->listen();
  options.port = config.origin.peer_port;
  options.peer_id = peer_id_of_address(membership.own_host(), config.origin.peer_port);
  options.origin = true;
  options.zone = Zone::named(config.node.zone);
  options.loops = runtime.loops.get();
  options.encryption = {.certificates = runtime.certificates, .mode = [this] { return encryption(); }};
  options.tuning = tuning_of(config.origin.scheduler);
  admission = std::make_unique<p2p::Admission>(
      runtime.certificates,
      [&runtime, &metadata] {
        return p2p::Admission::Rule{.is_on =
                                        runtime.gate ? runtime.checks_peers.load() : !metadata.admittance->admits()};
      },
      metadata.blocks);
  options.admission = admission.get();
  if (runtime.gate) {
    grants = std::make_unique<tracker::Grants>(
        *metainfo, runtime.certificates, [&runtime] { return runtime.checks_peers.load(); },
        [&storage](Digest digest) { return storage.registry_blobs->members(digest); });

    options.sign_capability = [signer = std::make_shared<p2p::Capabilities>(runtime.certificates), id = options.peer_id,
                               host = options.host](const Digest& swarm, const std::string& address) {
      return signer->sign({"", swarm, id, {address, host}, system_clock().wall() + p2p::kCapabilityLasts}).value_or("");
    };
  }
  copy_peer = std::make_unique<tracker::CopyPeer>(*storage.blobs, *storage.content, *holders);
  scheduler = std::make_unique<p2p::Scheduler>(runtime.loops->next(), *runtime.pool, std::move(options), *pieces,
                                               copy_peer.get());
  storage.blobs->set_swarm(
      [this](std::string name, Digest digest) { return copy_peer->join(*scheduler, std::move(name), digest); },
      [this](std::vector<Digest> digests) { return scheduler->release(std::move(digests)); });
  if (config.node.zone.empty()) return;
  scope_.add({.name = "zones",
              .step = [this] { return learn_zones(); },
              .pause = [last = Duration()]() mutable { return jittered(last = kZonePolls.next(last)); }});
}

/// A node that does not respond is no failure here, because `status` reports it.
net::Task<void> Swarm::learn_zones() {
  const auto ring = membership_.ring().get();
  for (const auto& member : ring->members()) {
    const auto context = co_await metadata_.nodes.call(member.label, api::kOrigin.peer_context());
    if (context && holders->set_zone(member.label, Zone::named(context->zone)))
      log::info("node.zone_learned", "label={} zone={}", member.label, context->zone);
  }
  co_return Result<>();
}

net::Task<void> Swarm::reload(const config::NodeConfig& config) {
  return scheduler->reconfigure(tuning_of(config.origin.scheduler));
}

}  // namespace kraken::node
