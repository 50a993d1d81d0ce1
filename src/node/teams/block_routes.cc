// `kraken block` and `kraken unblock`.

#include "http/request_info.h"
#include "src/api/uber.h"
#include "src/base/printable.h"
#include "src/node/metadata/settings.h"
#include "src/node/teams/routes.h"

namespace kraken::teams {
namespace {

using http::RequestHead;

constexpr std::size_t kBlocksMax = 5000;  // every agent holds them
constexpr std::size_t kReasonBytesMax = 200;

/// The manifests that an index lists. kNotFound if no repository has or had the digest.
net::Task<std::vector<Digest>> children_of(Context& context, Digest digest) {
  KR_CO_TRY(const auto users, co_await context.metadata.blobs.get_users(digest));
  if (users.empty()) co_return fail(Code::kNotFound, "no repository has {}", digest);
  KR_CO_TRY(const auto blob, co_await context.metadata.blobs.get(digest));
  std::vector<Digest> children;
  if (blob.row && blob.row->size > kManifestBytesMax) co_return children;
  for (const auto& user : users) {
    KR_CO_TRY(const auto found, co_await context.metadata.manifests.get(user.repository, digest));
    if (found.row && !found.row->opaque())
      co_return Manifest::is_index_type(found.row->media_type) ? found.row->references : children;
  }
  if (!blob.readable()) co_return children;
  // A deleted index may still be in the agents' caches.
  KR_CO_TRY(const std::string body, co_await context.read_manifest(users.front().repository, digest));
  const auto manifest = Manifest::parse(body, "").value_or(Manifest());
  for (const Descriptor& reference : manifest.references)
    if (reference.is_child()) children.push_back(reference.digest);
  co_return children;
}

net::Task<Applied> block(Context& context, const RequestHead& head, api::Teams::Block request) {
  KR_CO_TRY(const Digest root, co_await digest_parameter(context, request.digest));
  Block row{.reason = printable(request.reason), .by = http::actor_of(head), .at = system_clock().wall()};
  if (row.reason.empty() || row.reason.size() > kReasonBytesMax)
    co_return fail(Code::kInvalidArgument, "give a reason of 1 to {} bytes", kReasonBytesMax);
  const std::string prefix = metadata::kBlocks.of(root.str() + "/");
  const std::size_t others = context.service.blocks().size();
  Applied applied;
  std::vector<Digest> covered{root};
  for (std::size_t i = 0; i < covered.size(); ++i) {
    if (others + i >= kBlocksMax)
      co_return fail(Code::kTooLarge, "at most {} digests can be blocked; unblock some, and run this again",
                     kBlocksMax);
    row.digest = applied.digests.emplace_back(covered[i].str());
    KR_CO_CHECK(co_await context.metadata.settings().put(metadata::kBlocks.of(root.str() + "/" + row.digest), row));
    row.index = root.str();
    const auto children = co_await children_of(context, covered[i]);
    if (!children && children.error().code != Code::kNotFound)
      co_return std::unexpected(
          children.error().within(row.digest + " is blocked, but could not be checked for platforms"));
    if (!children && i == 0) applied.warning = children.error().detail + "; if it is an index, block its platforms too";
    for (const Digest& child : children.value_or(std::vector<Digest>()))
      if (!std::ranges::contains(covered, child)) covered.push_back(child);
  }
  co_return co_await await_nodes(context, prefix, std::move(applied));
}

net::Task<Applied> unblock(Context& context, api::Teams::Block request) {
  KR_CO_TRY(const Digest root, co_await digest_parameter(context, request.digest));
  const std::string prefix = metadata::kBlocks.of(root.str() + "/");
  KR_CO_TRY(const auto rows, co_await context.metadata.settings().list(prefix));
  Applied applied{.warning = rows.empty() ? root.str() + " was not blocked" : ""};
  for (const auto& row : rows) {
    KR_CO_CHECK(co_await context.metadata.settings().erase(row.name));
    applied.digests.push_back(row.name.substr(prefix.size()));
  }
  for (const Block& other : context.service.blocks())
    if (other.digest == root.str() && !other.index.empty())
      co_return fail(Code::kConflict, "{} stays blocked with its index; unblock {}", other.digest, other.index);
  co_return co_await await_nodes(context, prefix, std::move(applied));
}

/// A POST also asks the agents that are out of date for an early heartbeat.
net::Task<Blocks> list_blocks(Context& context, const RequestHead& head) {
  KR_CO_TRY(health::Fleet fleet, co_await context.agents.list());
  Blocks all{.blocks = context.service.blocks(), .agents = fleet.agents.size(), .unanswered = fleet.unanswered};
  const auto has_confirmed = [policy = context.service.agent_policy()](const health::FleetAgent& agent) {
    return agent.policy == policy->version;
  };
  std::erase_if(fleet.agents, has_confirmed);
  std::erase_if(fleet.absent, has_confirmed);
  all.missing = fleet.missing();
  for (const health::FleetAgent& agent : fleet.agents) all.unconfirmed.push_back(agent.title());
  if (head.method == http::Method::kPost)
    KR_CO_CHECK(co_await context.agents.call_each(std::move(fleet.agents), api::kAgentApi.heartbeat(),
                                                  std::chrono::seconds(5)));
  co_return all;
}

}  // namespace

void add_block_routes(const Binder& serve) {
  serve(api::kTeams.blocks, list_blocks);
  serve(api::kTeams.announce_blocks, list_blocks);
  serve(api::kTeams.block, block);
  serve(api::kTeams.unblock, unblock);
}

}  // namespace kraken::teams
