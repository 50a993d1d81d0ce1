// `kraken where`: the repositories, tags, nodes and agents that have a digest.

#include "src/api/uber.h"
#include "src/node/metadata/deleted_tags.h"
#include "src/node/teams/routes.h"

namespace kraken::teams {
namespace {

using metadata::state::kNeedsShown;

/// The tags of these manifests, and of the indexes that list them.
net::Task<> add_tags(metadata::Client& metadata, Repository repository, std::vector<Digest> manifests,
                     Whereabouts& found) {
  for (std::set<Digest> seen; !manifests.empty();) {
    const Digest manifest = manifests.back();
    manifests.pop_back();
    if (!seen.insert(manifest).second) continue;
    KR_CO_TRY(const auto names, co_await metadata.manifests.get_names(repository, manifest));
    found.more_tags |= std::max(names.tags.size(), names.indexes.size()) >= kNeedsShown;
    for (const TagName& tag : names.tags) found.tags.push_back(repository.str() + ":" + tag.str());
    manifests.insert(manifests.end(), names.indexes.begin(), names.indexes.end());
  }
  co_return Result<>();
}

net::Task<> add_repositories(metadata::Client& metadata, Digest digest, Whereabouts& found) {
  KR_CO_TRY(const auto needs, co_await metadata.blobs.get_needs(digest));
  found.more_tags = needs.refs.size() >= kNeedsShown;
  if (needs.row)
    for (const auto& holder : needs.row->holders) found.nodes.push_back(holder.label);
  for (Repository last;;) {
    KR_CO_TRY(const auto users, co_await metadata.blobs.get_users(digest, last));
    for (const auto& user : users) {
      if (std::exchange(last, user.repository) == user.repository) continue;  // pages overlap
      found.repositories.push_back(last.str());
      std::vector manifests{digest};
      for (const auto& ref : needs.refs)
        if (ref.repository == last) manifests.push_back(ref.manifest);
      KR_CO_CHECK(co_await add_tags(metadata, last, std::move(manifests), found));
      KR_CO_TRY(const auto deleted, co_await metadata::deleted_tags(metadata, last));
      for (const auto& one : deleted)
        if (one.row.digest == digest) found.deleted_tags.push_back(last.str() + ":" + one.tag.str());
    }
    if (users.size() < metadata::state::kBlobUsersMax) co_return Result<>();
  }
}

}  // namespace

net::Task<Whereabouts> find_digest(Context& context, api::ByDigest request) {
  KR_CO_TRY(const Digest digest, co_await digest_parameter(context, request.digest));
  KR_CO_TRY(const admin::Fleet fleet, co_await context.agents.list());
  Whereabouts found{.digest = digest.str(), .unanswered = fleet.unanswered};
  for (const Block& one : context.service.blocks())
    if (one.digest == found.digest) found.blocked = one.reason;
  KR_CO_CHECK(co_await add_repositories(context.metadata, digest, found));
  const auto question = api::kAgentApi.which_cached({}, api::DigestLines{.digests = {digest}});
  KR_CO_TRY(const auto responses, co_await context.agents.call_each(fleet.agents, question, std::chrono::minutes(1)));
  for (std::size_t i = 0; i < responses.size(); ++i) {
    if (!responses[i]) found.unanswered.push_back(fleet.agents[i].title() + ": " + responses[i].error().detail);
    if (responses[i] && std::ranges::count(responses[i]->digests, digest) > 0)
      found.agents.push_back(fleet.agents[i].title());
  }
  for (const std::string& agent : fleet.missing()) found.unanswered.push_back(agent + ": missing");
  co_return found;
}

}  // namespace kraken::teams
