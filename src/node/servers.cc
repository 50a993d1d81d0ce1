#include "src/node/servers.h"

#include <thread>

#include "config/shared_secret.h"
#include "src/registry/answers.h"

namespace kraken::node {

Result<> Servers::open() {
  shared_settings_ = std::make_unique<SharedSettings>(*metadata_.client);
  KR_TRY(const std::string shared_secret, config::shared_secret());
  joining_ = std::make_unique<access::Joining>(
      access::Joining::Options{.folder = config_.tls.dir,
                               .shared_secret = shared_secret,
                               .node_addresses = [this] { return membership_.node_addresses(); }},
      runtime_.certificates, *shared_settings_, *runtime_.pool, runtime_.loops->at(0).executor());
  registry_manifests_ = std::make_unique<proxy::ClusterManifests>(
      *metadata_.client, *storage_.registry_blobs, *storage_.registry_blobs,
      config_.node.tags == registry::kTagsWithoutQuorum, storage_.backend_names.get());
  registry_aliases_ = std::make_unique<proxy::ClusterAliases>(*metadata_.client);
  mirrors_ = std::make_unique<Mirrors>(external_.backends.get(), config_.registry.reject_unknown_ns);
  registry_replicas_ = std::make_unique<proxy::ClusterReplicas>(*metadata_.client);
  registry_referrers_ = std::make_unique<proxy::ClusterReferrers>(*metadata_.client, *registry_manifests_,
                                                                  config_.node.tags == registry::kTagsWithoutQuorum);
  tags_ = std::make_unique<build_index::ClusterTags>(*metadata_.client, *storage_.registry_blobs,
                                                     storage_.backend_names.get());
  preheat_ = std::make_unique<preheat::Service>(
      preheat::Deps{.metadata = *metadata_.client,
                    .settings_changed = metadata_.settings,
                    .leads = [this] { return metadata_.groups->status(group::kSystemShard).serving; },
                    .blobs = *storage_.blobs,
                    .images = {.manifests = registry_manifests_.get(), .aliases = registry_aliases_.get()},
                    .agents = swarm_.agents,
                    .ring = membership_.ring(),
                    .client = *runtime_.client,
                    .admin_addresses = metadata_.ways(config_.admin.port),
                    .executor = runtime_.jobs_loop->executor()});
  make_servers();
  return {};
}

Result<> Servers::start_admin() {
  KR_CHECK(admin_server_->listen(runtime_.own_address->listen(), config_.admin.port));
  return {};
}

Result<> Servers::start() {
  preheat_->start();
  net::ListenAddresses& host = runtime_.own_address->listen();
  KR_CHECK(origin_server_->listen(host, config_.origin.port));
  KR_CHECK(tracker_server_->listen(host, config_.tracker.port));
  if (config_.tracker.balanced_port != 0) KR_CHECK(tracker_server_->listen(host, config_.tracker.balanced_port));
  KR_CHECK(build_index_server_->listen(host, config_.build_index.port));
  KR_CHECK(proxy_server_->listen(host, config_.proxy.port));
  if (config_.proxy.balanced_port != 0) KR_CHECK(proxy_server_->listen(host, config_.proxy.balanced_port));
  runtime_.watching->spawn("node.joining", joining_->watch());
  runtime_.watching->spawn("node.agent_names", joining_->reserve_names());
  return {};
}

void Servers::stop() {
  preheat_->stop();
  std::vector<std::thread> stopping;
  for (http::Server* server :
       {proxy_server_.get(), build_index_server_.get(), tracker_server_.get(), origin_server_.get()}) {
    stopping.emplace_back([this, server] { server->stop(config_.http.drain); });
  }
  for (std::thread& thread : stopping) thread.join();
}

void Servers::stop_admin() { admin_server_->stop(std::chrono::milliseconds(200)); }

void Servers::set_install_package(std::string digest) {
  const std::scoped_lock lock(install_mutex_);
  install_package_ = std::move(digest);
}

Result<Installer> Servers::installer() const {
  Installer out{.config = &config_};
  for (const admin::StatusMember& member : membership_.status_members())
    if (!member.leaves) out.nodes.push_back(member.host);
  if (runtime_.certificates->server() != nullptr) {
    KR_TRY(out.ca, joining_->authority());
  }
  const std::scoped_lock lock(install_mutex_);
  if (install_package_.empty())
    return fail(Code::kNotFound, "install.package is not set on this node; see docs/start/ssh.md");
  KR_TRY(out.package, Digest::parse(install_package_));
  return out;
}

}  // namespace kraken::node
