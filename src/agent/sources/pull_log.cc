#include "src/agent/sources/pull_log.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "src/base/human.h"

namespace kraken::agent {

struct PullLog::Pull {
  std::string repository;
  Digest digest;
  MonotonicTime start{};
  bool is_cached = false;
  std::optional<MonotonicTime> end = {};
  Duration client_time{};  // between handing out one slice and being asked for the next
  std::uint64_t bytes = 0;
  std::string error = {};
};

class PullLog::Timed final : public content::Wrapper {
 public:
  Timed(PullLog& log, std::shared_ptr<Pull> pull, content::SourcePtr inner)
      : Wrapper(std::move(inner)), log_(log), pull_(std::move(pull)) {}

  ~Timed() override {
    const MonotonicTime now = system_clock().monotonic();
    const std::scoped_lock lock(log_.mutex_);
    pull_->end = now;
    pull_->client_time += now - handed_out_;
    const bool failed = !pull_->error.empty();
    if (failed || rest_.length == 0) log_.observe(size(), failed, now - pull_->start);  // else the client left
  }

  net::Task<> expect(std::vector<http::Range> ranges) override { return timed(inner_->expect(std::move(ranges))); }
  net::Task<> verify() override { return timed(inner_->verify()); }
  net::Task<bool> is_slow() override { return timed(inner_->is_slow()); }

  net::Task<content::Slice> next(std::span<char> buffer) override {
    KR_CO_TRY(const auto slice, co_await timed(inner_->next(buffer)));
    const std::scoped_lock lock(log_.mutex_);
    pull_->bytes += slice.bytes;
    co_return advance(slice);
  }

 private:
  template <class T>
  net::Task<T> timed(net::Task<T> step) {
    const Duration client_time = system_clock().monotonic() - handed_out_;
    auto result = co_await std::move(step);
    handed_out_ = system_clock().monotonic();
    const std::scoped_lock lock(log_.mutex_);
    pull_->client_time += client_time;
    if (!result && result.error().code != Code::kCancelled) pull_->error = result.error().to_string();
    co_return result;
  }

  PullLog& log_;
  const std::shared_ptr<Pull> pull_;
  MonotonicTime handed_out_ = system_clock().monotonic();
};

PullLog::PullLog() {
  const std::array sizes{"small", "medium", "large"};
  for (std::size_t size = 0; size < sizes.size(); ++size)
    for (const bool failed : {false, true})
      durations_[size][failed] = &metrics::histogram("kraken_pull_duration_seconds",
                                                     "Time to serve one blob to a client, in seconds; `small` is below "
                                                     "1 MB or of unknown size, and `large` is from 100 MB",
                                                     {.01, .05, .25, 1, 2.5, 10, 30, 120, 600},
                                                     {{"size", sizes[size]}, {"result", failed ? "failed" : "ok"}});
}

void PullLog::observe(std::uint64_t blob_bytes, bool failed, Duration took) {
  const std::size_t size = blob_bytes < (1U << 20) ? 0 : blob_bytes < (100U << 20) ? 1 : 2;
  durations_[size][failed]->observe(in_seconds(took));
}

std::shared_ptr<PullLog::Pull> PullLog::add(const content::Checked& blob, MonotonicTime start, bool is_cached) {
  auto pull = std::make_shared<Pull>(Pull{blob.permit.name(), blob.digest, start, is_cached});
  const std::scoped_lock lock(mutex_);
  if (pulls_.size() == kKept) pulls_.pop_front();
  pulls_.push_back(pull);
  return pull;
}

content::SourcePtr PullLog::track(const content::Checked& blob, MonotonicTime start, bool is_cached,
                                  content::SourcePtr source) {
  return std::make_unique<Timed>(*this, add(blob, start, is_cached), std::move(source));
}

void PullLog::record_failure(const content::Checked& blob, MonotonicTime start, const Error& error) {
  if (error.code == Code::kNotFound || error.code == Code::kDenied || error.code == Code::kCancelled) return;
  const auto pull = add(blob, start, false);
  const std::scoped_lock lock(mutex_);
  pull->end = system_clock().monotonic();
  pull->error = error.to_string();
  observe(0, true, *pull->end - start);
}

admin::AgentPull PullLog::summary(std::string_view prefixes, std::string_view repository) const {
  // One request per blob: the latest, except that a cache hit does not hide the download before it.
  std::map<std::string, Pull> latest;
  {
    const std::scoped_lock lock(mutex_);
    for (const auto& pull : pulls_) {
      if (!repository.empty() && pull->repository != repository) continue;
      Pull& known = latest.try_emplace(pull->digest.hex(), *pull).first->second;
      if (!pull->is_cached || known.is_cached || !known.error.empty() || !pull->error.empty()) known = *pull;
    }
  }
  std::multimap<MonotonicTime, Pull> by_start;
  for (const auto part : std::views::split(prefixes, ',')) {
    const std::string prefix(part.begin(), part.end());
    const auto found = latest.lower_bound(prefix);
    if (found == latest.end() || !found->first.starts_with(prefix)) continue;
    by_start.emplace(found->second.start, found->second);
    latest.erase(found);
  }
  const MonotonicTime now = system_clock().monotonic();
  std::uint64_t running = 0, bytes = 0, fetched_bytes = 0;
  Duration elapsed{}, summed{}, waited{};
  MonotonicTime last_end{};
  std::string error;
  for (const auto& [start, pull] : by_start) {
    const MonotonicTime end = pull.end.value_or(now);
    elapsed += std::max(end, last_end) - std::max(start, last_end);  // requests overlap
    last_end = std::max(end, last_end);
    summed += end - start;
    bytes += pull.bytes;
    if (!pull.end) ++running;
    if (!pull.error.empty()) error = pull.error.substr(0, 500);
    if (pull.is_cached) continue;
    fetched_bytes += pull.bytes;
    waited += end - start - pull.client_time;
  }
  const double network_share = summed > Duration::zero() ? in_seconds(waited) / in_seconds(summed) : 0;
  return {.error = error,
          .blobs = by_start.size(),
          .running = running,
          .bytes = bytes,
          .fetched_bytes = fetched_bytes,
          .seconds = in_seconds(elapsed),
          .network_seconds = in_seconds(elapsed) * network_share,
          .age_seconds = by_start.empty() ? 0 : in_seconds(now - last_end)};
}

}  // namespace kraken::agent
