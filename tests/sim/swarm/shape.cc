#include "tests/sim/swarm/shape.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <numeric>

namespace kraken::swarm_sim {

namespace {

using std::chrono::seconds;

constexpr std::uint64_t kGB = 1'000'000'000;
constexpr std::uint64_t kMiB = 1 << 20;

std::vector<Shape> make_shapes() {
  std::vector<Shape> all;

  Shape fleet;
  fleet.name = "fleet";
  fleet.what = "Kraken's published test: two layers to 2,600 hosts at once";
  fleet.layers = {3 * kGB / 2, 3 * kGB / 2};
  fleet.bars = {.p50 = 1.03, .p99 = 1.05, .p999 = 1.08, .last = 1.15};
  fleet.piece_wait_max = fleet.still_max = 1;
  all.push_back(fleet);

  Shape image;
  image.name = "image";
  image.what = "an image of 15 layers and 756 MB to 2,600 hosts at 1 Gbit/s";
  image.origins = 3;
  image.layers = {290'000'000, 35'000'000, 120'000'000, 2'500,  14'000'000, 1'000,     20'000, 220'000'000,
                  6'000'000,   320'000,    60'000'000,  12'000, 1'800'000,  9'000'000, 4'000};
  image.piece_bytes = 0;
  image.bytes_per_second = 125e6;
  image.bars = {.p99 = 1.15};
  all.push_back(image);

  Shape cold = image;
  cold.name = "cold";
  cold.what = "the same image while the nodes fetch it from an upstream at 1 Gbit/s";
  cold.upstream_per_second = cold.bytes_per_second;
  cold.bars = {.last = 1.5};
  cold.copies_max = 4;
  all.push_back(cold);

  Shape rolling = image;
  rolling.name = "rolling";
  rolling.what = "a tenth of that image to 16 hosts at 30 Mbit/s, whose starts are spread over the length of one pull";
  rolling.hosts = 16;
  for (std::uint64_t& bytes : rolling.layers) bytes /= 10;
  rolling.bytes_per_second = 3.75e6;
  rolling.bars = {.last = 1.25};
  Shape shrinking = rolling;
  rolling.joins_within = seconds(20);
  all.push_back(rolling);

  shrinking.name = "shrinking";
  shrinking.what = "the same hosts start together, and a quarter vanish";
  shrinking.vanish = 0.25;
  all.push_back(shrinking);

  Shape failing = fleet;
  failing.name = "slow-givers";
  failing.what = "the same; 20 % give at 1 % of their speed after a while, 5 % vanish";
  failing.slow = 0.2;
  failing.vanish = 0.05;
  failing.bars = {.p999 = 1.15};
  failing.piece_wait_max = 0;  // a giver has to be found slow first
  all.push_back(failing);

  Shape lazy = fleet;
  lazy.name = "lazy";
  lazy.what = "3 GB to 10,000 hosts, which ask first for the 6 % that a container needs to start";
  lazy.hosts = 10'000;
  lazy.first_share = 0.06;
  lazy.first_bars = {.p99 = 0.12};
  lazy.bars = {.p99 = 1.05};
  all.push_back(lazy);

  Shape large;
  large.name = "large";
  large.what = "100 GB to 10,000 hosts";
  large.hosts = 10'000;
  large.layers = {100 * kGB};
  large.piece_bytes = 32 * kMiB;
  large.bars = {.last = 1 / 0.92};
  all.push_back(large);

  Shape churn;
  churn.name = "churn";
  churn.what = "1 GB to 15,000 hosts; 30 % come late, 5 % vanish";
  churn.hosts = 15'000;
  churn.layers = {kGB};
  churn.late = 0.3;
  churn.late_within = seconds(20);
  churn.vanish = 0.05;
  churn.bars = {.p99 = 1.3};
  churn.late_bars = {.p99 = 1.2};
  churn.copies_max = 8;
  churn.piece_wait_max = churn.still_max = 1;
  all.push_back(churn);

  Shape zones = fleet;
  zones.name = "zones";
  zones.what = "two zones of 500 hosts, a tenth of a zone's bandwidth between them";
  zones.hosts = 1000;
  zones.zones = 2;
  zones.between_zones = 0.1;
  zones.bars = {.p99 = 1.07};  // a zone's fifth slowest host, which varies by 0.03 between seeds
  all.push_back(zones);
  return all;
}

}  // namespace

std::uint64_t Shape::bytes() const { return std::accumulate(layers.begin(), layers.end(), std::uint64_t{0}); }

const std::vector<Shape>& shapes() {
  static const std::vector<Shape> all = make_shapes();
  return all;
}

Result<Shape> find_shape(std::string_view name) {
  const auto found = std::ranges::find(shapes(), name, &Shape::name);
  if (found != shapes().end()) return *found;
  std::vector<std::string> names;
  for (const Shape& shape : shapes()) names.push_back(shape.name);
  return fail(Code::kInvalidArgument, "no shape is called '{}'; there are {}", name, fmt::join(names, ", "));
}

}  // namespace kraken::swarm_sim
