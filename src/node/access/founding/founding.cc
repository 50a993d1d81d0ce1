#include "src/node/access/founding/founding.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "config/load.h"
#include "http/server.h"
#include "src/api/binder.h"
#include "src/api/registry.h"
#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/parallel.h"
#include "src/net/pki_files.h"
#include "src/net/scope.h"
#include "src/net/workers.h"

namespace kraken::access {
namespace {

constexpr Duration kOfferWaitMax = std::chrono::seconds(5);
constexpr Duration kPauseAfterDenial = std::chrono::seconds(10);  // or the other node would throttle this one
constexpr const char* kLostAuthorityPage = "docs/guides/tls.md#lost-or-leaked-keys";

Result<std::shared_ptr<net::Certificates>> temporary_certificates(const std::string& label) {
  const WallTime now = system_clock().wall();
  KR_TRY(const ClusterKeys keys, ClusterKeys::create(now));
  const net::CertificateRequest request{
      .role = "node", .label = label, .hosts = {"localhost"}, .lifetime = net::kAuthorityLifetime};
  KR_TRY(const net::Issued own, net::issue(keys.signer(), request, now));
  return net::Certificates::in_memory({.certificate = {.path = "the temporary certificate", .text = own.certificate},
                                       .key = {.path = "the temporary key", .text = own.key},
                                       .passphrase = {},
                                       .authorities = {keys.signer().certificate}});
}

Result<> found_cluster(const TlsDirectory& directory) {
  KR_TRY(const ClusterKeys keys, ClusterKeys::create(system_clock().wall()));
  KR_CHECK(directory.store(keys));
  log::info("tls.authority_created", "directory={} what=\"keep a copy of it, apart from the backups\"",
            directory.path().string());
  return {};
}

/// The admin port of a node that has not opened yet.
class WaitingServer {
 public:
  WaitingServer(net::OwnAddressOptions addresses, net::Loops& loops)
      : loops_(loops), address_(std::move(addresses)), watching_(workers_, loops.at(0).executor()) {}
  WaitingServer(const WaitingServer&) = delete;
  WaitingServer& operator=(const WaitingServer&) = delete;

  Result<> start(KeysExchange& exchange, std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool,
                 std::uint16_t port) {
    http::Router router;
    exchange.add_routes(router);
    for (const http::Route& route : {api::kProbes.node_livez, api::kProbes.node_health})
      router.add(route, [](http::Exchange& request) { return api::reply_text(request, "OK\n"); });
    for (const http::Route& route : {api::kProbes.node_readyz, api::kProbes.node_readiness, api::kProbes.servingz})
      router.add(route, [this](http::Exchange&) { return api::failure(unavailable()); });
    http::Security security{.certificates = std::move(certificates)};
    security.rules.push_back(
        {[](const http::Operation& operation) { return operation.route.action == http::Action::kReject; },
         [this](http::Operation&) { return refuse(); }});
    server_.emplace(loops_, pool, std::move(router), http::Limits{}, nullptr, "admin", std::move(security));

    KR_CHECK(net::block_on(loops_.at(0).executor(), address_.look()));
    watching_.add(address_.watch());
    workers_.start();
    return server_->listen(address_.listen(), port);
  }

  void set_waits_for(std::string text) {
    const std::scoped_lock lock(mutex_);
    waits_for_ = std::move(text);
  }

 private:
  Error unavailable() {
    const std::scoped_lock lock(mutex_);
    return {Code::kUnavailable, "waiting for " + waits_for_};
  }
  net::Task<http::Refusal> refuse() { co_return std::unexpected(unavailable()); }

  net::Loops& loops_;
  std::mutex mutex_;
  std::string waits_for_ = "the cluster's CA";  // guarded by mutex_
  net::OwnAddress address_;
  std::optional<http::Server> server_;
  net::Workers workers_;
  net::WorkerScope watching_;
};

/// Asks all other nodes at once.
class OfferPoll {
 public:
  OfferPoll(const KeysExchange& exchange, std::vector<config::Member> others, std::uint16_t port)
      : exchange_(exchange), others_(std::move(others)), port_(port), denials_(others_.size()) {}

  net::Task<std::vector<NodeOffer>> run() {
    std::vector<net::Task<KeysOffer>> tasks;
    for (std::size_t i = 0; i < others_.size(); ++i) tasks.push_back(ask(i));
    auto offers = co_await net::parallel(std::move(tasks), others_.size());
    std::vector<NodeOffer> round;
    for (std::size_t i = 0; i < others_.size(); ++i) round.push_back({others_[i].label, std::move(offers[i])});
    co_return round;
  }

 private:
  struct LastDenial {
    Error error;
    MonotonicTime until;
  };

  net::Task<KeysOffer> ask(std::size_t index) {
    std::optional<LastDenial>& denial = denials_[index];
    if (denial && system_clock().monotonic() < denial->until) co_return std::unexpected(denial->error);
    const config::Member& member = others_[index];
    auto asking = exchange_.ask({member.host, port_}, member.label);
    auto offer = co_await net::with_deadline(kOfferWaitMax, std::move(asking), member.host);
    if (!offer && (offer.error().code == Code::kDenied || offer.error().code == Code::kOverloaded))
      denial = LastDenial{offer.error(), system_clock().monotonic() + kPauseAfterDenial};
    co_return offer;
  }

  const KeysExchange& exchange_;
  const std::vector<config::Member> others_;
  const std::uint16_t port_;
  std::vector<std::optional<LastDenial>> denials_;
};

}  // namespace

std::string awaited_after(const std::vector<NodeOffer>& round, const std::string& label) {
  std::vector<std::string> lost;
  std::string failures;
  for (const auto& [node, offer] : round) {
    if (!offer) failures += fmt::format("; {}: {}", node, offer.error().detail);
    if (offer && offer->had_authority) lost.push_back(node);
  }
  if (!lost.empty())
    return fmt::format("a node that has the cluster's CA, which is lost on {} (see {}){}", fmt::join(lost, ", "),
                       kLostAuthorityPage, failures);
  if (round.front().label != label)
    return fmt::format("the cluster's CA, which {} creates once all nodes run{}", round.front().label, failures);
  return failures.empty() ? "" : "the other nodes, to learn whether the cluster has a CA" + failures;
}

Result<> obtain_cluster_keys(const config::NodeConfig& config, const std::string& label,
                             net::OwnAddressOptions addresses, net::Loops& loops, const FoundingPause& pause) {
  const TlsDirectory directory(config);
  const auto present = directory.read();
  if (present) return {};
  KR_TRY(const bool had_authority, directory.had_authority());
  KR_TRY(auto others, config::members(config));
  std::erase_if(others, [&](const config::Member& member) { return member.label == label; });
  if (others.empty() && !had_authority) return found_cluster(directory);
  if (others.empty())
    return fail(Code::kInvalidArgument,
                "this node has had a CA, so it creates no other: {}. Restore {} from your copy, or set tls.dir to the "
                "certificates that it has used. To start with a new CA, delete that directory and {} (see {})",
                present.error().detail, directory.path().string(), directory.record_path().string(),
                kLostAuthorityPage);
  if (had_authority) log::warn("tls.authority_lost", "error=\"{}\"", present.error().detail);

  KR_TRY(const auto certificates, temporary_certificates(label));
  net::FilePool pool(1, 64, "founding");
  KeysExchange exchange(config, label, certificates, pool);
  OfferPoll poll(exchange, std::move(others), config.admin.port);
  WaitingServer server(std::move(addresses), loops);
  KR_CHECK(server.start(exchange, certificates, pool, config.admin.port));
  while (!directory.read()) {  // an operator may restore it meanwhile
    KR_TRY(auto round, net::block_on(loops.at(0).executor(), poll.run()));
    for (const auto& [node, offer] : round) {
      if (!offer || !offer->keys) continue;
      KR_CHECK(directory.store(*offer->keys));
      log::info("tls.authority_received", "from={}", node);
      return {};
    }
    KR_TRY(const bool has_lost, directory.had_authority());
    round.push_back({label, KeysOffer{.had_authority = has_lost}});
    std::ranges::sort(round, {}, &NodeOffer::label);
    const std::string waits_for = awaited_after(round, label);
    if (waits_for.empty()) return found_cluster(directory);
    server.set_waits_for(waits_for);
    if (!pause(waits_for)) return fail(Code::kCancelled, "stopped while waiting for the cluster's CA");
  }
  return {};
}

}  // namespace kraken::access
