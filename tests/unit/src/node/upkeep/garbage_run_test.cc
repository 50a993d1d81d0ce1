// What is due goes at once, and nothing before its time.

#include "src/node/upkeep/garbage_run.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <set>

#include "tests/support/spawn.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::upkeep {
namespace {

using namespace std::chrono_literals;

class GarbageRun : public ::testing::Test {
 protected:
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::run_to_end(context_, std::move(task));
  }

  void push_blob(const std::string& content) {
    const Digest digest = Digest::of(content);
    const metadata::PushId mark = client_.new_mark();
    metadata::state::Commit commit;
    commit.digest = digest;
    commit.push = mark;
    commit.generation = run(client_.blobs.arrive(digest, mark, Repository::parse("team/a").value())).value().generation;
    commit.holders = {{StoreId(StoreId::Raw{1}), "origin0", false}};
    commit.metainfo = {.digest = digest, .length = 3, .piece_length = 4, .piece_sums = {7}};
    commit.owners = 1;
    ASSERT_TRUE(run(client_.blobs.commit(std::move(commit))));
  }
  bool has(const std::string& content) { return run(client_.blobs.get(Digest::of(content))).value().row.has_value(); }

  /// What is due in all shards; with `collects`, what of it was done.
  std::vector<DueGarbage> due(bool collects) {
    std::vector<DueGarbage> all;
    const DuePage page = [&](std::vector<DueGarbage> found) { return take(std::move(found), collects, all); };
    for (std::uint32_t i = 0; i < client_.shards().count(); ++i)
      EXPECT_TRUE(run(each_due(client_, client_.shards().at(i), page)));
    return all;
  }
  net::Task<void> take(std::vector<DueGarbage> found, bool collects, std::vector<DueGarbage>& all) {
    if (collects) {
      const Collector collector = [this](metadata::state::Task task) { return collect(std::move(task)); };
      KR_CO_TRY(found, co_await collect_now(client_, collector, std::move(found)));
    }
    std::ranges::move(found, std::back_inserter(all));
    co_return Result<>{};
  }
  net::Task<void> collect(metadata::state::Task task) {
    KR_CO_CHECK(co_await client_.blobs.collect(std::move(task)));
    co_return Result<>{};
  }

  boost::asio::io_context context_;
  metadata::test::FakePort port_{metadata::Shards::make(4).value()};
  metadata::Client client_{port_, port_.shards(), port_.blocks};
};

TEST_F(GarbageRun, ShortensNeitherHoldNorGrace) {
  push_blob("x");
  EXPECT_TRUE(due(true).empty());
  port_.advance(metadata::state::kHold + metadata::state::kHold / 64);
  ASSERT_EQ(due(false).size(), 1U);
  EXPECT_FALSE(due(false)[0].goes);
  EXPECT_EQ(due(true).size(), 1U) << "condemned";
  port_.advance(metadata::state::kGrace - 1s);
  EXPECT_TRUE(due(true).empty());
  EXPECT_TRUE(has("x"));
}

TEST_F(GarbageRun, WhatTheDryRunListedGoes) {
  for (int i = 0; i < 5; ++i) push_blob("early " + std::to_string(i));
  port_.advance(25h);
  EXPECT_EQ(due(true).size(), 5U);
  push_blob("late");
  port_.advance(metadata::state::kGrace);
  std::set<Digest> listed;
  for (const DueGarbage& one : due(false)) {
    EXPECT_TRUE(one.goes);
    EXPECT_EQ(one.bytes, 3U);
    listed.insert(one.task.row.digest);
  }
  EXPECT_EQ(listed.size(), 5U);
  std::set<Digest> gone;
  for (const DueGarbage& one : due(true)) gone.insert(one.task.row.digest);
  EXPECT_EQ(gone, listed);
  for (int i = 0; i < 5; ++i) EXPECT_FALSE(has("early " + std::to_string(i)));
  EXPECT_TRUE(has("late"));
}

TEST_F(GarbageRun, ATaskThatWasPutOffHoldsUpNothingWhoseGraceIsOver) {
  push_blob("x");
  port_.advance(25h);
  ASSERT_EQ(due(true).size(), 1U);
  for (std::uint32_t i = 0; i < 4; ++i) {
    const metadata::ShardId shard = client_.shards().at(i);
    const metadata::state::ListTasks all{.runnable = false, .kind = {}, .after = {}};
    for (const auto& task : run(client_.tasks.list(shard, all)).value().tasks)
      ASSERT_TRUE(run(client_.tasks.postpone(shard, task.key, task.row.revision, 100h, "")));
  }
  port_.advance(metadata::state::kGrace);
  EXPECT_EQ(due(true).size(), 1U);
  EXPECT_FALSE(has("x"));
}

}  // namespace
}  // namespace kraken::upkeep
