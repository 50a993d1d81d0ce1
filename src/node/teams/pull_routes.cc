// `kraken explain pull`: how long the hosts that pulled an image took, and how much of that an upstream caused.

#include <set>

#include "http/request_info.h"
#include "src/api/uber.h"
#include "src/base/human.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/teams/pullers.h"

namespace kraken::teams {
namespace {

using Fetch = admin::Fetches::Fetch;

constexpr std::size_t kAgentsAskedMax = 512;
constexpr std::size_t kBlobsAskedMax = 400;  // their prefixes must fit into a request line

admin::Fetches own_fetches(Context& context, const api::Teams::OfRepository& request) {
  return context.blobs.cache.fetches().of(request.repository);
}

/// Of the largest blobs, if there are too many.
net::Task<std::string> prefixes_of(metadata::Client& metadata, Repository repository, std::vector<Digest> blobs) {
  std::vector<metadata::state::ShareRow> shares(blobs.size());
  if (blobs.size() > kBlobsAskedMax) {
    KR_CO_TRY(shares, co_await metadata::shares_of(metadata, std::move(repository), blobs));
  }
  std::multimap<std::uint64_t, std::string, std::greater<>> by_size;
  for (std::size_t i = 0; i < std::min(blobs.size(), shares.size()); ++i)
    by_size.emplace(shares[i].bytes, blobs[i].hex().substr(0, 12));
  Names prefixes;
  for (const auto& [size, prefix] : by_size)
    if (prefixes.size() < kBlobsAskedMax) prefixes.push_back(prefix);
  co_return fmt::to_string(fmt::join(prefixes, ","));
}

/// The time within the pull during which any fetch ran. `fetches`: earliest first.
double seconds_fetching(const admin::AgentPull& pull, const std::vector<Fetch>& fetches) {
  double sum = 0;
  double counted_until = pull.age_seconds + pull.seconds;  // like all times here, in seconds ago
  for (const Fetch& fetch : fetches) {
    const double from = std::min(fetch.began_s, counted_until), to = std::max(fetch.ended_s, pull.age_seconds);
    if (from <= to) continue;
    sum += from - to;
    counted_until = to;
  }
  return std::min(sum, pull.network_seconds);
}

net::Task<std::vector<Fetch>> fetches_of(Context& context, Repository repository, std::vector<Digest> blobs,
                                         admin::Pulls& out) {
  std::vector<Fetch> fetches;
  if (context.blobs.cache.place_of(repository.str()) == nullptr) co_return fetches;
  const api::Teams::OfRepository request{repository.str()};
  KR_CO_TRY(auto nodes,
            co_await context.nodes.call_all(api::kTeams.node_fetches(request),
                                            peers::ready(own_fetches(context, request)), {.only = context.answers}));
  std::ranges::move(nodes.unanswered(), std::back_inserter(out.unanswered));
  std::set<std::string> wanted;
  for (const Digest& blob : blobs) wanted.insert(blob.str());
  for (admin::Fetches& node : nodes.values)
    for (Fetch& fetch : node.fetches)
      if (wanted.contains(fetch.digest)) fetches.push_back(std::move(fetch));
  std::ranges::sort(fetches, std::greater(), &Fetch::began_s);
  if (!fetches.empty()) out.upstream = fetches.front().backend;
  co_return fetches;
}

net::Task<> ask_agents(Context& context, const http::RequestHead& head, std::vector<health::FleetAgent> agents,
                       std::string prefix, api::PulledBlobs blobs, admin::Pulls& out) {
  std::erase_if(agents, [&](const health::FleetAgent& agent) { return !agent.name.starts_with(prefix); });
  out.agents = agents.size();
  out.asked = std::min(agents.size(), kAgentsAskedMax);
  agents.resize(out.asked);
  KR_CO_TRY(const auto pulls,
            co_await context.agents.call_each(agents, api::kAgentApi.pulls(blobs), std::chrono::seconds(20)));
  for (std::size_t i = 0; i < agents.size(); ++i) {
    if (!pulls[i]) {
      out.unanswered.push_back(agents[i].name + ": " + pulls[i].error().detail);
    } else if (pulls[i]->blobs > 0) {
      admin::AgentPull& pull = out.pulls.emplace_back(*pulls[i]);
      pull.agent = agents[i].name;
      // An agent that reports no version ignores the repository, so its error may name another team's.
      if (agents[i].version.empty() && !pull.error.empty() && !may(head, http::Verb::kAdmin, "**"))
        pull.error = "a layer failed; this outdated agent tells only the cluster's administrator why";
    }
  }
  co_return Result<>();
}

net::Task<admin::Pulls> pulls_of_blobs(Context& context, const http::RequestHead& head, api::Teams::OfPulls request) {
  KR_CO_CHECK(http::check_admin(head, "**"));
  if (request.blobs.empty() || request.blobs.find_first_not_of("0123456789abcdef,") != std::string::npos)
    co_return fail(Code::kInvalidArgument, "specify image, or blobs as comma-separated hexadecimal digest prefixes");
  KR_CO_TRY(health::Fleet fleet, co_await context.agents.list());
  admin::Pulls out{.unanswered = fleet.unanswered};
  KR_CO_CHECK(co_await ask_agents(context, head, std::move(fleet.agents), request.agent, {request.blobs}, out));
  co_return out;
}

net::Task<admin::Pulls> explain_pulls(Context& context, const http::RequestHead& head, api::Teams::OfPulls request) {
  if (request.image.empty()) co_return co_await pulls_of_blobs(context, head, std::move(request));
  const MonotonicTime start = system_clock().monotonic();
  KR_CO_TRY(const auto image, co_await named_image(context, head, request.image, true));
  admin::Pulls out{.digest = image.manifest.str(),
                   .resolved_by = context.nodes.self(),
                   .lookup_seconds = in_seconds(system_clock().monotonic() - start)};
  KR_CO_CHECK(
      co_await catalog::find_manifest(context.catalog, image.repository, image.manifest, catalog::Intent::kChange));
  KR_CO_TRY(const auto parts, co_await metadata::known_parts_of(context.metadata, image.repository, image.manifest));
  if (parts.manifests.empty()) co_return fail(Code::kNotFound, "image {} not found", request.image);
  if (parts.blobs.empty()) co_return fail(Code::kNotFound, "{} has no blobs", request.image);
  std::vector<Digest> manifests;
  for (const auto& part : parts.manifests) manifests.push_back(part.digest);

  const auto is_named = [&](const Repository& repository) { return repository == image.repository; };
  KR_CO_TRY(Pullers pullers, co_await pullers_of(context, std::move(manifests), is_named));
  out.unanswered = pullers.fleet.unanswered;
  out.incomplete = std::move(pullers.incomplete);
  auto agents = AgentFinder(pullers.fleet.agents).of(pullers.pulls);
  KR_CO_TRY(const std::string prefixes, co_await prefixes_of(context.metadata, image.repository, parts.blobs));
  // Most agents answer at once, so their times compare with those that the nodes give just before.
  KR_CO_TRY(const auto fetches, co_await fetches_of(context, image.repository, parts.blobs, out));
  KR_CO_CHECK(
      co_await ask_agents(context, head, std::move(agents), request.agent, {prefixes, image.repository.str()}, out));
  for (admin::AgentPull& pull : out.pulls) pull.upstream_seconds = seconds_fetching(pull, fetches);
  co_return out;
}

}  // namespace

void add_pull_routes(const Binder& serve) {
  serve(api::kTeams.pulls, explain_pulls);
  serve(api::kTeams.write_pulls, write_own_pulls);
  serve(api::kTeams.node_fetches, own_fetches);
}

}  // namespace kraken::teams
