#pragma once
// How many cores this process can keep busy. Threads: any; reads files.

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>

namespace kraken {

/// By the affinity mask and the cgroup's CPU quota. At least one.
std::size_t allowed_cores();

/// The lowest CPU quota of a process's cgroup and its ancestors, rounded up to whole cores. `membership` is the content
/// of /proc/self/cgroup, and `mount` is /sys/fs/cgroup.
std::optional<std::size_t> cgroup_cores(const std::string& membership, const std::filesystem::path& mount);

}  // namespace kraken
