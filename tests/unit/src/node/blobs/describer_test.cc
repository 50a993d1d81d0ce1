#include "src/node/blobs/reading/describer.h"

#include <future>

#include "src/net/manual_clock.h"
#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::blobs::test {
namespace {

using namespace std::chrono_literals;

/// node0 searches for a blob, and node1 may be receiving it.
struct PushSearch : testing::Test {
  template <class T>
  Result<T> run(net::Task<T> task) {
    return clock.run(cluster.loops().at(0).executor(), std::move(task));
  }

  void push_half() {
    Service& receiver = cluster.service(1);
    const auto upload = run(receiver.uploads.start_upload(
        {.digest = digest, .bytes = content.size(), .repository = *Repository::parse("app")}));
    ASSERT_TRUE(upload);
    ASSERT_TRUE(run(receiver.uploads.append(*upload, 0, 500, Cluster::body(content.substr(0, 500)))));
  }

  void delay(const std::string& label, Duration by) { cluster.node(0).wire->describe_delays[label] = by; }

  Result<TorrentInfo> poll() { return run(cluster.service(0).describer.describe("app", digest, {})); }

  void expect_found_within(Duration limit) {
    auto info = poll();
    while (!info && info.error().code == Code::kPending && clock.elapsed() < limit) info = poll();
    clock.advance(1min);  // ends the requests for further hashes, which a stopping server would wait for
    ASSERT_TRUE(info) << info.error().to_string();
    EXPECT_EQ(info->metainfo.length, content.size());
  }

  net::ManualClock clock;
  Cluster cluster{3};
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
};

TEST_F(PushSearch, WaitsForASlowReceiver) {
  delay("node1", 20s);
  push_half();
  expect_found_within(1min);
}

TEST_F(PushSearch, DoesNotWaitForAnotherSlowNode) {
  delay("node2", 1h);
  push_half();
  expect_found_within(2s);
}

TEST_F(PushSearch, AReaderThatPollsRarelyLearnsOfTheTimeout) {
  delay("node1", 1h);
  EXPECT_EQ(poll().error().code, Code::kPending);
  clock.advance(33s);
  EXPECT_EQ(poll().error().code, Code::kNotFound);
  clock.advance(5s);
  EXPECT_EQ(poll().error().code, Code::kPending);
  clock.advance(1min);
}

TEST_F(PushSearch, DoesNotDelayAStop) {
  delay("node1", 1h);
  EXPECT_EQ(poll().error().code, Code::kPending);
  auto stopped = std::async(std::launch::async, [this] { cluster.service(0).stop(); });
  EXPECT_EQ(stopped.wait_for(1min), std::future_status::ready);  // in real time, while the manual clock stands still
  clock.advance(1min);
}

}  // namespace
}  // namespace kraken::blobs::test
