#pragma once
// What each process measures of itself, whatever its role: memory, disks, whether it is ready. Nodes and agents serve
// the same names (docs/reference/metrics.md). Threads: any.

#include <cstdint>
#include <string>

namespace kraken::vitals {

/// A disk that the process writes to, and how much of it has to stay free.
struct Disk {
  std::string store;  // a closed set, since it is a label: metadata, blobs, cache
  std::string path;
  std::uint64_t reserve_bytes = 0;
  bool full = false;  // so that the process refuses, or hands on, what it would write there
};

/// Free bytes are looked up; where the disk does not say they stay as they were.
void measure(const Disk& disk);
void measure_ready(bool ready);

/// Bytes of memory that this process holds; 0 if /proc does not say.
std::uint64_t resident_bytes();
/// User and system time of all threads.
double cpu_seconds();
/// Every metric, with the memory as it is now, in Prometheus' text format.
std::string scrape();

}  // namespace kraken::vitals
