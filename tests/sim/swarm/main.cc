// swarm_sim: how long a fleet takes to have an image, by the product's own policy over simulated links.
//
//   swarm_sim [SHAPE] [--seed N] [--seeds N]    scripts/bench swarm-sim calls it; --help lists the shapes
//
// Exit code 0: every bar was met. 1: one was missed, or a host never had everything. 2: what was asked makes no sense.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <fstream>
#include <string>

#include "tests/sim/swarm/fleet.h"
#include "tests/sim/swarm/report.h"
#include "tests/sim/swarm/shape.h"

namespace kraken::swarm_sim {
namespace {

constexpr int kFloorsUntilGivenUp = 20;
constexpr int kLooksAFloor = 40;

struct Wanted {
  std::string shape = "fleet";
  std::uint64_t seed = 1;
  std::uint64_t seeds = 1;
  std::string recording;
};

bool simulate(const Shape& shape, std::uint64_t seed, std::ofstream& recording) {
  fmt::print("{}, seed {}: {:.1f} GB to {} hosts\n", shape.name, seed, static_cast<double>(shape.bytes()) / 1e9,
             shape.hosts);
  std::fflush(stdout);
  const std::chrono::duration<double> floor(static_cast<double>(shape.bytes()) / shape.bytes_per_second);
  const auto limit = std::chrono::duration_cast<Duration>(floor * kFloorsUntilGivenUp) + shape.late_within;
  Fleet fleet(shape, seed);
  if (recording.is_open()) fleet.record(recording, std::chrono::duration_cast<Duration>(floor / kLooksAFloor));
  const Measured measured = fleet.run(limit);
  const Report made = report(shape, measured);
  fmt::print("{}{} events, {} connections\n\n", made.text, measured.events, measured.connections);
  return made.met;
}

int run(int argc, char** argv) {
  CLI::App app("How long a fleet takes to have an image, by the product's own policy over simulated links.");
  Wanted wanted;
  std::string names;
  for (const Shape& shape : shapes()) names += fmt::format("\n  {:<12} {}", shape.name, shape.what);
  app.add_option("shape", wanted.shape, "What to simulate:" + names)->capture_default_str();
  app.add_option("--seed", wanted.seed, "What decides the run")->capture_default_str();
  app.add_option("--seeds", wanted.seeds, "How many seeds, from that one on")->capture_default_str();
  app.add_option("--record", wanted.recording, "A file for the page of the swarm to replay")->excludes("--seeds");
  Shape changes;
  const auto* hosts =
      app.add_option("--hosts", changes.hosts, "Another number of hosts")->check(CLI::Range(1U, 100'000U));
  const auto* origins =
      app.add_option("--origins", changes.origins, "Another number of nodes")->check(CLI::Range(1U, 100U));
  const auto* layers =
      app.add_option("--layer", changes.layers, "Bytes of a layer; once for each")->check(CLI::PositiveNumber);
  const auto* rate = app.add_option("--rate", changes.bytes_per_second, "Bytes a second of each host, each way")
                         ->check(CLI::PositiveNumber);
  const auto* hash = app.add_option("--hash", changes.hashed_per_second, "Bytes a second that a host hashes of a layer")
                         ->check(CLI::PositiveNumber);
  const auto* readers = app.add_option("--readers", changes.readers, "Share of the hosts whose client reads in order")
                            ->check(CLI::Range(0.0, 1.0));
  const auto* pieces =
      app.add_option("--piece", changes.piece_bytes, "Bytes of a piece")->check(CLI::Range(1U << 16, 1U << 30));
  const auto* slots = app.add_option("--slots", changes.giver.slots, "Uploads at once");
  const auto* dial = app.add_option("--dial", changes.swarm.dial_until, "Connections up to which a host dials");
  const auto* most =
      app.add_option("--connections", changes.swarm.connections_max, "Connections of a host for a layer");
  const auto* outstanding = app.add_option("--outstanding", changes.swarm.outstanding, "Requests under way");
  const auto* slack = app.add_option("--slack", changes.swarm.slack, "Share of a layer by which a piece may be late")
                          ->check(CLI::Range(0.0, 1.0));
  const auto* far =
      app.add_option("--far", changes.swarm.far_links, "Connections to other zones up to which a host dials");
  std::uint32_t burst_ms = 0;
  app.add_option("--burst", burst_ms, "Milliseconds that a link was idle and makes up for")
      ->check(CLI::Range(0U, 10'000U));
  std::uint32_t round_trip_us = 500;
  app.add_option("--round-trip", round_trip_us, "Microseconds between any two hosts and back")->capture_default_str();
  const auto* blind = app.add_flag("--blind")->description("Hosts do not know their zones");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  }
  auto shape = find_shape(wanted.shape);
  if (!shape) {
    fmt::print(stderr, "{}\n", shape.error().detail);
    return 2;
  }
  if (hosts->count() > 0) shape->hosts = changes.hosts;
  if (origins->count() > 0) shape->origins = changes.origins;
  if (layers->count() > 0) shape->layers = changes.layers;
  if (rate->count() > 0) shape->bytes_per_second = changes.bytes_per_second;
  if (hash->count() > 0) shape->hashed_per_second = changes.hashed_per_second;
  if (readers->count() > 0) shape->readers = changes.readers;
  if (pieces->count() > 0) shape->piece_bytes = changes.piece_bytes;
  if (slots->count() > 0) shape->giver.slots = changes.giver.slots;
  if (dial->count() > 0) shape->swarm.dial_until = changes.swarm.dial_until;
  if (most->count() > 0) shape->swarm.connections_max = changes.swarm.connections_max;
  if (outstanding->count() > 0) shape->swarm.outstanding = changes.swarm.outstanding;
  if (slack->count() > 0) shape->swarm.slack = changes.swarm.slack;
  if (far->count() > 0) shape->swarm.far_links = changes.swarm.far_links;
  if (blind->count() > 0) shape->knows_zones = false;
  shape->latency = std::chrono::microseconds(round_trip_us) / 2;
  shape->burst = std::chrono::milliseconds(burst_ms);
  std::ofstream recording;
  if (!wanted.recording.empty()) recording.open(wanted.recording);
  bool met = true;
  for (std::uint64_t i = 0; i < wanted.seeds && recording; ++i)
    met = simulate(*shape, wanted.seed + i, recording) && met;
  if (!recording.flush()) {
    fmt::print(stderr, "{} cannot be written\n", wanted.recording);
    return 2;
  }
  return met ? 0 : 1;
}

}  // namespace
}  // namespace kraken::swarm_sim

int main(int argc, char** argv) { return kraken::swarm_sim::run(argc, argv); }
