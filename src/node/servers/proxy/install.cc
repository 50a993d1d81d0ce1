#include "src/node/servers/proxy/install.h"

#include <install_script.h>  // generated: kInstallScript

#include "config/host.h"
#include "http/router.h"
#include "src/api/package.h"
#include "src/api/registry.h"
#include "src/base/hex.h"
#include "src/base/shell_quote.h"
#include "src/core/base64.h"
#include "src/net/certificates.h"
#include "src/registry/content/sender.h"

namespace kraken::proxy {
namespace {

constexpr std::string_view kSettingsMarker = "# CLUSTER SETTINGS\n";

std::string registry_address(const config::NodeConfig& config, const std::string& host) {
  return config::host_with_port(host, config.proxy.balanced_port != 0 ? config.proxy.balanced_port : config.proxy.port);
}

std::string agent_yaml(const Installer& installer) {
  const config::NodeConfig& node = *installer.config;
  return fmt::format(
      "cluster: {{hosts: [\"{}\"]}}\nnode_ports: {{proxy: {}, origin: {}, tracker: {}, build_index: {}}}\n"
      "tls: {{{}}}",
      fmt::join(installer.nodes, "\", \""), node.proxy.port, node.origin.port, node.tracker.port, node.build_index.port,
      installer.ca.empty() ? "server: {disabled: true}" : "dir: /var/lib/kraken/agent/tls");
}

net::Task<void> send_script(http::Exchange& exchange, Result<Installer> installer) {
  KR_CO_CHECK(installer);
  // Also where the port takes plain HTTP: a root shell runs the script, and trusts the CA in it.
  if (!installer->ca.empty() && !exchange.request().way.is_secure)
    co_return fail(
        Code::kInvalidArgument,
        "the install script is served only over TLS; use the command that `kraken cert token --agents` prints");
  std::vector<std::string> registries;
  for (const std::string& host : installer->nodes) registries.push_back(registry_address(*installer->config, host));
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
  const auto permit = content::Permit::for_installer(Repository::parse(api::kPackageRepository).value());
  KR_CO_TRY(const auto source, co_await store.open(permit, installer->package));
  content::Sender sender(exchange, *source);
  KR_CO_CHECK(co_await sender.prepare());
  co_return co_await sender.reply(200, {{"Content-Type", "application/vnd.debian.binary-package"}});
}

}  // namespace

std::string fetch_command(const config::NodeConfig& config, const std::string& host,
                          const net::Certificates& certificates) {
  const auto in_use = certificates.in_use();
  std::vector<std::string> pins;
  for (const char* name : {"server", "external"})  // the node presents either, by the name that is dialled
    if (const auto found = in_use.find(name); found != in_use.end())
      pins.push_back("sha256//" + base64(from_hex(found->second.key).value_or("")));
  const std::string url =
      fmt::format("https://{}{}", registry_address(config, host), api::kCredentials.install_script.path);
  return fmt::format("curl -fsS -k --pinnedpubkey {} {}",
                     pins.size() == 1 ? pins.front() : shell_quote(fmt::to_string(fmt::join(pins, ";"))),
                     url.contains('[') ? shell_quote(url) : url);
}

void add_install_routes(http::Router& router, const content::Store& store,
                        const std::function<Result<Installer>()>& installer) {
  router.add(api::kCredentials.install_script,
             [installer](http::Exchange& exchange) { return send_script(exchange, installer()); });
  router.add(api::kCredentials.install_package,
             [installer, &store](http::Exchange& exchange) { return send_package(exchange, store, installer()); });
}

}  // namespace kraken::proxy
