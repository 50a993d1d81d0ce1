#include "src/base/vitals.h"

#include <unistd.h>

#include <charconv>

#include "src/base/build_info.h"
#include "src/base/file.h"
#include "src/base/metrics.h"

namespace kraken::vitals {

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

std::uint64_t resident_bytes() {
  const auto text = file::read_all("/proc/self/statm", 256);
  if (!text) return 0;
  const std::size_t space = text->find(' ');
  if (space == std::string::npos) return 0;
  std::uint64_t pages = 0;
  std::from_chars(text->data() + space + 1, text->data() + text->size(), pages);
  return pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

std::string scrape() {
  metrics::gauge("kr_process_resident_bytes", "Resident memory of the process, in bytes")
      .set(static_cast<double>(resident_bytes()));
  metrics::gauge("kraken_build_info", "Always 1; the labels give the version and commit of the running binary",
                 {{"version", std::string(build_version())}, {"commit", std::string(build_commit())}})
      .set(1);
  return metrics::scrape();
}

}  // namespace kraken::vitals
