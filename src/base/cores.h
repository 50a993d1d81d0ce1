#pragma once
// How many cores this process can keep busy. Threads: any; reads files.

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>

namespace kraken {

struct CpuLimit {
  double cores = 1;
  bool is_quota = false;  // the kernel stops the process whenever it has used them up
};

/// The lower of the affinity mask and the cgroup's CPU quota.
CpuLimit cpu_limit();
/// That limit, rounded up.
std::size_t allowed_cores();

/// The lowest CPU quota of a process's cgroup and its ancestors, in cores. `membership` is the content
/// of /proc/self/cgroup, and `mount` is /sys/fs/cgroup.
std::optional<double> cgroup_cores(const std::string& membership, const std::filesystem::path& mount);

}  // namespace kraken
