#include "src/node/preheat/coordinator.h"

#include "src/base/log.h"
#include "src/base/printable.h"
#include "src/net/parallel.h"
#include "src/node/preheat/fetch.h"
#include "src/registry/oci/container_image.h"
#include "src/registry/oci/image_blobs.h"

namespace kraken::preheat {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kImagesAtOnce = 4;
constexpr std::size_t kBlobsAtOnce = 4;  // per image
constexpr int kAttempts = 5;
constexpr Duration kRetryAfter = 7s;                 // nodes remember a backend's failure for six seconds
constexpr std::size_t kFailuresBytesMax = 8 * 1024;  // the job must fit in a setting

class Tally {
 public:
  /// An unfinished target fails with `verdict`, unless that is empty.
  void add(const std::string& target, const Progress& progress, const std::string& verdict) {
    summary.done_bytes += progress.done_bytes;
    summary.total_bytes += progress.total_bytes != 0 ? progress.total_bytes : summary.node_bytes;
    const std::string error = (progress.finished ? progress.error : verdict).substr(0, kErrorBytesMax);
    if (error.empty()) {
      summary.done += progress.finished ? 1 : 0;
      return;
    }
    ++summary.failed;
    if (bytes_ <= kFailuresBytesMax) bytes_ += encode({target, printable(error)}).size();
    if (bytes_ <= kFailuresBytesMax) summary.failures.emplace(target, printable(error));
  }

  Summary summary;

 private:
  std::size_t bytes_ = 0;
};

}  // namespace

Coordinator::Coordinator(Jobs& jobs, Fleet& fleet, const Deps& deps)
    : jobs_(jobs), fleet_(fleet), deps_(deps), scope_(deps.workers, deps.runner.executor()) {
  scope_.add(jobs_.follow());
  scope_.add({.name = "preheat",
              .step = [this] { return advance_all(); },
              .every = 1s,
              .on_failure = {log::Level::kDebug, "preheat.retry"}});
}

net::Task<> Coordinator::advance_all() {
  const bool is_prune_due = rounds_++ % 600 == 0;
  fleet_.forget_ended_jobs();
  const Jobs::List jobs = jobs_.local();
  const bool leads = !jobs->empty() && deps_.leads();
  auto ended = std::exchange(runs_, {});
  std::vector<net::Task<>> steps;
  for (const Job& job : in_turns(*jobs)) {
    if (!leads) break;
    if (!runs_.insert(ended.extract(job.id)).inserted) runs_[job.id] = std::make_shared<Run>();
    steps.push_back(advance(job, runs_[job.id]));
  }
  for (const auto& [id, run] : ended)
    if (run->fetch) run->fetch->stop({Code::kCancelled, "the job has ended or moved to another node"});
  if (leads && (!ended.empty() || is_prune_due)) steps.push_back(jobs_.prune());
  for (const auto& result : co_await net::parallel(std::move(steps), 16)) KR_CO_CHECK(result);
  co_return Result<>();
}

net::Task<> Coordinator::advance(Job job, std::shared_ptr<Run> run) {
  if (job.summary.on_nodes) {
    run->nodes =
        Progress{.done_bytes = job.summary.node_bytes, .total_bytes = job.summary.node_bytes, .finished = true};
  } else if (!job.agents) {
    if (system_clock().monotonic() - run->began < kSilenceMax) co_return Result<>();
    run->nodes =
        Progress{.finished = true, .error = "the request that created this job was interrupted; start it again"};
  } else if (!run->nodes && fetching_ < kImagesAtOnce) {
    // The job's own row is its record, because it outlives this leader.
    const jobs::Record record{.kind = "preheat", .subject = job.image, .by = job.by, .is_listed = false};
    KR_CO_TRY(run->fetch, co_await deps_.runner.submit(record, std::bind_front(&Coordinator::fetch, this, job, run)));
    ++fetching_;
    run->nodes.emplace();
  }
  if (job.summary.on_nodes) KR_CO_CHECK(co_await fleet_.collect(job.id, run->agents));

  Summary summary = summarize(job, *run);
  if (summary == job.summary) co_return Result<>();
  job.summary = std::move(summary);
  KR_CO_CHECK(co_await jobs_.update(job));
  if (!job.is_active())
    log::info("preheat.ended", "id={} image={} done={} failed={}", job.id, job.image, job.summary.done,
              job.summary.failed);
  co_return Result<>();
}

Summary Coordinator::summarize(const Job& job, const Run& run) {
  const MonotonicTime now = system_clock().monotonic();
  const std::string timeout = job.age() > std::chrono::seconds(job.timeout_seconds) ? "timed out" : "";
  const Progress nodes = run.nodes.value_or(Progress{});
  Tally tally;
  Summary& summary = tally.summary;
  summary.node_bytes = nodes.total_bytes;
  tally.add("nodes", nodes, timeout);
  summary.on_nodes = summary.done == 1;
  const bool nodes_failed = summary.failed == 1;

  if (job.summary.on_nodes && job.agents) {
    for (const std::string& agent : *job.agents) {
      const auto found = run.agents.find(agent);
      const Sighting seen = found != run.agents.end() ? found->second : Sighting{{}, run.began};
      const bool is_silent = now - seen.at > kSilenceMax || (found == run.agents.end() && !timeout.empty());
      tally.add(agent, seen.progress, is_silent ? "no report; the agent is down or unknown" : timeout);
    }
  } else {
    summary.total_bytes += job.agent_count * summary.node_bytes;
  }
  if (nodes_failed || summary.done + summary.failed == job.agent_count + 1) {
    summary.state = summary.failed == 0 ? State::kSuccess : State::kFail;
  } else if (run.nodes) {
    summary.state = State::kRunning;
  }
  return summary;
}

net::Task<> Coordinator::fetch(Job job, std::shared_ptr<Run> run, jobs::Run& own) {
  Result<> result = co_await try_fetch(job, *run, own);
  for (int attempt = 1; attempt < kAttempts && !result && result.error().retryable() && own.check(); ++attempt) {
    result = co_await net::sleep_for(kRetryAfter);
    if (result) result = co_await try_fetch(job, *run, own);
  }
  --fetching_;
  if (!result && (result.error().code == Code::kCancelled || !own.check())) {
    run->nodes.reset();
  } else {
    run->nodes->finished = true;
    if (!result) run->nodes->error = result.error().to_string();
  }
  co_return result;
}

net::Task<> Coordinator::try_fetch(const Job& job, Run& run, const jobs::Run& own) {
  KR_CO_TRY(const auto repository, Repository::parse(job.repository));
  KR_CO_TRY(const auto digest, Digest::parse(job.digest));
  const std::string platform = job.platform.empty() ? std::string(registry::kAllPlatforms) : job.platform;
  const auto permit = content::Permit::for_preheat(repository);
  if (job.unpack) KR_CO_CHECK(co_await registry::check_container_image(deps_.images, permit, digest));
  KR_CO_TRY(auto missing, co_await registry::image_blobs(deps_.images, permit, digest, platform, job.include));
  run.nodes.emplace();
  for (const auto& [blob, bytes] : missing) run.nodes->total_bytes += bytes;

  while (!missing.empty()) {
    std::size_t pending = 0;
    for (auto blob = missing.begin(); blob != missing.end() && pending < kBlobsAtOnce;) {
      KR_CO_CHECK(own.check());
      KR_CO_TRY(const content::Checked checked, deps_.images.store->check(permit, blob->first));
      const auto fetched = co_await fetch_to_owners(deps_.blobs, deps_.is_up, checked);
      if (fetched) {
        run.nodes->done_bytes += blob->second;
        blob = missing.erase(blob);
      } else if (fetched.error().code == Code::kPending) {
        ++pending;
        ++blob;
      } else {
        co_return fetched;
      }
    }
    if (pending > 0) KR_CO_CHECK(co_await net::sleep_for(250ms));
  }
  if (const auto tag = TagName::parse(job.tag)) KR_CO_CHECK(co_await refresh_tag(deps_.importer, {repository, *tag}));
  co_return Result<>();
}

}  // namespace kraken::preheat
