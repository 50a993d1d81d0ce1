// `kraken where`: the repositories, tags, nodes and hosts that have an image or a layer. A team's administrator gets an
// answer that depends only on the team's repositories.

#include <set>

#include "http/request_info.h"
#include "src/api/uber.h"
#include "src/net/parallel.h"
#include "src/node/metadata/deleted_tags.h"
#include "src/node/teams/pullers.h"

namespace kraken::teams {
namespace {

using metadata::state::kNeedsShown;
using metadata::state::NamedManifest;

/// What one repository has of the digest.
struct Holding {
  Repository repository;
  bool has_manifest = false, more_tags = false;
  Names tags = {}, deleted_tags = {};
};

/// `manifests` need the digest.
net::Task<Holding> holding_of(metadata::Client& metadata, Repository repository, Digest digest,
                              std::vector<Digest> manifests, bool is_layer) {
  Holding found{repository};
  const std::string prefix = repository.str() + ":";
  if (!is_layer) {
    KR_CO_TRY(const auto manifest, co_await metadata.manifests.get(repository, digest));
    found.has_manifest = manifest.row.has_value();
    manifests.push_back(digest);
    KR_CO_TRY(const auto deleted, co_await metadata::deleted_tags(metadata, repository));
    for (const auto& one : deleted)
      if (one.row.digest == digest) found.deleted_tags.push_back(prefix + one.tag.str());
  }
  for (std::set<Digest> seen; !manifests.empty();) {
    const Digest manifest = manifests.back();
    manifests.pop_back();
    if (!seen.insert(manifest).second) continue;
    KR_CO_TRY(const auto names, co_await metadata.manifests.get_names(repository, manifest));
    found.more_tags |= std::max(names.tags.size(), names.indexes.size()) >= kNeedsShown;
    for (const TagName& tag : names.tags) found.tags.push_back(prefix + tag.str());
    manifests.append_range(names.indexes);
  }
  co_return found;
}

/// A manifest references itself, and only an index references another.
net::Task<bool> is_layer_of(metadata::Client& metadata, Digest digest, std::vector<metadata::state::RefName> refs) {
  if (refs.empty() || std::ranges::contains(refs, digest, &metadata::state::RefName::manifest)) co_return false;
  KR_CO_TRY(const auto user, co_await metadata.manifests.get(refs.front().repository, refs.front().manifest));
  co_return user.row && !Manifest::is_index_type(user.row->media_type);
}

class Search {
 public:
  Search(Context& context, const http::RequestHead& head) : context_(context), head_(head) {}

  net::Task<Whereabouts> run(std::string text) {
    const auto resolved = co_await resolve(text);
    if (!resolved && (sees_all_ || !is_digest(text) || resolved.error().code != Code::kNotFound))
      co_return std::unexpected(resolved.error());
    Pullers pullers;
    if (resolved) {
      KR_CO_CHECK(co_await add_repositories());
      KR_CO_TRY(pullers, co_await pullers_of(context_, manifests_, std::bind_front(&Search::is_visible, this)));
    }
    if (!sees_all_ && !is_stored_ && found_.deleted_tags.empty() && pullers.pulls.empty())
      co_return fail(Code::kNotFound, "{:.300} is no image of a repository that you administer", text);
    for (const Block& one : context_.service.blocks())
      if (one.digest == found_.digest) found_.blocked = one.reason;
    KR_CO_CHECK(co_await add_hosts(std::move(pullers)));
    co_return std::move(found_);
  }

 private:
  static bool is_digest(const std::string& text) {
    return text.contains('@') || text.find_first_not_of("0123456789abcdef") == std::string::npos ||
           text.starts_with("sha256:") || text.starts_with("sha512:");
  }

  bool is_visible(const Repository& repository) const {
    return sees_all_ || may(head_, http::Verb::kAdmin, repository.str());
  }

  net::Task<> resolve(std::string text) {
    if (is_digest(text)) {
      KR_CO_TRY(digest_, co_await digest_parameter(context_, std::move(text)));
    } else {
      KR_CO_TRY(const NamedManifest image, co_await named_image(context_, head_, std::move(text), false));
      digest_ = image.manifest;
      repositories_.insert(image.repository);  // a mirror may not have fetched the manifest yet
    }
    found_.digest = digest_.str();
    co_return Result<>();
  }

  net::Task<> list_repositories() {
    for (Repository from;;) {
      KR_CO_TRY(const auto users, co_await metadata_.blobs.get_users(digest_, from));
      for (const auto& user : users)
        if (is_visible(user.repository)) repositories_.insert(user.repository);
      if (users.size() < metadata::state::kBlobUsersMax) co_return Result<>();
      from = users.back().repository;
    }
  }

  net::Task<> add_repositories() {
    constexpr std::size_t kRepositoriesAtOnce = 32;
    KR_CO_CHECK(co_await list_repositories());
    KR_CO_TRY(auto needs, co_await metadata_.blobs.get_needs(digest_));
    if (!sees_all_) needs.refs.clear();  // the first ones may all be another team's
    KR_CO_TRY(const bool is_layer, co_await is_layer_of(metadata_, digest_, needs.refs));
    found_.more_tags = needs.refs.size() >= kNeedsShown;
    std::map<Repository, std::vector<Digest>> needing;
    for (const auto& ref : needs.refs) needing[ref.repository].push_back(ref.manifest);

    std::vector<net::Task<Holding>> reads;
    for (const Repository& repository : repositories_) {
      found_.repositories.push_back(repository.str());
      if (!is_layer || needing.contains(repository))
        reads.push_back(holding_of(metadata_, repository, digest_, needing[repository], is_layer));
    }
    std::optional<Repository> home;
    for (auto& read : co_await net::parallel(std::move(reads), kRepositoriesAtOnce)) {
      KR_CO_TRY(Holding holding, std::move(read));
      if (holding.has_manifest && !home) home = holding.repository;
      found_.more_tags |= holding.more_tags;
      std::ranges::move(holding.tags, std::back_inserter(found_.tags));
      std::ranges::move(holding.deleted_tags, std::back_inserter(found_.deleted_tags));
    }
    is_stored_ = home.has_value();
    if (needs.row && (sees_all_ || is_stored_))
      for (const auto& holder : needs.row->holders) found_.nodes.push_back(holder.label);

    manifests_ = cached_ = {digest_};
    if (home) co_return co_await add_platforms(*home);
    if (!is_layer) co_return Result<>();
    std::set<Digest> images;
    for (const auto& ref : needs.refs) images.insert(ref.manifest);
    manifests_.assign(images.begin(), images.end());
    if (needs.refs.size() >= kNeedsShown)
      found_.incomplete.push_back(fmt::format("only the first {} images with this layer were searched", kNeedsShown));
    co_return Result<>();
  }

  /// A host may pull one image of an index by its digest.
  net::Task<> add_platforms(Repository home) {
    constexpr std::size_t kAskedMax = 40;  // an agent's response must stay small
    KR_CO_TRY(const auto parts, co_await metadata::known_parts_of(metadata_, std::move(home), digest_));
    for (const auto& part : parts.manifests)
      if (part.digest != digest_) manifests_.push_back(part.digest);
    manifests_.append_range(parts.absent);
    cached_ = manifests_;
    cached_.resize(std::min(cached_.size(), kAskedMax));
    co_return Result<>();
  }

  net::Task<> add_hosts(Pullers pullers) {
    const AgentFinder finder(pullers.fleet.agents);
    // A cache knows no repositories, so a team must not learn of hosts that have the same image from another.
    const auto agents = sees_all_ ? pullers.fleet.agents : finder.of(pullers.pulls);
    const auto question = api::kAgentApi.which_cached({}, api::DigestLines{.digests = cached_});
    KR_CO_TRY(const auto responses, co_await context_.agents.call_each(agents, question, std::chrono::minutes(1)));
    found_.unanswered = pullers.fleet.unanswered;
    std::map<std::string, std::string_view> states;  // by title
    for (std::size_t i = 0; i < responses.size(); ++i) {
      const std::string title = agents[i].title();
      const bool has_it = responses[i] && !responses[i]->digests.empty();
      if (!responses[i]) found_.unanswered.push_back(title + ": " + responses[i].error().detail);
      if (has_it) found_.agents.push_back(title);
      states[title] = !responses[i] ? "no answer" : has_it ? "cached" : "not cached";
    }
    if (!sees_all_) pullers.fleet.absent = AgentFinder(pullers.fleet.absent).of(pullers.pulls);
    for (const std::string& agent : pullers.fleet.missing()) found_.unanswered.push_back(agent + ": missing");
    // The agents of a node that does not answer may well be running.
    const std::string_view absent = pullers.fleet.unanswered.empty() ? "not running" : "no answer";
    for (HostPull& pull : pullers.pulls) {
      const health::FleetAgent* agent = finder.of(pull);
      pull.state = agent != nullptr ? states[agent->title()] : pull.host.empty() ? "no agent" : absent;
      if (agent != nullptr) pull.host = agent->name;
    }
    found_.pulls = std::move(pullers.pulls);
    std::ranges::move(pullers.incomplete, std::back_inserter(found_.incomplete));
    co_return Result<>();
  }

  Context& context_;
  const http::RequestHead& head_;
  metadata::Client& metadata_ = context_.metadata;
  const bool sees_all_ = may(head_, http::Verb::kAdmin, "**");
  Digest digest_;
  std::set<Repository> repositories_;
  bool is_stored_ = false;         // as a manifest of one of those
  std::vector<Digest> manifests_;  // whose pulls count
  std::vector<Digest> cached_;     // an agent has it if it has one of these
  Whereabouts found_;
};

}  // namespace

net::Task<Whereabouts> find_digest(Context& context, const http::RequestHead& head, api::ByDigest request) {
  Search search(context, head);
  co_return co_await search.run(std::move(request.digest));
}

}  // namespace kraken::teams
