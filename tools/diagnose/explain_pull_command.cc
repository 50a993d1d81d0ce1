// kraken explain pull: where the time of an image's latest pulls went, agent by agent.

#include <set>

#include "http/url.h"
#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "src/core/manifest.h"
#include "src/core/names.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/diagnose/problem_output.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kManifestsReadMax = 64;
constexpr std::size_t kBlobsAskedMax = 400;  // their prefixes must fit into a request line
constexpr std::size_t kPullsShown = 20;
constexpr double kOutlierFactor = 3;

struct ExplainPullArguments {
  std::string image;
  std::string agent;

  void declare(Options& options) {
    options.add("image", image, arg::kImage, "REPOSITORY:TAG or REPOSITORY@DIGEST").required();
    options.add("--agent", agent, arg::text("AGENT"), "Ask only agents whose name starts with this");
  }
};

struct ResolvedImage {
  std::string digest;
  double lookup_seconds = 0;
  std::set<std::pair<std::uint64_t, std::string>, std::greater<>> blobs;  // size and digest prefix, of all platforms
};

Result<ResolvedImage> resolve_image(Caller& caller, const Target& registry, const std::string& written) {
  const std::string name = without_pinned_tag(written);
  const std::size_t mark = name.contains('@') ? name.find('@') : name.rfind(':');
  const std::string repository = name.substr(0, mark);
  if (!Repository::parse(repository))
    return fail(Code::kInvalidArgument, "invalid image {}; use REPOSITORY:TAG or REPOSITORY@DIGEST, without a host",
                name);
  ResolvedImage image;
  const MonotonicTime start = system_clock().monotonic();
  std::vector<std::string> references{mark == std::string::npos ? "latest" : name.substr(mark + 1)};
  for (std::size_t i = 0; i < std::min(references.size(), kManifestsReadMax); ++i) {
    KR_TRY(const Reply reply, caller.call({.host = registry.host,
                                           .port = registry.port,
                                           .target = fmt::format("/v2/{}/manifests/{}", repository, references[i]),
                                           .headers = {{"Accept", "*/*"}},
                                           .body = {}}));
    if (reply.status == 404 && i > 0) continue;  // a sparse index
    if (reply.status != 200) return std::unexpected(error_of(reply, name));
    if (i == 0) {
      image.digest = Digest::of(reply.body).str();
      image.lookup_seconds = in_seconds(system_clock().monotonic() - start);
    }
    KR_TRY(const Manifest manifest, Manifest::parse(reply.body, ""));
    for (const Descriptor& part : manifest.references) {
      if (part.is_child()) {
        references.push_back(part.digest.str());
      } else {
        image.blobs.emplace(part.size, part.digest.hex().substr(0, 12));
      }
    }
  }
  if (image.blobs.empty()) return fail(Code::kNotFound, "{} has no blobs", name);
  return image;
}

/// 0 if everything came from the cache.
double fetch_rate(const admin::AgentPull& pull) {
  return static_cast<double>(pull.fetched_bytes) / std::max(pull.seconds, 1e-6);
}

/// `pulls`: slowest first.
std::string pull_verdict(const std::vector<admin::AgentPull>& pulls) {
  if (pulls.empty())
    return "None of these agents has served the image recently. If a host did pull it, its runtime may bypass the "
           "agent; run `kraken doctor` there";
  for (const admin::AgentPull& pull : pulls)
    if (!pull.error.empty())
      return fmt::format("The pull on {} failed: {}; run `kraken status`, then `kraken doctor` on that host",
                         pull.agent, pull.error);
  const admin::AgentPull& slowest = pulls.front();
  const std::string agent = slowest.agent;
  const double took = slowest.seconds;
  if (took < 1) return "No agent took more than " + human_duration(took);
  const double network_percent = 100 * slowest.network_seconds / took;
  if (network_percent < 50)
    return fmt::format(
        "{} spent {:.0f}% of {} delivering data that it already had; check that host's disk and container runtime",
        agent, 100 - network_percent, human_duration(took));
  std::vector<double> others;
  for (const admin::AgentPull& pull : std::span(pulls).subspan(1))
    if (fetch_rate(pull) > 0) others.push_back(fetch_rate(pull));
  std::ranges::sort(others);
  const std::string finding = fmt::format("{} spent {:.0f}% of {} waiting for the network: it receives {}/s", agent,
                                          network_percent, human_duration(took), human_bytes(fetch_rate(slowest)));
  if (others.empty()) return finding + "; there is no other download to compare with";
  const double median = others[others.size() / 2];
  return fmt::format("{}, the others {}/s; {}", finding, human_bytes(median),
                     median > kOutlierFactor * fetch_rate(slowest)
                         ? "check its network link, its firewall and scheduler.conn.bandwidth in its configuration"
                         : "no host stands out, so look at the nodes with `kraken top`");
}

struct PullExplanation {
  std::string image{}, digest{}, resolved_by{}, verdict{};
  double lookup_seconds = 0;
  std::uint64_t agents_known = 0, agents_asked = 0;
  std::vector<admin::AgentPull> pulls{};
  admin::Strings unanswered{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(image, digest, resolved_by, lookup_seconds, agents_known, agents_asked, pulls, verdict, unanswered)
  }
};

Result<PullExplanation> explain_pull(AdminSession& cluster, const ExplainPullArguments& arguments) {
  KR_TRY(const auto node, cluster.call(api::kStatus.node()));
  Target registry{cluster.node.host};
  for (const auto& [role, port] : node.roles)
    if (role == "proxy") registry.port = port;
  KR_TRY(const ResolvedImage image, resolve_image(cluster.caller(), registry, arguments.image));
  std::vector<std::string> prefixes;
  for (const auto& [size, prefix] : image.blobs)
    if (prefixes.size() < kBlobsAskedMax) prefixes.push_back(prefix);
  KR_TRY(const auto answer,
         cluster.call(api::kStatus.pulls({fmt::to_string(fmt::join(prefixes, ",")), arguments.agent})));
  std::vector<admin::AgentPull> pulls = answer.pulls;
  std::ranges::sort(pulls, std::greater(), [](const admin::AgentPull& pull) { return pull.seconds; });
  // An agent that has turned to another node is known to both for a while.
  const auto repeated =
      std::ranges::unique(pulls, {}, [](const admin::AgentPull& pull) { return std::pair(pull.agent, pull.seconds); });
  pulls.erase(repeated.begin(), repeated.end());
  return PullExplanation{arguments.image, image.digest, node.label, pull_verdict(pulls), image.lookup_seconds,
                         answer.agents,   answer.asked, pulls,      answer.unanswered};
}

std::string pulls_text(const PullExplanation& found) {
  std::string text;
  append_to(text, "{} resolves {} to {} in {}\nAsked {} of {} agents; {} served the image\n\n", found.resolved_by,
            pod_name(found.image), found.digest, human_duration(found.lookup_seconds), found.agents_asked,
            found.agents_known, found.pulls.size());
  Rows rows{{"AGENT", "ENDED", "TOOK", "NETWORK", "SERVED", "FETCHED", "RATE"}};
  for (const admin::AgentPull& pull : found.pulls) {
    if (rows.size() > kPullsShown) break;
    rows.push_back({pull.agent, pull.running > 0 ? "running" : human_duration(pull.age_seconds) + " ago",
                    human_duration(pull.seconds), human_duration(pull.network_seconds),
                    human_bytes(static_cast<double>(pull.bytes)), human_bytes(static_cast<double>(pull.fetched_bytes)),
                    fetch_rate(pull) > 0 ? human_bytes(fetch_rate(pull)) + "/s" : "-"});
  }
  if (rows.size() > 1) append_to(text, "{}\n", format_table(rows));
  append_to(text, "{}\n", printable(found.verdict));
  return text;
}

Outcome show_pulls(const ExplainPullArguments& arguments, AdminSession& cluster) {
  const auto found = explain_pull(cluster, arguments);
  if (!found) return failure(found.error());
  return Outcome(cluster.document("explain_pull", *found, pulls_text(*found)))
      .except_on(found->unanswered, kNoAnswerFrom);
}

}  // namespace

Commands explain_pull_commands() {
  return {command_group("explain", "Explain an access decision or a slow pull"),
          command<show_pulls, ExplainPullArguments>(
              "explain pull", "Show which agents pulled an image slowly, and what they waited for",
              "Example:\n  kraken explain pull team-a/app:v1\n\n"
              "Each node asks up to 256 agents, which remember their last 1,024 blob requests.\n"
              "The table has the 20 slowest. Exits with 5 for an unknown image, and with 8 if a host did not answer.")};
}

}  // namespace kraken::tools
