#include "src/node/servers.h"

#include <thread>

#include "config/shared_secret.h"
#include "src/base/human.h"
#include "src/base/vitals.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/health/monitor.h"
#include "src/registry/oci/answers.h"

namespace kraken::node {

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
  mirrors_ = std::make_unique<Mirrors>(*external_.backends, config_, [this] {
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
  pause_relay_ =
      std::make_unique<PauseRelay>(external_.backends->pauses(), metadata_.nodes, runtime_.loops->at(0).executor());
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
  admin::add_monitor(*runtime_.watching, status_);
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

Result<Installer> Servers::installer() const {
  Installer out{.config = &config_};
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
  return fetch_command(config_, config::is_every_address(host) ? runtime_.own_address->told().text : host,
                       *runtime_.certificates);
}

}  // namespace kraken::node
