#include "tests/sim/swarm/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <vector>

namespace kraken::swarm_sim {

namespace {

constexpr double kIdleResponseSeconds = 5;  // after which an agent sends single bytes to keep its client waiting

double in_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

/// What all hosts together can have sent until `time`, with those that slowed down or vanished.
double sendable(const Shape& shape, const Measured& measured, double time) {
  double bytes = shape.bytes_per_second * shape.origins * time;
  for (const Outcome& host : measured.hosts) {
    const double joined = in_seconds(host.joined);
    const double changed = host.changed_at > Duration::zero() ? in_seconds(host.changed_at) : time;
    const double full = std::clamp(changed, joined, std::max(time, joined)) - joined;
    const double after = std::max(0.0, time - joined - full) * (host.vanished ? 0 : shape.slow_to);
    bytes += shape.bytes_per_second * (full + after);
  }
  return bytes;
}

/// The least time for everybody who stays: that of a host's own link, or of what all links together can send.
double floor_of(const Shape& shape, const Measured& measured) {
  const auto size = static_cast<double>(shape.bytes());
  const double own = size / shape.bytes_per_second;
  const auto staying = static_cast<double>(std::ranges::count(measured.hosts, false, &Outcome::vanished));
  if (shape.slow == 0) return own;
  double low = own;
  double high = own * 100;
  while (high - low > own / 1e4) {
    const double middle = (low + high) / 2;
    (sendable(shape, measured, middle) < staying * size ? low : high) = middle;
  }
  return high;
}

class Table {
 public:
  Table(const Shape& shape, const Measured& measured) : floor_(floor_of(shape, measured)) {
    report_.text =
        fmt::format("{:<22}{:>9}{:>10}{:>8}\n", fmt::format("floor {:.2f} s", floor_), "seconds", "of floor", "bar");
  }

  void add(std::string_view who, std::vector<double> times, const Bars& bars) {
    std::ranges::sort(times);
    if (times.empty()) return;
    row(who, "p50", times, 0.5, bars.p50);
    row(who, "p99", times, 0.99, bars.p99);
    row(who, "p99.9", times, 0.999, bars.p999);
    row(who, "last", times, 1, bars.last);
  }
  void add_time(std::string_view name, double time, double bar = 0) {
    report_.text += fmt::format("{:<22}{:>9.2f}{:>10.3f}", name, time, time / floor_);
    judge(time / floor_, bar);
  }
  /// Its bar is in its own unit.
  void add_figure(std::string_view name, double value, double bar) {
    report_.text += fmt::format("{:<22}{:>9.2f}{:>10}", name, value, "");
    judge(value, bar);
  }
  Report take() { return std::move(report_); }

 private:
  void row(std::string_view who, std::string_view name, const std::vector<double>& times, double share, double bar) {
    const auto place = static_cast<std::size_t>(std::ceil(share * static_cast<double>(times.size())));
    add_time(fmt::format("{}{}", who, name), times[std::max<std::size_t>(place, 1) - 1], bar);
  }
  void judge(double value, double bar) {
    const bool met = bar == 0 || value <= bar;
    report_.met = report_.met && met;
    report_.text += fmt::format("{:>8}{}\n", bar == 0 ? "" : fmt::format("{:.2f}", bar), met ? "" : "  missed");
  }

  double floor_;
  Report report_;
};

}  // namespace

Report report(const Shape& shape, const Measured& measured) {
  std::vector<double> there;
  std::vector<double> late;
  std::vector<double> started;
  double hashed = 0;
  double waited = 0;
  double waited_behind = 0;
  double stood_still = 0;
  std::vector<std::vector<double>> zones(shape.zones);
  std::size_t unfinished = 0;
  for (const Outcome& host : measured.hosts) {
    if (host.vanished) continue;
    if (!host.completed) {
      ++unfinished;
      continue;
    }
    (host.late ? late : there).push_back(in_seconds(*host.completed));
    if (shape.first_share > 0) started.push_back(in_seconds(host.started));
    hashed = std::max(hashed, in_seconds(host.hashed));
    waited = std::max(waited, in_seconds(host.waited));
    waited_behind = std::max(waited_behind, in_seconds(host.waited_behind));
    stood_still = std::max(stood_still, in_seconds(host.stood_still));
    zones[host.zone].push_back(in_seconds(*host.completed));
  }
  Table table(shape, measured);
  if (shape.zones == 1) {
    table.add("first bytes, ", started, shape.first_bars);
    table.add("", there, shape.bars);
    table.add("late, ", late, shape.late_bars);
  } else {
    for (std::uint32_t zone = 0; zone < shape.zones; ++zone)
      table.add(fmt::format("zone {}, ", zone + 1), zones[zone], shape.bars);
  }
  if (hashed > 0) {
    table.add_time("hashed, last", hashed);
    table.add_figure("wait for a piece", waited, shape.piece_wait_max);
    table.add_figure("the same in later layers", waited_behind, shape.piece_wait_max > 0 ? kIdleResponseSeconds : 0);
    table.add_figure("download stood still", stood_still, shape.still_max);
  }
  table.add_figure("copies from nodes", measured.copies, shape.copies_max);
  Report made = table.take();
  made.text += fmt::format("{} pieces came twice, {} requests were taken from late givers\n", measured.discarded,
                           measured.taken_away);
  if (shape.zones > 1) made.text += fmt::format("{:.1f} copies went between zones\n", measured.crossed);
  if (unfinished > 0) {
    made.text += fmt::format("{} hosts never had everything\n", unfinished);
    made.met = false;
  }
  return made;
}

}  // namespace kraken::swarm_sim
