#include "src/node/runtime.h"

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/base/problem_kinds.h"
#include "src/node/access/founding/administrator.h"
#include "src/node/offline/preflight.h"

namespace kraken::node {

Result<> Runtime::open() {
  KR_CHECK(config::check(config));
  KR_TRY(label, config::own_label(config, config::host_identity()));
  KR_TRY(const auto members, config::members(config));
  loops = std::make_unique<net::Loops>(config.threads.loop_count());
  jobs_loop = &loops->next();
  pool = std::make_unique<net::FilePool>(config.threads.file_count(), config.threads.files_queue);
  if (config.tls.is_generated) {
    renewal = std::make_unique<access::Renewal>(config, label);
    KR_CHECK(renewal->run());
  }
  KR_TRY(certificates, net::Certificates::open(config.tls, "node"));
  KR_CHECK(check_identity());
  if (config.access.is_on()) {
    KR_TRY(gate, access::Gate::open(config.access, certificates, *pool));
    set_peer_access(config);
  }
  http::ClientLimits within;
  within.certificates = certificates;
  client = std::make_unique<http::Client>(*pool, std::move(within));
  own_address = std::make_unique<net::OwnAddress>(offline::address_options(config, members));
  KR_CHECK(net::block_on(loops->at(0).executor(), own_address->look()));
  watching = std::make_unique<net::WorkerScope>(workers, loops->at(0).executor());
  watching->add(own_address->watch());
  watching->add(certificates->watch(*pool));
  if (renewal) watching->add(renewal->watch(*pool));
  if (gate) watching->add(gate->watch(*pool));
  return {};
}

/// The other nodes know this one by its certificate.
Result<void> Runtime::check_identity() const {
  const std::string identity = certificates->identity();
  if (identity.ends_with("/node/" + label) || (config.tls.server.disabled && identity.empty())) return {};
  if (identity.empty() && (certificates->server() == nullptr || net::is_loopback(config.node.host))) return {};
  return fail(Code::kInvalidArgument,
              "certificate {} {}, but this node is {}; run `kraken cert issue node --label {} --host {}`",
              config.tls.with_files_of("node").server.cert.path,
              identity.empty() ? "has no node identity" : "belongs to " + identity, label, label, config.node.host);
}

void Runtime::record_authority() const {
  const auto root = certificates->root();
  if (!root || certificates->identity().empty()) return;
  log::info("tls.authority", "sha256={}", root->fingerprint);
  if (const auto noted = access::TlsDirectory(config).record_authority(root->text); !noted)
    log::warn("tls.authority_not_recorded", "error=\"{}\"", noted.error().detail);
}

net::Task<> Runtime::ensure_administrator(metadata::Settings settings) const {
  KR_CO_TRY(const auto members, config::members(config));
  if (!gate || !config.tls.is_generated || members.front().label != label) co_return Result<>{};
  // The grant must not go to somebody else of that name.
  if (gate->is_in_users_file(access::kAdministrator)) co_return Result<>{};
  const std::filesystem::path password_file = std::filesystem::path(config.tls.dir) / "admin.password";
  constexpr Backoff kRetries{std::chrono::milliseconds(100), std::chrono::seconds(1)};
  std::string logged;
  for (Duration pause = kRetries.min;; pause = kRetries.next(pause)) {
    const auto done = co_await access::create_administrator(settings, password_file, *pool);
    if (done || done.error().code == Code::kCancelled) co_return done;
    if (!done.error().retryable() && std::exchange(logged, done.error().detail) != done.error().detail)
      log::warn("access.no_administrator", "error=\"{}\"", logged);
    KR_CO_CHECK(co_await net::sleep_for(pause));
  }
}

void Runtime::read_certificates() {
  if (renewal) renewal->refresh();
  certificates->refresh();
  if (gate) gate->refresh();
}

void Runtime::set_peer_access(const config::NodeConfig& from) {
  checks_peers = from.p2p.access == "on";
  if (!checks_peers) log::warn("access.open_peers", "what=\"{}\"", kOpenPeersText);
}

void Runtime::reload(const config::NodeConfig& changed) {
  if (gate) {
    set_peer_access(changed);
    if (const auto taken = gate->take(changed.access); !taken)
      log::error("access.not_taken", "what=\"keeping the previous permissions\" error=\"{}\"", taken.error().detail);
  }
}

ExternalServices::ExternalServices(Runtime& runtime)
    : client(std::make_unique<http::Client>(*runtime.pool, http::outbound())),
      backends(std::make_unique<backend::Backends>(backend::Backends::make(runtime.config, *client, *runtime.pool))),
      backend_health(std::make_unique<backend::HealthProbe>(*backends)),
      upstreams(std::make_unique<backend::UpstreamWatch>(*backends)) {
  runtime.watching->add(backend_health->watch());
  runtime.watching->add(upstreams->watch());
}

}  // namespace kraken::node
