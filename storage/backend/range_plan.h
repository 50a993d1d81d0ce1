#pragma once
// How many ranges of one object to read at once, and how long each is. Buckets and CDNs limit each connection, so the
// number doubles for as long as the rate follows it. Pure. Threads: one owner.

#include "src/base/clock.h"

namespace kraken::backend {

class RangePlan {
 public:
  RangePlan(MonotonicTime now, std::uint32_t width_max) : width_max_(width_max), period_{.began = now} {}

  /// One connection waited so long for its response.
  void opened(Duration took);
  /// One connection waited so long for these bytes.
  void received(MonotonicTime now, std::uint64_t bytes, Duration took);
  /// A range has failed, perhaps because the service wants fewer.
  void failed();

  std::uint32_t width() const { return width_; }
  std::uint64_t range_bytes() const;
  /// What one connection reads while another is opened.
  std::uint64_t lead_bytes() const;

 private:
  struct Period {
    MonotonicTime began{};
    Duration opening{}, reading{};  // of all connections
    std::uint64_t bytes = 0;
  };
  struct Sample {
    double rate = 0;
    double readers = 0;
  };
  void judge(Sample sample, bool is_source_bound);
  void hold(std::uint32_t width);

  const std::uint32_t width_max_;
  std::uint32_t width_ = 1;
  Period period_;
  std::optional<Sample> before_;  // the last doubling, until its gain is known
  double rate_each_ = 0;
  Duration latency_{};
  int holds_for_ = 0;  // periods
  int next_hold_ = 10;
};

}  // namespace kraken::backend
