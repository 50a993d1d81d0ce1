#include "src/node/runtime.h"

#include "src/admin/health/problems.h"
#include "src/base/log.h"
#include "src/node/placement.h"

namespace kraken::node {

Result<> Runtime::open() {
  KR_CHECK(config::check(config));
  KR_TRY(label, config::own_label(config, config::host_identity()));
  KR_TRY(const auto members, config::members(config));
  loops = std::make_unique<net::Loops>(config.threads.loop_count());
  jobs_loop = &loops->next();
  pool = std::make_unique<net::FilePool>(config.threads.file_count(), config.threads.files_queue);
  KR_TRY(certificates, net::Certificates::open(config.tls, "node"));
  KR_CHECK(check_identity());
  if (config.access.is_on()) {
    KR_TRY(gate, access::Gate::open(config.access, certificates, *pool));
    set_peer_access(config);
  }
  http::ClientLimits within;
  within.certificates = certificates;
  client = std::make_unique<http::Client>(*pool, std::move(within));
  own_address = std::make_unique<net::OwnAddress>(address_options(config, members));
  KR_CHECK(net::block_on(loops->at(0).executor(), own_address->look()));
  watching = std::make_unique<net::Scope>(loops->at(0).executor());
  watching->spawn("node.own_address",
                  own_address->watch(own_address->told(),
                                     [](const net::ToldAddress&) -> net::Task<void> { co_return Result<>{}; }));
  watching->spawn("node.certificates", certificates->watch(*pool));
  if (gate) watching->spawn("node.access", gate->watch(*pool));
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

void Runtime::read_certificates() {
  certificates->refresh();
  if (gate) gate->refresh();
}

void Runtime::set_peer_access(const config::NodeConfig& from) {
  checks_peers = from.p2p.access == "on";
  if (!checks_peers) log::warn("access.open_peers", "what=\"{}\"", admin::kOpenPeers);
}

void Runtime::reload(const config::NodeConfig& changed) {
  if (gate) {
    set_peer_access(changed);
    if (const auto taken = gate->take(changed.access); !taken)
      log::error("access.not_taken", "what=\"keeping the previous permissions\" error=\"{}\"", taken.error().detail);
  } else if (changed.access.is_on()) {
    log::warn("access.next_start", "what=\"authentication stays disabled until this node restarts\"");
  }
}

}  // namespace kraken::node
