#include "src/node/node.h"

#include <utility>

#include "src/node/access/await_settings.h"
#include "src/node/health/outlook.h"
#include "src/base/build_info.h"
#include "src/base/events.h"
#include "src/base/log.h"
#include "src/node/migrations/migrations.h"
#include "src/node/metadata/raft_priority.h"
#include "src/node/servers.h"

namespace kraken::node {

namespace {

template <class Part, class... Arguments>
Result<std::unique_ptr<Part>> open_part(Arguments&&... arguments) {
  auto part = std::make_unique<Part>(std::forward<Arguments>(arguments)...);
  KR_CHECK(part->open());
  return part;
}

}  // namespace

/// Each part is built from those before it, and is null if opening the node failed earlier.
class Node::Impl {
 public:
  std::unique_ptr<Runtime> runtime;
  std::unique_ptr<peers::Membership> membership;
  std::unique_ptr<ExternalServices> external;
  std::unique_ptr<Metadata> metadata;
  std::unique_ptr<Storage> storage;
  std::unique_ptr<BackgroundJobs> jobs;
  std::unique_ptr<Swarm> swarm;
  std::unique_ptr<Health> health;
  std::unique_ptr<Servers> servers;
  std::unique_ptr<migrations::Runner> migrations;

  ~Impl() { stop(); }

  Result<> open(config::NodeConfig config, Metadata::Refusal refuse) {
    KR_TRY(runtime, open_part<Runtime>(std::move(config)));
    KR_TRY(membership, open_part<peers::Membership>(runtime->config, runtime->label, *runtime->certificates, *runtime->own_address));
    external = std::make_unique<ExternalServices>(*runtime);
    KR_TRY(metadata, open_part<Metadata>(*runtime, *membership, *external, std::move(refuse)));
    KR_TRY(storage, open_part<Storage>(*runtime, *membership, *external, *metadata));
    KR_TRY(jobs, open_part<BackgroundJobs>(*runtime, *external, *metadata, *storage));
    swarm = std::make_unique<Swarm>(*runtime, *membership, *metadata, *storage);
    health = std::make_unique<Health>(*runtime, *membership, *external, *metadata, *storage, *jobs);
    KR_TRY(servers, open_part<Servers>(*runtime, *membership, *external, *metadata, *storage, *jobs, *swarm, *health));
    migrations = std::make_unique<migrations::Runner>(migrations::Deps{
        .config = runtime->config,
        .pool = *runtime->pool,
        .nodes = metadata->nodes,
        .own_settings = servers->status().settings,
        .groups = *metadata->groups,
        .port = *metadata->port,
        .client = *metadata->client,
        .leadership = jobs->led_shards,
        .catalog = *storage->catalog,
        .await_setting = [this](std::string name) { return access::wait_until_applied(metadata->nodes, *metadata->client, metadata->settings, std::move(name)); }},
        runtime->workers, *runtime->jobs_loop);
    return {};
  }

  Result<> start() {
    KR_CHECK(servers->start_admin());
    KR_CHECK(swarm->scheduler->start());
    KR_CHECK(servers->start());
    metadata->start();
    runtime->workers.start();
    metadata::prefer_raft_loop();
    health->set_listening();
    events::record("started", runtime->label, fmt::format("version {} ({})", build_version(), build_commit()));
    log::info("node.listening", "label={} host={} words=\"Once all are ready: {}\"", runtime->label,
              runtime->config.node.host,
              health::promise(membership->ring().get()->size(), runtime->config.hashring.max_replica));
    return {};
  }

  void stop() {
    if (std::exchange(stopped_, true) || !runtime) return;
    if (health) health->set_stopping();
    runtime->workers.stop(net::StopStage::kFirst);
    // Transfer leadership while requests are still served, so that none waits for this node after it has gone.
    if (metadata) metadata->groups->drain();
    if (servers) servers->stop();
    runtime->workers.stop(net::StopStage::kMain);
    if (swarm) swarm->scheduler->stop();
    if (servers) servers->stop_admin();
    runtime->workers.stop(net::StopStage::kLast);
    if (storage) storage->blobs->stop();
    if (metadata) metadata->stop();
    // The loops and the pool keep running, because the destructors of the other parts wait on them.
  }

 private:
  bool stopped_ = false;
};

Result<std::unique_ptr<Node>> Node::open(config::NodeConfig config, std::function<void(const Error&)> refuse) {
  auto impl = std::make_unique<Impl>();
  KR_CHECK(impl->open(std::move(config), std::move(refuse)));
  return std::unique_ptr<Node>(new Node(std::move(impl)));
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Node::~Node() = default;
Result<void> Node::start() { return impl_->start(); }
Result<> Node::check_rules(const config::Access& access) const {
  KR_CHECK(impl_->metadata->admittance->check(access));
  return migrations::check_rules(access, *impl_->metadata->store);
}
std::string Node::not_ready() const { return impl_->health->not_ready(); }
std::string Node::takes_no_pushes() const { return impl_->health->takes_no_pushes(); }
const std::string& Node::label() const { return impl_->runtime->label; }
void Node::reload(const config::NodeConfig& config) {
  impl_->runtime->reload(config);
  impl_->health->reload(config);
  impl_->runtime->watching->spawn("node.reload", impl_->swarm->reload(config));
}
Result<> Node::set_hashstate(const config::NodeConfig& config) {
  return impl_->membership->set_hashstate(config, *impl_->metadata->groups);
}
void Node::reload_policy(const config::NodeConfig& config) { impl_->metadata->policy->set_file(config); }
void Node::reload_agent_settings(const config::NodeConfig& config) {
  impl_->servers->reload(config);
  impl_->health->reload(config);
}
net::Loops& Node::loops() { return *impl_->runtime->loops; }
net::Workers& Node::workers() { return impl_->runtime->workers; }
void Node::read_certificates() { impl_->runtime->read_certificates(); }
void Node::stop() { impl_->stop(); }

}  // namespace kraken::node
