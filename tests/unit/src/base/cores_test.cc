#include "src/base/cores.h"

#include <gtest/gtest.h>

#include <fstream>

#include "tests/unit/temporary_folder.h"

namespace kraken {
namespace {

TEST(Cores, TheLowestQuotaUpToTheRootCounts) {
  const test::TemporaryFolder mount;
  const auto write = [&](const char* name, const char* content) {
    std::filesystem::create_directories((mount.path() / name).parent_path());
    std::ofstream(mount.path() / name) << content;
  };
  write("pod/agent/cpu.max", "max 100000\n");
  EXPECT_EQ(cgroup_cores("0::/pod/agent\n", mount.path()), std::nullopt);
  write("pod/cpu.max", "250000 100000\n");
  write("cpu.max", "800000 100000\n");
  EXPECT_EQ(cgroup_cores("0::/pod/agent\n", mount.path()), 2.5);
  EXPECT_EQ(cgroup_cores("0::/\n", mount.path()), 8.0);

  // In a container, cgroup v1 names the host's path but mounts only the container's group.
  const std::string version_1 = "5:cpuset:/other\n4:cpu,cpuacct:/docker/1\n";
  write("cpu,cpuacct/cpu.cfs_period_us", "100000\n");
  write("cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
  EXPECT_EQ(cgroup_cores(version_1, mount.path()), std::nullopt);
  write("cpu,cpuacct/cpu.cfs_quota_us", "10000\n");
  EXPECT_EQ(cgroup_cores(version_1, mount.path()), 0.1);
}

}  // namespace
}  // namespace kraken
