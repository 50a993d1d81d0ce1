// A row that apply needs and cannot read: the replica takes all rows of the shard from another one, and goes on.

#include <atomic>
#include <mutex>
#include <string>

#include "tests/unit/consensus/group/cluster.h"

namespace kraken::group::test {
namespace {

/// A disk that lost one row, until the shard's rows are written anew.
class HoleStore final : public kv::Store {
 public:
  explicit HoleStore(std::unique_ptr<kv::Store> inner) : inner_(std::move(inner)) {}
  void lose(std::string key) {
    const std::scoped_lock lock(mutex_);
    lost_ = std::move(key);
  }

  Result<std::optional<std::string>> get(kv::Family family, std::string_view key) const override {
    const std::scoped_lock lock(mutex_);
    if (!lost_.empty() && family == kv::Family::kTag && key == lost_)
      return fail(Code::kCorrupt, "block checksum mismatch");
    return inner_->get(family, key);
  }
  std::unique_ptr<kv::ShardImport> wrap(std::unique_ptr<kv::ShardImport> import) {
    return std::make_unique<Import>(*this, std::move(import));
  }
  Result<std::unique_ptr<kv::ShardImport>> begin_import(ShardId shard) override {
    KR_TRY(auto import, inner_->begin_import(shard));
    return wrap(std::move(import));
  }
  Result<> write(const kv::Batch& batch, kv::Durability durability) override {
    return inner_->write(batch, durability);
  }
  Result<> scan(kv::Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override {
    return inner_->scan(family, from, to, reverse, each);
  }
  std::unique_ptr<kv::View> snapshot() const override { return inner_->snapshot(); }
  Result<> flush() override { return inner_->flush(); }
  Statistics statistics() const override { return inner_->statistics(); }

 private:
  class Import final : public kv::ShardImport {
   public:
    Import(HoleStore& store, std::unique_ptr<kv::ShardImport> inner) : store_(store), inner_(std::move(inner)) {}
    Result<> add(kv::Family family, std::string_view key, std::string_view value) override {
      return inner_->add(family, key, value);
    }
    Result<> commit(const kv::Batch& raft) override {
      auto done = inner_->commit(raft);
      if (done) store_.lose("");
      return done;
    }

   private:
    HoleStore& store_;
    std::unique_ptr<kv::ShardImport> inner_;
  };

  const std::unique_ptr<kv::Store> inner_;
  mutable std::mutex mutex_;  // guards lost_
  std::string lost_;
};

class TakeRows : public ::testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(The, TakeRows, ::testing::Values(true, false),
                         [](const auto& leads) { return leads.param ? "Leader" : "Follower"; });

TEST_P(TakeRows, ARowThatApplyCannotReadComesFromAnotherReplicaWithAllOthers) {
  Cluster cluster({.shards = 2, .wrap = [](auto store) { return std::make_unique<HoleStore>(std::move(store)); }});
  cluster.start_all();
  for (int i = 0; i < 20; ++i) ASSERT_EQ(cluster.propose(0, kShard, "add n").value(), std::to_string(i + 1));
  const std::size_t leader = cluster.leader(kShard);
  const std::size_t damaged = GetParam() ? leader : (leader + 1) % 3;
  // What was read lately is in memory, and would hide the hole: the row is read from the store after a start, unless an
  // entry that reads it is applied anew.
  ASSERT_TRUE(cluster.propose(0, kShard, "put last 1"));
  EXPECT_EQ(cluster.query(damaged, kShard, "get last").value(), "1");
  cluster.stop(damaged);
  ASSERT_TRUE(cluster.start(damaged));
  cluster.wait_ready(damaged);
  if (GetParam()) {
    EXPECT_TRUE(Cluster::eventually([&] {
      cluster.node(cluster.leader(kShard)).transfer(kShard, cluster.label(damaged));
      return cluster.leader(kShard) == damaged;
    }));
  }
  const int restores = cluster.machine(damaged).restores;
  static_cast<HoleStore&>(cluster.store(damaged)).lose(Toy::key(kShard, "n"));

  // No caller notices, at whatever node; and each is counted once.
  for (int i = 20; i < 60; ++i)
    ASSERT_EQ(cluster.propose(static_cast<std::size_t>(i % 3), kShard, "add n").value(), std::to_string(i + 1));
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.machine(damaged).restores > restores; })) << "it took no rows";
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.node(damaged).status(kShard).fenced.empty(); }))
      << cluster.node(damaged).status(kShard).fenced;
  EXPECT_TRUE(Cluster::eventually([&] {
    return cluster.node(damaged).status(kShard).applied == cluster.node((damaged + 1) % 3).status(kShard).applied;
  }));
  EXPECT_EQ(cluster.query(damaged, kShard, "get n").value(), "60");

  // It is a full replica: the shard goes on with it and one other.
  cluster.kill((damaged + 1) % 3);
  EXPECT_EQ(cluster.propose(damaged, kShard, "add n").value(), "61");
}

}  // namespace
}  // namespace kraken::group::test
