// raft_sim: runs seeds of the Raft simulator.
//
//   raft_sim --seed N            one seed (-v prints what happens)
//   raft_sim --from N --count M  many; every tenth runs twice and must take the same course
//   raft_sim --mutant K ...      with deliberate bug K (name or number); then finding it is success
//   raft_sim --mutants           each deliberate bug must be found within --count seeds
//   raft_sim --list-mutants
//
// Exit code 0: all held (or every mutant was found). 1: something broke; the seed and the command that replays it are printed.
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "consensus/raft/assert.h"
#include "consensus/raft/mutants.h"
#include "tests/sim/cluster.h"
#include "tests/sim/hooks.h"

namespace {

using kraken::raft::Mutant;
using kraken::sim::RunResult;

constexpr const char* kMutantNames[] = {
    "none",           "vote_before_sync", "ack_before_sync",     "leader_counts_unsynced", "commit_to_last_index", "beat_commit_unclamped", "commit_old_term",
    "read_before_noop", "read_without_quorum", "read_seq_reuse", "clear_vote",             "vote_twice",           "vote_ignores_log",      "pre_vote_ignores_log",
    "truncate_always", "keep_after_conflict", "conf_at_apply",          "majority_of_new_only"};
static_assert(std::size(kMutantNames) == static_cast<size_t>(Mutant::kCount));

// Seeds that found bugs once. 1124: a snapshot overtaken by compaction. 1552: nobody stood for election under a configuration
// that left its only complete log out.
constexpr uint64_t kOnceFailed[] = {1124, 1552};

struct Failure {
  std::string invariant, detail;
};

struct Outcome {
  RunResult result;
  std::optional<Failure> failure;
};

Outcome run_seed(uint64_t seed, bool verbose) {
  Outcome o;
  try {
    kraken::sim::Cluster cluster(seed, verbose);
    o.result = cluster.run();
  } catch (const kraken::sim::Violation& v) {
    o.failure = Failure{v.invariant, v.what()};
  } catch (const kraken::raft::AssertionFailed& a) {
    o.failure = Failure{"assertion", a.what()};
  }
  return o;
}

struct Arguments {
  std::string program;
  uint64_t from = 1, count = 1;
  bool verbose = false, all_mutants = false;
  Mutant mutant = Mutant::kNone;
};

std::optional<Mutant> find_mutant(std::string_view name) {
  for (size_t i = 0; i < std::size(kMutantNames); i++)
    if (name == kMutantNames[i] || name == std::to_string(i)) return static_cast<Mutant>(i);
  return std::nullopt;
}

int run_seeds(const Arguments& a) {
  RunResult sum;
  std::vector<uint64_t> seeds;
  if (a.count > 1) seeds.assign(std::begin(kOnceFailed), std::end(kOnceFailed));
  for (uint64_t seed = a.from; seed < a.from + a.count; seed++) seeds.push_back(seed);
  for (uint64_t seed : seeds) {
    Outcome o = run_seed(seed, a.verbose);
    if (!o.failure && seed % 10 == 0) {
      const Outcome again = run_seed(seed, false);
      if (again.failure || again.result.trace != o.result.trace) o.failure = Failure{"determinism", "the same seed took another course"};
    }
    if (o.failure) {
      fmt::print("seed {}: invariant broken: {}\n  {}\n", seed, o.failure->invariant, o.failure->detail);
      fmt::print("replay: {} --seed {}{}\n", a.program, seed,
                 a.mutant == Mutant::kNone ? std::string() : fmt::format(" --mutant {}", kMutantNames[static_cast<size_t>(a.mutant)]));
      return 1;
    }
    sum.steps += o.result.steps;
    sum.events += o.result.events;
    sum.elections += o.result.elections;
    sum.commits += o.result.commits;
    sum.writes += o.result.writes;
    sum.reads += o.result.reads;
    sum.snapshots += o.result.snapshots;
    if (a.count == 1) fmt::print("seed {}: trace {:016x}\n", seed, o.result.trace);
  }
  fmt::print("{} seeds from {}: {} steps, {} elections, {} entries committed, {} writes and {} reads answered, {} snapshots; every invariant held\n", a.count, a.from,
             sum.steps, sum.elections, sum.commits, sum.writes, sum.reads, sum.snapshots);
  return 0;
}

int hunt_mutants(const Arguments& a) {
  int missed = 0;
  for (size_t m = 1; m < std::size(kMutantNames); m++) {
    kraken::sim::set_mutant(kraken::raft::active_mutant, static_cast<Mutant>(m));
    bool found = false;
    for (uint64_t seed = a.from; seed < a.from + a.count && !found; seed++) {
      const Outcome o = run_seed(seed, false);
      if (!o.failure) continue;
      fmt::print("mutant {:<24} found by seed {:<4} {}\n", kMutantNames[m], seed, o.failure->invariant);
      found = true;
    }
    if (!found) {
      fmt::print("mutant {:<24} NOT FOUND in {} seeds\n", kMutantNames[m], a.count);
      missed++;
    }
    std::fflush(stdout);
  }
  fmt::print("{} of {} mutants found\n", std::size(kMutantNames) - 1 - static_cast<size_t>(missed), std::size(kMutantNames) - 1);
  return missed == 0 ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  Arguments a;
  a.program = argv[0];
  bool counted = false;
  for (int i = 1; i < argc; i++) {
    const std::string_view arg = argv[i];
    const auto number = [&]() -> uint64_t { return i + 1 < argc ? std::strtoull(argv[++i], nullptr, 10) : 0; };
    if (arg == "--seed") {
      a.from = number();
      a.count = 1;
      counted = true;
    } else if (arg == "--from") {
      a.from = number();
    } else if (arg == "--count") {
      a.count = number();
      counted = true;
    } else if (arg == "-v") {
      a.verbose = true;
    } else if (arg == "--mutants") {
      a.all_mutants = true;
    } else if (arg == "--list-mutants") {
      for (size_t m = 1; m < std::size(kMutantNames); m++) fmt::print("{:>2} {}\n", m, kMutantNames[m]);
      return 0;
    } else if (arg == "--mutant" && i + 1 < argc) {
      const auto m = find_mutant(argv[++i]);
      if (!m) {
        fmt::print(stderr, "no mutant {}; see --list-mutants\n", argv[i]);
        return 2;
      }
      a.mutant = *m;
    } else {
      fmt::print(stderr, "usage: {} [--seed N | --from N --count M] [--mutant K] [--mutants] [--list-mutants] [-v]\n", argv[0]);
      return 2;
    }
  }
  if (!counted) a.count = 500;
  if (a.all_mutants) return hunt_mutants(a);
  kraken::sim::set_mutant(kraken::raft::active_mutant, a.mutant);
  return run_seeds(a);
}
