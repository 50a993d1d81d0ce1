#include "src/node/teams/pullers.h"

#include <set>

#include "http/request_info.h"
#include "src/base/human.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"

namespace kraken::teams {
namespace {

constexpr std::size_t kPullsListedMax = 50'000;
constexpr Duration kWriteTimeout = std::chrono::seconds(3);

/// Returns what may be missing all the same.
net::Task<Names> write_all_pulls(Context& context) {
  KR_CO_TRY(const auto nodes, co_await context.nodes.call_all(api::kTeams.write_pulls(), write_own_pulls(context),
                                                              {.timeout = kWriteTimeout, .only = context.answers}));
  Names missing;
  for (const Applied& node : nodes.values)
    if (!node.warning.empty()) missing.push_back(node.warning);
  for (const auto& [label, error] : nodes.errors)
    missing.push_back(fmt::format("node {} has not written its latest pulls: {}", label, error.detail));
  co_return missing;
}

HostPull shown_pull(metadata::state::HostPull pull) {
  const std::size_t space = pull.host.find(' ');
  return {.host = space == std::string::npos ? "" : pull.host.substr(space + 1),
          .address = pull.host.substr(0, space),
          .repository = pull.image.repository.str(),
          .tag = std::move(pull.tag),
          .digest = pull.image.manifest.str(),
          .time = WallTime(std::chrono::milliseconds(pull.time_ms))};
}

net::Task<> add_recorded(Context& context, std::vector<Digest> manifests, std::function<bool(const Repository&)> counts,
                         Pullers& found) {
  constexpr std::size_t kReadsAtOnce = 8;
  std::map<std::pair<std::string, Repository>, HostPull> latest;
  std::optional<WallTime> cut;
  for (auto next = manifests.begin(); next != manifests.end();) {
    std::vector<net::Task<upkeep::RecordedPulls>> reads;
    while (next != manifests.end() && reads.size() < kReadsAtOnce)
      reads.push_back(upkeep::recorded_pulls(context.metadata, *next++));
    for (auto& read : co_await net::parallel(std::move(reads), kReadsAtOnce)) {
      KR_CO_TRY(auto recorded, std::move(read));
      cut = std::max(cut, recorded.cut);
      for (metadata::state::HostPull& row : recorded.pulls) {
        if (!counts(row.image.repository)) continue;
        // A host that pulls an index also pulls one of its images. The name that it began with says more.
        const HostPull pull = shown_pull(row);
        HostPull& known = latest.try_emplace({row.host, row.image.repository}, pull).first->second;
        known.time = std::max(known.time, pull.time);
        if (known.tag.empty() && !pull.tag.empty()) std::tie(known.tag, known.digest) = std::tie(pull.tag, pull.digest);
      }
    }
  }
  for (auto& [host, pull] : latest) found.pulls.push_back(std::move(pull));
  std::ranges::sort(found.pulls, std::greater(), &HostPull::time);
  if (cut)
    found.incomplete.push_back(
        fmt::format("the record has reached its limit of {} pulls per shard, so some up to {} were dropped",
                    upkeep::kPullsPerShardMax, to_rfc3339(*cut)));
  if (found.pulls.size() > kPullsListedMax) {
    found.incomplete.push_back(fmt::format("only the newest {} of {} are listed", kPullsListedMax, found.pulls.size()));
    found.pulls.resize(kPullsListedMax);
  }
  co_return Result<>();
}

}  // namespace

net::Task<metadata::state::NamedManifest> named_image(Context& context, const http::RequestHead& head, std::string text,
                                                      bool asks_upstream) {
  text = without_pinned_tag(text);
  const bool is_digest = text.contains('@');
  const auto repository = Repository::parse(text.substr(0, is_digest ? text.find('@') : text.rfind(':')));
  if (!repository || !text.contains(':'))
    co_return fail(Code::kInvalidArgument, "invalid image {:.300}; use REPOSITORY:TAG or REPOSITORY@DIGEST", text);
  KR_CO_CHECK(http::check_admin(head, repository->str()));
  if (is_digest) {
    KR_CO_TRY(const Digest digest, co_await digest_parameter(context, text));
    co_return metadata::state::NamedManifest{*repository, digest};
  }
  KR_CO_TRY(const auto name, QualifiedTag::parse(text));
  auto lookup = asks_upstream ? catalog::find_tag(context.catalog, name.repository, name.tag)
                              : context.metadata.tags.get(name.repository, name.tag);
  KR_CO_TRY(const auto found, co_await std::move(lookup));
  if (!found.row)
    co_return fail(Code::kNotFound, "tag {} not found; `kraken tag history` has its earlier digests", text);
  co_return metadata::state::NamedManifest{name.repository, found.row->digest};
}

net::Task<Applied> write_own_pulls(Context& context) {
  KR_CO_CHECK(co_await net::with_deadline(kWriteTimeout, context.pulls.write(), "writing pulls"));
  if (!context.pulls.has_dropped()) co_return Applied();
  co_return Applied{.warning =
                        fmt::format("node {} has dropped pulls that it could not write in time", context.nodes.self())};
}

net::Task<Pullers> pullers_of(Context& context, std::vector<Digest> manifests,
                              std::function<bool(const Repository&)> counts) {
  Pullers found;
  KR_CO_TRY(found.incomplete, co_await write_all_pulls(context));
  KR_CO_CHECK(co_await add_recorded(context, std::move(manifests), std::move(counts), found));
  Names silent;
  const auto answers = [&](const std::string& label) {
    if (context.answers(label)) return true;
    silent.push_back(label + ": the node is not responding");
    return false;
  };
  KR_CO_TRY(found.fleet, co_await context.agents.list({.only = answers}));
  std::ranges::move(silent, std::back_inserter(found.fleet.unanswered));
  co_return found;
}

AgentFinder::AgentFinder(const std::vector<health::FleetAgent>& agents) {
  for (const health::FleetAgent& agent : agents) by_address_.emplace(agent.address, &agent);
}

const health::FleetAgent* AgentFinder::of(const HostPull& pull) const {
  // An agent that does not send its name is known by its certificate, or only by its address.
  for (auto [next, end] = by_address_.equal_range(pull.address); next != end; ++next)
    if (pull.host.empty() || pull.host == next->second->name || pull.host == next->second->identity)
      return next->second;
  return nullptr;
}

std::vector<health::FleetAgent> AgentFinder::of(const std::vector<HostPull>& pulls) const {
  std::vector<health::FleetAgent> agents;
  std::set<const health::FleetAgent*> seen;
  for (const HostPull& pull : pulls)
    if (const auto* agent = of(pull); agent != nullptr && seen.insert(agent).second) agents.push_back(*agent);
  return agents;
}

}  // namespace kraken::teams
