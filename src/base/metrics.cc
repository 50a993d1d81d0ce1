#include "src/base/metrics.h"

#include <algorithm>
#include <mutex>

#include <prometheus/counter.h>
#include <prometheus/gauge.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>

#include "src/base/metric_values.h"

namespace kraken::metrics {
namespace {

class CounterImpl final : public Counter {
 public:
  explicit CounterImpl(prometheus::Counter& inner) : inner_(inner) {}
  void add(double amount) override { inner_.Increment(amount); }
  double value() const override { return inner_.Value(); }

 private:
  prometheus::Counter& inner_;
};

class GaugeImpl final : public Gauge {
 public:
  explicit GaugeImpl(prometheus::Gauge& inner) : inner_(inner) {}
  void set(double value) override { inner_.Set(value); }
  void add(double amount) override { inner_.Increment(amount); }
  double value() const override { return inner_.Value(); }

 private:
  prometheus::Gauge& inner_;
};

class HistogramImpl final : public Histogram {
 public:
  explicit HistogramImpl(prometheus::Histogram& inner) : inner_(inner) {}
  void observe(double value) override { inner_.Observe(value); }
  prometheus::ClientMetric::Histogram collect() const { return inner_.Collect().histogram; }

 private:
  prometheus::Histogram& inner_;
};

struct Registry {
  std::mutex mutex;  // guards the maps; the metrics themselves are atomic
  prometheus::Registry inner;
  std::map<std::pair<std::string, Labels>, std::unique_ptr<Counter>> counters;
  std::map<std::pair<std::string, Labels>, std::unique_ptr<Gauge>> gauges;
  std::map<std::pair<std::string, Labels>, std::unique_ptr<HistogramImpl>> histograms;
  std::map<std::string, std::map<std::string, prometheus::Gauge*>> replaceable;  // by name and label value
};

Registry& registry() {
  static auto* instance = new Registry;  // never destroyed: threads may count until the process ends
  return *instance;
}

}  // namespace

Counter& counter(const std::string& name, const std::string& help, const Labels& labels) {
  Registry& all = registry();
  const std::scoped_lock lock(all.mutex);
  auto& slot = all.counters[{name, labels}];
  if (!slot) {
    auto& family = prometheus::BuildCounter().Name(name).Help(help).Register(all.inner);
    slot = std::make_unique<CounterImpl>(family.Add(labels));
  }
  return *slot;
}

Gauge& gauge(const std::string& name, const std::string& help, const Labels& labels) {
  Registry& all = registry();
  const std::scoped_lock lock(all.mutex);
  auto& slot = all.gauges[{name, labels}];
  if (!slot) {
    auto& family = prometheus::BuildGauge().Name(name).Help(help).Register(all.inner);
    slot = std::make_unique<GaugeImpl>(family.Add(labels));
  }
  return *slot;
}

Histogram& histogram(const std::string& name, const std::string& help, const std::vector<double>& bounds,
                     const Labels& labels) {
  Registry& all = registry();
  const std::scoped_lock lock(all.mutex);
  auto& slot = all.histograms[{name, labels}];
  if (!slot) {
    auto& family = prometheus::BuildHistogram().Name(name).Help(help).Register(all.inner);
    slot = std::make_unique<HistogramImpl>(family.Add(labels, prometheus::Histogram::BucketBoundaries(bounds)));
  }
  return *slot;
}

double sum_of(const std::string& name, const Labels& prefixes) {
  Registry& all = registry();
  const std::scoped_lock lock(all.mutex);
  double sum = 0;
  for (auto at = all.counters.lower_bound({name, {}}); at != all.counters.end() && at->first.first == name; ++at) {
    const Labels& labels = at->first.second;
    const auto matches = [&](const auto& one) { return labels.contains(one.first) && labels.at(one.first).starts_with(one.second); };
    if (std::ranges::all_of(prefixes, matches)) sum += at->second->value();
  }
  return sum;
}

Distribution distribution_of(const std::string& name, const Labels& labels) {
  Registry& all = registry();
  const std::scoped_lock lock(all.mutex);
  const auto found = all.histograms.find({name, labels});
  if (found == all.histograms.end()) return {};
  const auto collected = found->second->collect();
  Distribution out{.count = collected.sample_count, .sum = collected.sample_sum, .buckets = {}};
  for (const auto& bucket : collected.bucket) out.buckets.emplace_back(bucket.upper_bound, bucket.cumulative_count);
  out.buckets.pop_back();  // +Inf
  return out;
}

const std::vector<double>& latency_bounds() {
  static const std::vector<double> bounds{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60};
  return bounds;
}

void set_gauges(const std::string& name, const std::string& help, const std::string& label, const std::map<std::string, double>& values) {
  Registry& all = registry();
  const std::scoped_lock lock(all.mutex);
  auto& family = prometheus::BuildGauge().Name(name).Help(help).Register(all.inner);
  auto& series = all.replaceable[name];
  for (const auto& [key, old] : std::exchange(series, {}))
    if (!values.contains(key)) family.Remove(old);
  for (const auto& [key, value] : values) (series[key] = &family.Add({{label, key}}))->Set(value);
}

std::string scrape() { return prometheus::TextSerializer().Serialize(registry().inner.Collect()); }

}  // namespace kraken::metrics
