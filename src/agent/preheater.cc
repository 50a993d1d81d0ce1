#include "src/agent/preheater.h"

#include <sys/utsname.h>

#include <algorithm>

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/registry/oci/container_image.h"
#include "src/registry/oci/image_blobs.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr std::uint32_t kPreheatAttempts = 5;
constexpr Backoff kPreheatRetry{1s, 30s};
constexpr Duration kYieldMax = 30s;  // per blob, so that a busy host still finishes

std::string host_platform() {
  utsname host{};
  ::uname(&host);
  const std::string machine = host.machine;
  return "linux/" + (machine == "x86_64" ? "amd64" : machine == "aarch64" ? "arm64" : machine);
}

}  // namespace

void Preheater::add_workers(net::WorkerScope& scope) {
  scope.add({.name = "agent.preheat_poll",
             .step = [this] { return poll(); },
             .pause = [this] { return jobs_.empty() ? net::Worker::kNever : poll_interval_; },
             .woken_by = &poll_now_,
             .on_failure = {log::Level::kDebug, "agent.preheat_poll_failed"}});
  scope.add({.name = "agent.preheat",
             .step = [this] { return run_next_job(); },
             .pause = [this] { return next_job() ? net::Worker::kAtOnce : net::Worker::kNever; },
             .woken_by = &assigned_});
}

void Preheater::wake(std::string name, std::string address) {
  name_ = std::move(name);
  address_ = std::move(address);
  poll_now_.notify();
}

net::Task<> Preheater::poll() {
  if (name_.empty()) co_return Result<>();              // No heartbeat has mentioned a job yet.
  poll_interval_ = kPreheatRetry.next(poll_interval_);  // This stands if the poll fails.
  preheat::Report report{.name = name_, .address = address_, .jobs = {}};
  for (const auto& job : jobs_) {
    preheat::Progress& progress = report.jobs[job->assignment.id] = job->progress;
    const std::set<Digest> downloading = job->downloading;
    if (downloading.empty()) continue;
    KR_CO_TRY(const auto torrents, co_await scheduler_.torrents());
    for (const p2p::TorrentStatus& torrent : torrents)
      if (downloading.contains(torrent.digest)) progress.done_bytes += torrent.bytes_here;
  }
  KR_CO_TRY(auto work, co_await cluster_.call(api::kTracker.preheat_work({}, report)));

  const auto before = std::exchange(jobs_, {});
  for (const auto& job : before) job->is_withdrawn = true;
  for (preheat::Assignment& assignment : work.jobs) {
    const auto known =
        std::ranges::find_if(before, [&](const auto& job) { return job->assignment.id == assignment.id; });
    Job& job = *jobs_.emplace_back(known != before.end() ? *known : std::make_shared<Job>());
    job.assignment = std::move(assignment);
    job.is_withdrawn = false;
  }
  assigned_.notify();
  poll_interval_ = std::clamp<Duration>(std::chrono::seconds(work.poll_seconds), kPreheatRetry.min, kPreheatRetry.max);
  co_return Result<>();
}

std::shared_ptr<Preheater::Job> Preheater::next_job() const {
  const auto next =
      std::ranges::find_if(jobs_, [](const auto& job) { return job->assignment.ready && !job->progress.finished; });
  return next == jobs_.end() ? nullptr : *next;
}

net::Task<> Preheater::run_next_job() {
  const std::shared_ptr<Job> job = next_job();
  if (!job) co_return Result<>();
  Result<> result = co_await download(*job);
  for (std::uint32_t attempt = 1; attempt < kPreheatAttempts && !result && result.error().retryable() &&
                                  result.error().code != Code::kDiskFull && !job->is_withdrawn;
       ++attempt) {
    KR_CO_CHECK(co_await net::sleep_for(kPreheatRetry.delay(attempt + 1)));
    result = co_await download(*job);
  }
  if (result && job->assignment.unpack) result = co_await unpack_job(*job);
  job->progress.finished = true;
  if (!result) job->progress.error = result.error().to_string().substr(0, preheat::kErrorBytesMax);
  log::info("agent.preheat_ended", "id={} bytes={} error=\"{}\"", job->assignment.id, job->progress.done_bytes,
            job->progress.error);
  // An agent that is stopping must not report that as the job's failure.
  if (result || result.error().code != Code::kCancelled) poll_now_.notify();
  co_return Result<>();
}

net::Task<> Preheater::download(Job& job) {
  KR_CO_TRY(const auto repository, Repository::parse(job.assignment.repository));
  KR_CO_TRY(const auto manifest, Digest::parse(job.assignment.digest));
  const std::string platform = job.assignment.platform.empty() ? host_platform() : job.assignment.platform;
  const registry::Interfaces source{.store = &store_, .aliases = &aliases_};
  const auto permit = content::Permit::for_preheat(repository);
  KR_CO_TRY(const auto parts,
            co_await registry::image_blobs(source, permit, manifest, platform, job.assignment.include));
  job.progress = {};
  std::vector<Digest> digests;
  std::vector<std::uint64_t> sizes;
  for (const auto& [digest, bytes] : parts) {
    digests.push_back(digest);
    job.progress.total_bytes += sizes.emplace_back(bytes);
  }
  KR_CO_CHECK(
      co_await slots_.for_each(sizes, [&](std::size_t i) { return download_blob(job, permit, digests[i], sizes[i]); }));
  // A later layer may have evicted an earlier one.
  for (const auto& [digest, bytes] : parts)
    if (!blobs_.storage().cached_bytes(digest))
      co_return fail(Code::kDiskFull, "the image does not fit in the agent's cache");
  co_return Result<>();
}

net::Task<> Preheater::download_blob(Job& job, const content::Permit& permit, Digest digest, std::uint64_t bytes) {
  if (!blobs_.storage().cached_bytes(digest)) KR_CO_CHECK(co_await yield_to_pulls(job, digest));
  if (job.is_withdrawn) co_return fail(Code::kCancelled, "the job has ended");
  KR_CO_TRY(const content::Checked blob, store_.check(permit, digest));
  job.downloading.insert(digest);
  const auto cached = co_await blobs_.cache(blob);
  job.downloading.erase(digest);
  KR_CO_CHECK(cached);
  job.progress.done_bytes += bytes;
  co_return Result<>();
}

net::Task<> Preheater::unpack_job(const Job& job) const {
  const std::string& platform = job.assignment.platform;
  if (!platform.empty() && platform != registry::kAllPlatforms && !(platform + "/").starts_with(host_platform() + "/"))
    co_return fail(Code::kInvalidArgument, "the job is for {}, and this host runs {}", platform, host_platform());
  KR_CO_TRY(auto repository, Repository::parse(job.assignment.repository));
  KR_CO_TRY(const auto digest, Digest::parse(job.assignment.digest));
  KR_CO_TRY(auto task, co_await unpack_task(repository, digest));
  const auto permit = content::Permit::for_preheat(repository);
  const auto is_unwanted = [&] { return job.is_withdrawn || !store_.check(permit, digest); };
  const auto unpacked = co_await unpack_queue_.run(std::move(task), is_unwanted);
  KR_CO_CHECK(store_.check(permit, digest));  // it may have been blocked meanwhile
  co_return unpacked;
}

net::Task<> Preheater::preload(QualifiedTag tag, std::string api) const {
  KR_CO_TRY(const auto manifest, co_await store_.manifest(content::Permit::for_preheat(tag.repository), tag.tag));
  KR_CO_TRY(auto task, co_await unpack_task(tag.repository, manifest.digest));
  task.api = std::move(api);
  co_return co_await unpack_queue_.run(std::move(task));
}

net::Task<unpack::Task> Preheater::unpack_task(Repository repository, Digest digest) const {
  const registry::Interfaces source{.store = &store_, .aliases = &aliases_};
  const auto permit = content::Permit::for_preheat(repository);
  KR_CO_CHECK(co_await registry::check_container_image(source, permit, digest, host_platform()));
  KR_CO_TRY(const auto parts, co_await registry::image_blobs(source, permit, digest, host_platform()));
  unpack::Task task{.repository = repository.str(), .digest = digest.str()};
  for (const auto& [blob, bytes] : parts) task.bytes += bytes;
  KR_CO_TRY(task.image_id, co_await registry::image_id(source, permit, digest, host_platform()));
  co_return task;
}

net::Task<> Preheater::yield_to_pulls(const Job& job, Digest digest) {
  for (Duration waited{}; !job.is_withdrawn; waited += 1s) {
    KR_CO_TRY(const auto torrents, co_await scheduler_.torrents());
    const auto goes_first = [&](const p2p::TorrentStatus& torrent) {
      return (torrent.is_pulled && waited < kYieldMax) || (torrent.is_window && torrent.digest == digest);
    };
    if (std::ranges::none_of(torrents, goes_first)) break;
    KR_CO_CHECK(co_await net::sleep_for(1s));
  }
  co_return Result<>();
}

}  // namespace kraken::agent
