#include "src/node/upkeep/backlog.h"

#include <gtest/gtest.h>

#include <atomic>

#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::upkeep {
namespace {

using namespace std::chrono_literals;

net::Task<> cancelled_page(std::atomic<int>& attempts) {
  ++attempts;
  co_return fail(Code::kCancelled, "another node is stopping");
}

TEST(BacklogRetries, ACancelledPageWaitsLikeAnyFailure) {
  net::ManualClock clock;
  net::Loop loop;
  metadata::test::FakePort port;
  metadata::Client client{port, port.shards(), port.blocks};
  metadata::state::TaskRow task;
  task.kind = metadata::state::TaskKind::kWriteBackBlob;
  task.digest = Digest::of("some blob");
  const metadata::ShardId shard = port.shards().of(task.digest);
  ASSERT_TRUE(clock.run(loop.executor(), client.tasks.add(shard, task)));

  std::atomic<int> attempts = 0;
  Backlog backlog({.kind = task.kind,
                   .page_max = 10,
                   .run = [&attempts](metadata::ShardId, const Backlog::Page&) { return cancelled_page(attempts); },
                   .push_load = [] { return Duration(); },
                   .retry_after = 10s},
                  client);
  backlog.add(shard, std::nullopt);
  net::Workers workers;
  net::WorkerScope scope(workers, loop.executor());
  scope.add(backlog.worker());
  workers.start();

  clock.advance(9s);
  EXPECT_EQ(attempts.load(), 1);
  clock.advance(2s);
  EXPECT_EQ(attempts.load(), 2);
  EXPECT_TRUE(clock.run(loop.executor(), scope.stop()));
}

}  // namespace
}  // namespace kraken::upkeep
