#include "src/node/servers/admin/cluster/ring_routes.h"

#include "consensus/group/node.h"
#include "consensus/group/system_state.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/node/metadata/client.h"
#include "src/node/peers/nodes.h"

namespace kraken::admin {
namespace {

/// Who types this reads the answer in a terminal.
template <class T>
std::unexpected<Error> refusal(Result<T> refused) {
  refused.error().detail += '\n';
  return std::unexpected(std::move(refused).error());
}

net::Task<std::string> release(const health::StatusDeps& cluster, api::Ring::Shard request) {
  const std::uint64_t shard = request.shard;
  if (shard > UINT16_MAX) co_return fail(Code::kInvalidArgument, "invalid shard parameter; for example ?shard=3\n");
  if (!cluster.groups->release(kv::ShardId{static_cast<std::uint16_t>(shard)}))
    co_return fail(Code::kConflict, "shard {} is not fenced on {}\n", shard, cluster.self);
  co_return fmt::format("{} serves shard {} again\n", cluster.self, shard);
}

net::Task<std::string> replace_here(const health::StatusDeps& cluster, api::Ring::Label request) {
  if (auto done = co_await cluster.groups->replace(request.label); !done) co_return refusal(std::move(done));
  co_return request.label + " is replaced and is restoring its data; follow progress with `kraken status`\n";
}

net::Task<std::string> replace(const health::StatusDeps& cluster, api::Ring::Label request) {
  if (request.label.empty())
    co_return fail(Code::kInvalidArgument, "missing label parameter; for example ?label=origin2\n");
  if (cluster.groups->ring()->epoch != 0) co_return co_await replace_here(cluster, request);
  // This is the replacement itself, which is no member yet and cannot decide.
  Result<std::string> response = fail(Code::kUnavailable, "this node is not in a cluster yet");
  for (const peers::Member& member : cluster.nodes->members()) {
    if (member.label == cluster.self) continue;
    auto next = co_await cluster.nodes->call(member.label, api::kRing.replace_here(request));
    if (next) co_return next;
    if (response.error().retryable()) response = std::move(next);
  }
  co_return refusal(std::move(response));
}

/// A node that has not joined cannot authenticate users, so it names those that can.
std::string list_contacts(const health::StatusDeps& cluster) {
  std::string hosts;
  for (const peers::Member& member : cluster.nodes->members())
    if (cluster.groups->ring()->epoch == 0 && member.label != cluster.self) hosts += member.host + "\n";
  return hosts;
}

net::Task<std::string> adopt(const health::StatusDeps& cluster, api::Ring::Force request) {
  if (!request.force)
    co_return fail(Code::kInvalidArgument,
                   "rings are adopted automatically; pass ?force=true to override the safety checks\n");
  cluster.groups->force_adoption();
  co_return cluster.self + " skips the ring safety checks for 30 s\n";
}

net::Task<std::string> finish_rollout(const health::StatusDeps& cluster) {
  const std::uint32_t next = group::kKnownVersion;
  if (auto serving = cluster.metadata->may_propose(); !serving) co_return refusal(std::move(serving));
  if (auto raised = co_await cluster.groups->raise_version(next); !raised) co_return refusal(std::move(raised));
  co_return fmt::format("cluster version {} is active; older binaries can no longer join\n", next);
}

}  // namespace

void add_ring_routes(http::Router& router, const health::StatusDeps& cluster) {
  const api::Binder serve(router, std::cref(cluster));
  serve(api::kRing.contacts, list_contacts);
  serve(api::kRing.replace, replace);
  serve(api::kRing.replace_here, replace_here);
  serve(api::kRing.adopt, adopt);
  serve(api::kRing.finish_rollout, finish_rollout);
  serve(api::kRing.release, release);
}

}  // namespace kraken::admin
