#include "src/node/servers/console/rates.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/clock.h"
#include "src/base/metric_values.h"
#include "src/base/metrics.h"

namespace kraken::console {

using json = nlohmann::ordered_json;

namespace {

constexpr std::chrono::seconds kInterval{5};
constexpr std::size_t kSamplesKept = 61;

/// Nodes exchange samples in this order. The buckets are those of the tag lookups' cumulative latency histogram.
enum Column : std::uint8_t { kReceivedBytes, kSeededBytes, kLookups, kFirstBucket };

std::size_t column_count() { return kFirstBucket + metrics::latency_bounds().size(); }

std::vector<double> read_counters() {
  const auto lookups = metrics::distribution_of("kr_http_request_seconds", {{"server", "build_index"}});
  std::vector<double> totals{metrics::sum_of("kr_blobs_received_bytes_total"),
                             metrics::sum_of("kr_p2p_given_bytes_total"), static_cast<double>(lookups.count)};
  for (const auto& [bound, count] : lookups.buckets) totals.push_back(static_cast<double>(count));
  totals.resize(column_count());
  return totals;
}

/// Interpolates within a bucket, like Prometheus. Null without lookups.
json lookup_p99(const std::vector<double>& sample) {
  const double rank = 0.99 * sample[kLookups];
  if (rank <= 0) return nullptr;
  double lower = 0;
  double below = 0;
  for (std::size_t column = kFirstBucket; const double upper : metrics::latency_bounds()) {
    const double count = sample[column++];
    if (count >= rank) return lower + (upper - lower) * (rank - below) / (count - below);
    lower = upper;
    below = count;
  }
  return lower;
}

}  // namespace

net::Worker RateHistory::watch() {
  counters_ = read_counters();
  counted_at_ = system_clock().monotonic();
  return {.name = "console.rates", .step = [this] { return take_sample(); }, .every = kInterval};
}

net::Task<void> RateHistory::take_sample() {
  const MonotonicTime now = system_clock().monotonic();
  const double seconds = std::chrono::duration<double>(now - std::exchange(counted_at_, now)).count();
  const std::vector<double> before = std::exchange(counters_, read_counters());
  std::vector<double> sample(before.size());
  for (std::size_t i = 0; i < sample.size(); ++i) sample[i] = (counters_[i] - before[i]) / seconds;
  const std::scoped_lock lock(mutex_);
  samples_.push_front(std::move(sample));
  if (samples_.size() > kSamplesKept) samples_.pop_back();
  co_return Result<>();
}

json RateHistory::samples() const {
  const std::scoped_lock lock(mutex_);
  return {{"samples", samples_}};
}

json merge_rates(const json& results) {
  std::vector<std::vector<double>> totals;
  for (const json& result : results) {
    const json& samples = result.at("samples");
    totals.resize(std::max(totals.size(), samples.size()), std::vector<double>(column_count()));
    for (std::size_t age = 0; age < samples.size(); ++age)
      for (std::size_t i = 0; i < column_count(); ++i) totals[age][i] += samples[age].at(i).get<double>();
  }
  json series = json::object();
  for (const std::vector<double>& total : totals) {
    series["received_bytes"].push_back(total[kReceivedBytes]);
    series["seeded_bytes"].push_back(total[kSeededBytes]);
    series["lookups"].push_back(total[kLookups]);
    series["lookup_p99_seconds"].push_back(lookup_p99(total));
  }
  return {{"interval_seconds", kInterval.count()}, {"series", std::move(series)}};
}

}  // namespace kraken::console
