#include "src/base/cores.h"

#include <sched.h>

#include <algorithm>
#include <cmath>
#include <fstream>
#include <sstream>
#include <thread>

namespace kraken {
namespace {

/// For no limit, cgroup v2 writes "max" and cgroup v1 writes -1.
std::optional<double> quota_in(const std::filesystem::path& group) {
  std::int64_t quota = 0;
  std::int64_t period = 0;
  std::ifstream(group / "cpu.max") >> quota >> period;
  std::ifstream(group / "cpu.cfs_quota_us") >> quota;
  std::ifstream(group / "cpu.cfs_period_us") >> period;
  if (quota <= 0 || period <= 0) return std::nullopt;
  return static_cast<double>(quota) / static_cast<double>(period);
}

}  // namespace

std::optional<double> cgroup_cores(const std::string& membership, const std::filesystem::path& mount) {
  std::optional<double> lowest;
  std::istringstream lines(membership);
  std::string id, controllers, path;
  while (std::getline(lines, id, ':') && std::getline(lines, controllers, ':') && std::getline(lines, path)) {
    if (!controllers.empty() && !("," + controllers + ",").contains(",cpu,")) continue;
    for (auto group = std::filesystem::path(path).relative_path();; group = group.parent_path()) {
      if (const auto quota = quota_in(mount / controllers / group)) lowest = std::min(*quota, lowest.value_or(*quota));
      if (group.empty()) break;
    }
  }
  return lowest;
}

CpuLimit cpu_limit() {
  double cores = std::max(1U, std::thread::hardware_concurrency());
  if (cpu_set_t mask; ::sched_getaffinity(0, sizeof mask, &mask) == 0) cores = CPU_COUNT(&mask);
  std::string membership;
  std::getline(std::ifstream("/proc/self/cgroup"), membership, '\0');
  const double quota = cgroup_cores(membership, "/sys/fs/cgroup").value_or(cores);
  return {.cores = std::min(cores, quota), .is_quota = quota < cores};
}

std::size_t allowed_cores() { return static_cast<std::size_t>(std::ceil(cpu_limit().cores)); }

}  // namespace kraken
