#include "src/net/failing_workers.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "src/base/abbreviate.h"

namespace kraken::net {
namespace {

constexpr std::uint32_t kFailuresAfterOutage = 2;  // The first may belong to a step that began during the outage.
constexpr std::size_t kErrorsQuotedMax = 3;
constexpr std::size_t kQuotedBytesMax = 200;

bool may_follow_outage(const Error& error) {
  return error.retryable() || error.code == Code::kOutcomeUnknown || error.code == Code::kDiskFull;
}

}  // namespace

bool FailingWorkers::is_explained(const WorkerStatus& worker) const {
  const auto before = failures_in_outage_.find(worker.name);
  if (before == failures_in_outage_.end() || worker.last_success > outage_seen_) return false;
  return may_follow_outage(*worker.last_error) && worker.failures < before->second + kFailuresAfterOutage;
}

std::string FailingWorkers::describe(const std::vector<WorkerStatus>& workers, Outage outage) {
  const std::scoped_lock lock(mutex_);
  if (outage == Outage::kReported) {
    outage_seen_ = system_clock().monotonic();
    failures_in_outage_.clear();
    for (const WorkerStatus& worker : workers) {
      std::uint32_t& failures = failures_in_outage_[worker.name];
      failures = std::max(failures, worker.failures);
    }
  }
  std::vector<std::string> sentences;
  for (const WorkerStatus& worker : workers) {
    if (!worker.keeps_failing || is_explained(worker)) continue;
    const bool quotes_error = sentences.size() < kErrorsQuotedMax;
    sentences.push_back(fmt::format("worker {} keeps failing{}", worker.name,
                                    quotes_error ? ": " + abbreviate(worker.last_error->detail, kQuotedBytesMax) : ""));
  }
  return fmt::format("{}", fmt::join(sentences, "; "));
}

}  // namespace kraken::net
