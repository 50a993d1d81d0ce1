#include "src/node/install.h"

#include <install_script.h>  // generated: kInstallScript

#include "config/host.h"
#include "http/router.h"
#include "src/api/registry.h"
#include "src/base/shell_quote.h"
#include "src/content/sender.h"

namespace kraken::node {
namespace {

constexpr std::string_view kSettingsMarker = "# CLUSTER SETTINGS\n";

std::string agent_yaml(const Installer& installer) {
  const config::NodeConfig& node = *installer.config;
  return fmt::format(
      "cluster: {{hosts: [\"{}\"]}}\nnode_ports: {{proxy: {}, origin: {}, tracker: {}, build_index: {}}}\n"
      "p2p: {{encryption: {}}}\ntls: {{{}}}",
      fmt::join(installer.nodes, "\", \""), node.proxy.port, node.origin.port, node.tracker.port, node.build_index.port,
      node.p2p.encryption, installer.ca.empty() ? "server: {disabled: true}" : "dir: /var/lib/kraken/agent/tls");
}

net::Task<void> send_script(http::Exchange& exchange, Result<Installer> installer) {
  KR_CO_CHECK(installer);
  const auto& proxy = installer->config->proxy;
  std::vector<std::string> registries;
  for (const std::string& host : installer->nodes)
    registries.push_back(config::host_with_port(host, proxy.balanced_port != 0 ? proxy.balanced_port : proxy.port));
  std::string script(kInstallScript);
  script.replace(script.find(kSettingsMarker), kSettingsMarker.size(),
                 fmt::format("defaults={}\n  registries={}\n  sha256={}\n  ca={}\n  cluster_yaml={}\n",
                             shell_array(installer->defaults), shell_array(registries), installer->package.hex(),
                             shell_quote(installer->ca), shell_quote(agent_yaml(*installer))));
  http::Headers headers{{"Content-Type", "text/plain; charset=utf-8"}, {"Cache-Control", "no-store"}};
  co_return co_await exchange.reply(200, std::move(headers), std::move(script));
}

net::Task<void> send_package(http::Exchange& exchange, const content::Store& store, Result<Installer> installer) {
  KR_CO_CHECK(installer);
  const auto permit = content::Permit::for_installer(Repository::parse(kPackageRepository).value());
  KR_CO_TRY(const auto source, co_await store.open(permit, installer->package));
  content::Sender sender(exchange, *source);
  KR_CO_CHECK(co_await sender.prepare());
  co_return co_await sender.reply(200, {{"Content-Type", "application/vnd.debian.binary-package"}});
}

}  // namespace

void add_install_routes(http::Router& router, const content::Store& store,
                        const std::function<Result<Installer>()>& installer) {
  router.add(api::kCredentials.install_script,
             [installer](http::Exchange& exchange) { return send_script(exchange, installer()); });
  router.add(api::kCredentials.install_package,
             [installer, &store](http::Exchange& exchange) { return send_package(exchange, store, installer()); });
}

}  // namespace kraken::node
