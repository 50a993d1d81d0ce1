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
  KR_CO_TRY(const bool has_changed, co_await complete_selection(job, *run));
  if (has_changed) co_return Result<>();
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
