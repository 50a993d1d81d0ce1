// kraken explain pull: where the time of an image's latest pulls went, agent by agent.

#include "src/api/teams.h"
#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/diagnose/problem_output.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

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

/// 0 if everything came from the cache.
double fetch_rate(const admin::AgentPull& pull) {
  return static_cast<double>(pull.fetched_bytes) / std::max(pull.seconds, 1e-6);
}

/// `pulls`: slowest first.
std::string pull_verdict(const std::vector<admin::AgentPull>& pulls, const std::string& upstream) {
  if (pulls.empty())
    return "No running agent has served the image recently. If a host did pull it, its runtime may bypass the "
           "agent; run `kraken doctor` there";
  for (const admin::AgentPull& pull : pulls)
    if (!pull.error.empty())
      return fmt::format("The pull on {} failed: {}; run `kraken status`, then `kraken doctor` on that host",
                         pull.agent, pull.error);
  const admin::AgentPull& slowest = pulls.front();
  const std::string agent = slowest.agent;
  const double took = slowest.seconds;
  if (took < 1) return "No agent took more than " + human_duration(took);
  if (const double percent = 100 * slowest.upstream_seconds / took; percent >= 50)
    return fmt::format(
        "{} spent {:.0f}% of {} waiting for the upstream: the nodes were still fetching the image from {}. "
        "`kraken preheat` fetches an image before hosts need it",
        agent, percent, human_duration(took), quote_node(upstream));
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
  admin::Strings unanswered{}, incomplete{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(image, digest, resolved_by, lookup_seconds, agents_known, agents_asked, pulls, verdict, unanswered)
    KR_REQUIRED(incomplete)
  }
};

Result<PullExplanation> explain_pull(AdminSession& cluster, const ExplainPullArguments& arguments) {
  const bool has_reference = arguments.image.contains(':');
  KR_TRY(auto answer, cluster.call(api::kTeams.pulls(
                          {.image = arguments.image + (has_reference ? "" : ":latest"), .agent = arguments.agent})));
  std::ranges::sort(answer.pulls, std::greater(), &admin::AgentPull::seconds);
  return PullExplanation{
      arguments.image,       answer.digest,    answer.resolved_by, pull_verdict(answer.pulls, answer.upstream),
      answer.lookup_seconds, answer.agents,    answer.asked,       answer.pulls,
      answer.unanswered,     answer.incomplete};
}

std::string pulls_text(const PullExplanation& found) {
  std::string text;
  append_to(text,
            "{} resolves {} to {} in {}\nAsked {} of {} running agents that pulled it; {} remember the timings\n\n",
            found.resolved_by, pod_name(found.image), found.digest, human_duration(found.lookup_seconds),
            found.agents_asked, found.agents_known, found.pulls.size());
  Rows rows{{"AGENT", "ENDED", "TOOK", "NETWORK", "UPSTREAM", "SERVED", "FETCHED", "RATE"}};
  for (const admin::AgentPull& pull : found.pulls) {
    if (rows.size() > kPullsShown) break;
    rows.push_back({pull.agent, pull.running > 0 ? "running" : human_duration(pull.age_seconds) + " ago",
                    human_duration(pull.seconds), human_duration(pull.network_seconds),
                    pull.upstream_seconds > 0 ? human_duration(pull.upstream_seconds) : "-",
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
      .except_on(found->unanswered, kNoAnswerFrom)
      .except_on(found->incomplete, "hosts may be missing: ");
}

}  // namespace

Commands explain_pull_commands() {
  return {command_group("explain", "Explain an access decision or a slow pull"),
          command<show_pulls, ExplainPullArguments>(
              "explain pull", "Show which agents pulled an image slowly, and what they waited for",
              "Example:\n  kraken explain pull team-a/app:v1\n\n"
              "It asks the last 512 agents that pulled the image, which remember their last 1,024 blob requests.\n"
              "The table has the 20 slowest. Exits with 5 for an unknown image, and with 8 if a host did not answer.")};
}

}  // namespace kraken::tools
