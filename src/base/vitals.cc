#include "src/base/vitals.h"

#include <sys/resource.h>
#include <unistd.h>

#include <ctime>
#include <mutex>
#include <sstream>

#include "src/base/build_info.h"
#include "src/base/file.h"
#include "src/base/human.h"
#include "src/base/integrity.h"
#include "src/base/metrics.h"
#include "src/base/ttl_cache.h"

/// jemalloc's interface. It is null in a program with another allocator, such as a sanitizer's.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* read, std::size_t* read_bytes, void* written,
                                     std::size_t written_bytes);

namespace kraken::vitals {
namespace {

const WallTime kProcessStart = WallTime::clock::now();

struct Memory {
  std::uint64_t virtual_bytes = 0;
  std::uint64_t resident_bytes = 0;
};

Memory process_memory() {
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::istringstream(file::read_all("/proc/self/statm", 256).value_or("")) >> mapped >> resident;
  const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  return {mapped * page_bytes, resident * page_bytes};
}

/// Unlike resident memory, it leaves out the free pages that the allocator keeps, so it shows a trend.
std::size_t allocated_bytes() {
  if (&::mallctl == nullptr) return 0;
  std::uint64_t epoch = 1;  // writing it refreshes the statistics
  ::mallctl("epoch", nullptr, nullptr, &epoch, sizeof(epoch));
  std::size_t allocated = 0;
  std::size_t size = sizeof(allocated);
  return ::mallctl("stats.allocated", &allocated, &size, nullptr, 0) == 0 ? allocated : 0;
}

/// The metrics that Prometheus' own client libraries export.
void measure_process() {
  static std::mutex mutex;  // concurrent scrapes would add the same CPU time twice
  const std::scoped_lock lock(mutex);
  metrics::Counter& cpu = metrics::counter("process_cpu_seconds_total", "User and system CPU time, in seconds");
  cpu.add(cpu_seconds() - cpu.value());
  const auto set = [](const char* name, const char* help, auto value) {
    metrics::gauge(name, help).set(static_cast<double>(value));
  };
  const Memory memory = process_memory();
  set("process_resident_memory_bytes", "Resident memory of the process, in bytes", memory.resident_bytes);
  set("process_virtual_memory_bytes", "Virtual memory of the process, in bytes", memory.virtual_bytes);
  set("process_start_time_seconds", "Start of the process, in seconds since the Unix epoch",
      in_seconds(kProcessStart.time_since_epoch()));
  std::error_code ec;
  std::size_t open = 0;
  for (std::filesystem::directory_iterator at("/proc/self/fd", ec), end; !ec && at != end; at.increment(ec)) ++open;
  set("process_open_fds", "Open file descriptors", open);
  if (rlimit limit{}; ::getrlimit(RLIMIT_NOFILE, &limit) == 0)
    set("process_max_fds", "Limit on open file descriptors", limit.rlim_cur);
}

}  // namespace

void measure(const Disk& disk) {
  const metrics::Labels store{{"store", disk.store}};
  const auto space = file::disk_space(disk.path);
  metrics::Gauge& free =
      metrics::gauge("kraken_disk_free_bytes", "Bytes available to this process on the store's file system", store);
  if (space) free.set(static_cast<double>(space->available_bytes));
  metrics::gauge("kraken_disk_reserve_bytes", "Bytes that must stay free on the store's file system", store)
      .set(static_cast<double>(disk.reserve_bytes));
  metrics::gauge("kraken_disk_full",
                 "1 if the store's free space is below its reserve, so that writes are redirected or rejected", store)
      .set(disk.full ? 1 : 0);
}

void measure_ready(bool ready) {
  metrics::gauge("kraken_ready", "1 if the process passes its readiness check; agents update this every 30 seconds")
      .set(ready ? 1 : 0);
}

std::uint64_t resident_bytes() { return process_memory().resident_bytes; }

double cpu_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

std::string scrape() {
  measure_process();
  measure_caches();
  metrics::gauge("kraken_memory_allocated_bytes", "Memory that the process has allocated and not freed")
      .set(static_cast<double>(allocated_bytes()));
  for (const char* where : kIntegritySources) integrity_failures(where);  // served from the start
  metrics::gauge("kraken_build_info", "Always 1; the labels give the version and commit of the running binary",
                 {{"version", std::string(build_version())}, {"commit", std::string(build_commit())}})
      .set(1);
  return metrics::scrape();
}

}  // namespace kraken::vitals
