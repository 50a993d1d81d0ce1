#include "src/node/preheat/coordinator.h"

#include "src/base/log.h"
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
constexpr Duration kRetryAfter = 7s;  // nodes remember a backend's failure for six seconds
constexpr Duration kSelectAgainAfter = 2s;
constexpr Duration kSummaryInterval = 1s;
constexpr Backoff kPendingPause{5ms, 250ms};

}  // namespace

Coordinator::Coordinator(Jobs& jobs, Fleet& fleet, const Deps& deps)
    : jobs_(jobs), fleet_(fleet), deps_(deps), scope_(deps.workers, deps.runner.executor()) {
  scope_.add(jobs_.follow());
  scope_.add({.name = "preheat",
              .step = [this] { return advance_all(); },
              .every = kSummaryInterval,
              .woken_by = &jobs_.changed,
              .on_failure = {log::Level::kDebug, "preheat.retry"}});
  scope_.add({.name = "preheat.prune", .step = [this] { return prune(); }, .every = 10min, .woken_by = &ended_});
}

net::Task<> Coordinator::prune() {
  KR_CO_CHECK(co_await net::sleep_for(1s));  // Jobs tend to end together.
  if (!jobs_.local()->empty() && deps_.leads()) KR_CO_CHECK(co_await jobs_.prune());
  co_return Result<>();
}

net::Task<> Coordinator::advance_all() {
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
  if (!ended.empty()) ended_.notify();
  for (const auto& result : co_await net::parallel(std::move(steps), 16)) KR_CO_CHECK(result);
  co_return Result<>();
}

net::Task<> Coordinator::advance(Job job, std::shared_ptr<Run> run) {
  if (job.revision == run->replaced) co_return Result<>();  // The update has yet to come back.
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
  KR_CO_TRY(const bool has_changed, co_await complete_selection(job, *run));
  if (has_changed) co_return Result<>();
  co_return co_await sum_up(std::move(job), *run);
}

net::Task<> Coordinator::sum_up(Job job, Run& run) {
  const MonotonicTime now = system_clock().monotonic();
  const bool is_due = now >= run.summed_up + kSummaryInterval;
  if (!fleet_.take_news(job.id) && !is_due) co_return Result<>();
  if (is_due) run.summed_up = now;
  if (job.summary.on_nodes) KR_CO_CHECK(co_await fleet_.collect(job.id, run.agents));

  const Summary before = std::exchange(job.summary, summarize(job, run));
  const bool is_awaited = !job.is_active() || job.summary.on_nodes != before.on_nodes;
  if (job.summary == before || !(is_due || is_awaited)) co_return Result<>();
  KR_CO_CHECK(co_await jobs_.update(job));
  run.replaced = job.revision;
  if (!job.is_active())
    log::info("preheat.ended", "id={} image={} done={} failed={}", job.id, job.image, job.summary.done,
              job.summary.failed);
  co_return Result<>();
}

// A failure must not keep the job from being summed up, or it could never time out.
net::Task<bool> Coordinator::complete_selection(const Job& job, Run& run) {
  if (job.open_patterns.empty() || !job.agents || system_clock().monotonic() < run.next_selection) co_return false;
  const auto completed = co_await fleet_.complete_selection(job);
  if (!completed) log::debug("preheat.retry", "error=\"{}\"", completed.error().detail);
  run.next_selection = system_clock().monotonic() + kSelectAgainAfter;
  if (!completed.value_or(false)) co_return false;
  run.began = system_clock().monotonic();
  co_return true;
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
  fleet_.add_news(job.id);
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

  for (Duration pause{}; !missing.empty();) {
    std::size_t pending = 0;
    for (auto blob = missing.begin(); blob != missing.end() && pending < kBlobsAtOnce;) {
      KR_CO_CHECK(own.check());
      KR_CO_TRY(const content::Checked checked, deps_.images.store->check(permit, blob->first));
      const auto fetched = co_await fetch_to_owners(deps_.blobs, deps_.is_up, checked);
      if (fetched) {
        run.nodes->done_bytes += blob->second;
        blob = missing.erase(blob);
        pause = {};
      } else if (fetched.error().code == Code::kPending) {
        ++pending;
        ++blob;
      } else {
        co_return fetched;
      }
    }
    if (pending > 0) KR_CO_CHECK(co_await net::sleep_for(pause = kPendingPause.next(pause)));
  }
  if (const auto tag = TagName::parse(job.tag)) KR_CO_CHECK(co_await refresh_tag(deps_.importer, {repository, *tag}));
  co_return Result<>();
}

}  // namespace kraken::preheat
