// Hashes 512 MB on one core, as the first host does and then with the midstates that it noted, and prints JSON: the
// MB/s of both. The bytes are in the core's cache, as those are that were just read.
#include <chrono>
#include <cstdio>

#include "src/core/midstates.h"

namespace {

using namespace kraken;

constexpr int kSpans = 1024;

double mb_per_second(const std::shared_ptr<Midstates>& midstates) {
  const std::string span(Midstates::kSpanBytes, 'k');
  BlobHasher hasher(midstates);
  const auto start = std::chrono::steady_clock::now();
  for (int i = 0; i < kSpans; ++i) hasher.update(span);
  const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - start;
  return static_cast<double>(hasher.bytes()) / 1e6 / taken.count();
}

}  // namespace

int main() {
  const auto midstates = std::make_shared<Midstates>();
  const double in_order = mb_per_second(midstates);
  std::printf("{\"in_order\":%.1f,\"with_midstates\":%.1f}\n", in_order, mb_per_second(midstates));
}
