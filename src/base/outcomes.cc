#include "src/base/outcomes.h"

#include <algorithm>
#include <vector>

#include "src/base/abbreviate.h"
#include "src/base/printable.h"
#include "src/base/text.h"

namespace kraken {
namespace {

constexpr std::size_t kErrorKindsMax = 4;
constexpr std::size_t kHostsNamedMax = 5;
constexpr std::uint32_t kSustainedSeconds = 8;   // longer than an election or a failover
constexpr std::uint32_t kRecoveredSeconds = 10;  // twice the interval at which agents report failures
constexpr std::uint32_t kIdleSeconds = 30;

using ErrorCounts = std::map<std::string, std::uint64_t>;

/// Without the words that vary between requests: names, digests, addresses and amounts.
std::string error_kind(std::string_view error) {
  std::string kind;
  for (const std::string_view word : split(error, ' '))
    if (word.find_first_of("0123456789/") == std::string_view::npos && word.find(':') >= word.size() - 1) kind += word;
  return kind;
}

/// The space-saving algorithm: a new kind inherits the count of the rarest, so that a common one cannot be kept out.
void count_error(ErrorCounts& errors, std::string_view error, std::uint64_t count) {
  const std::string example = abbreviate(printable(error), Outcomes::kErrorBytesMax);
  const auto same =
      std::ranges::find(errors, error_kind(example), [](const auto& one) { return error_kind(one.first); });
  if (same != errors.end()) {
    same->second += count;
    return;
  }
  if (errors.size() == kErrorKindsMax)
    count += errors.extract(std::ranges::min_element(errors, {}, &ErrorCounts::value_type::second)).mapped();
  errors[example] = count;
}

}  // namespace

void Outcomes::add(const Outcomes& other, Duration age, const std::string& host) {
  const auto shift = static_cast<std::uint32_t>(age / std::chrono::seconds(1));
  if (shift >= kWindowSeconds) return;
  const std::uint32_t limit = kWindowSeconds - shift;
  if (other.success_age.value_or(limit) < limit) {
    ok += other.ok;
    success_age = std::min(success_age.value_or(kWindowSeconds), *other.success_age + shift);
  }
  if (other.failure_ages.empty() || *other.failure_ages.begin() >= limit) return;
  failed += other.failed;
  for (const std::uint32_t failure : other.failure_ages)
    if (failure < limit) failure_ages.insert(failure + shift);
  for (const auto& [error, count] : other.errors) count_error(errors, error, count);
  for (const std::string& name : host.empty() ? other.hosts : std::set{host})
    if (hosts.size() < kHostsNamedMax) hosts.insert(name);
}

bool Outcomes::keeps_failing() const {
  if (failure_ages.size() < 3 || are_failures_rare()) return false;
  std::vector<std::uint32_t> gaps;
  for (auto at = std::next(failure_ages.begin()); at != failure_ages.end(); ++at) gaps.push_back(*at - *std::prev(at));
  std::ranges::sort(gaps, std::greater());
  // The longest gap is left out, so that two short interruptions do not add up to an outage.
  const std::uint32_t quiet = *failure_ages.begin();
  if (*failure_ages.rbegin() - quiet - gaps[0] < kSustainedSeconds) return false;
  // Clients that retry rarely must not end the problem between their attempts.
  const bool has_succeeded_since = success_age && *success_age < quiet;
  return quiet < std::max(has_succeeded_since ? kRecoveredSeconds : kIdleSeconds, gaps[1] * 3 / 2);
}

std::string Outcomes::commonest_error() const {
  return errors.empty() ? "unknown" : std::ranges::max_element(errors, {}, &ErrorCounts::value_type::second)->first;
}

Outcomes& OutcomeWindow::current() {
  const auto now = std::chrono::floor<std::chrono::seconds>(clock_.monotonic());
  if (seconds_.empty() || seconds_.back().first != now) seconds_.emplace_back(now, Outcomes());
  if (seconds_.size() > Outcomes::kWindowSeconds) seconds_.pop_front();
  return seconds_.back().second;
}

void OutcomeWindow::succeeded() {
  const std::scoped_lock lock(mutex_);
  Outcomes& second = current();
  ++second.ok;
  second.success_age = 0;
}

void OutcomeWindow::failed(std::string_view error) {
  const std::scoped_lock lock(mutex_);
  Outcomes& second = current();
  ++second.failed;
  second.failure_ages.insert(0);
  count_error(second.errors, error, 1);
}

Outcomes OutcomeWindow::recent() const {
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = clock_.monotonic();
  Outcomes all;
  for (const auto& [time, second] : seconds_) {
    const bool had_failed = all.failed > 0;
    all.add(second, now - time);
    if (!had_failed && all.failed > 0) all.ok = 0;  // the traffic before an outage must not dilute it
  }
  return all;
}

void Traffic::add(const Traffic& other, Duration age, const std::string& host) {
  for (const auto kind : {&Traffic::pulls, &Traffic::pushes, &Traffic::peers})
    (this->*kind).add(other.*kind, age, host);
}

}  // namespace kraken
