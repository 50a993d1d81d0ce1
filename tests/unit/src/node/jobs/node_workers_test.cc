// Every worker of a whole node. Raft and RocksDB have threads that the manual clock cannot see, so this test uses real
// time, and wakes the workers instead of waiting for their pauses. tests/unit/src/net/workers_test.cc has the timing.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

#include "src/net/failing_workers.h"
#include "src/node/node.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::node {
namespace {

using namespace std::chrono_literals;

bool comes_true(const std::function<bool()>& condition) {
  for (int i = 0; i < 4000; ++i) {
    if (condition()) return true;
    std::this_thread::sleep_for(5ms);
  }
  return false;
}

/// A single node, on a loopback address that no other test uses.
config::NodeConfig single_node(const std::filesystem::path& folder) {
  const int id = ::getpid();
  config::NodeConfig config;
  config.node.host = fmt::format("127.254.{}.{}", id / 250 % 250, id % 250 + 1);
  config.node.zone = "a";
  config.hashstate = {{.host = config.node.host, .label = "only"}};
  config.raft.shards = 2;
  config.metadata.path = (folder / "metadata").string();
  config.metadata.ballast = 0;
  config.blobs.path = (folder / "blobs").string();
  config.blobs.sync = false;
  config.proxy.balanced_port = config.tracker.balanced_port = 0;
  return config;
}

std::uint32_t failures_of(const net::Workers& workers, const std::string& name) {
  const auto all = workers.status();
  return std::ranges::find(all, name, &net::WorkerStatus::name)->failures;
}

std::string problem_of(const net::Workers& workers) {
  return net::FailingWorkers().describe(workers.status(0s), net::Outage::kNone);
}

TEST(NodeWorkers, EachRunsAgainAfterAFailureAndIsReportedUntilItRecovers) {
  const kraken::test::TemporaryFolder folder;
  const auto node = Node::open(single_node(folder.path()));
  ASSERT_TRUE(node) << node.error().to_string();
  ASSERT_TRUE((*node)->start());
  net::Workers& workers = (*node)->workers();
  const auto is_listed = [&](std::string_view name) {
    return std::ranges::count(workers.status(), name, &net::WorkerStatus::name) == 1;
  };
  ASSERT_TRUE(comes_true([&] { return (*node)->not_ready().empty() && is_listed("migrations.preheat_only"); }));

  for (const net::WorkerStatus& worker : workers.status()) {
    SCOPED_TRACE(worker.name);
    ASSERT_TRUE(is_listed(worker.name)) << "names must be unique";
    const std::string report = "worker " + worker.name + " keeps failing";
    ASSERT_TRUE(comes_true([&] {
      workers.inject_failure(worker.name, Error{Code::kInternal, "injected"});
      return failures_of(workers, worker.name) >= 3 && problem_of(workers).contains("injected");
    }));
    EXPECT_THAT(problem_of(workers), testing::HasSubstr(report));

    workers.inject_failure(worker.name, std::nullopt);
    ASSERT_TRUE(comes_true([&] { return failures_of(workers, worker.name) == 0; })) << problem_of(workers);
    EXPECT_THAT(problem_of(workers), testing::Not(testing::HasSubstr(report)));
  }
}

}  // namespace
}  // namespace kraken::node
