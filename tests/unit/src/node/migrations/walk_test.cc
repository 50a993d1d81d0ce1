// Blobs without collection tasks, and indexes without rows for their images: nothing that a tag reaches goes, and
// nothing that nobody names stays.

#include "src/node/migrations/walk.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <map>

#include "src/core/manifest.h"
#include "src/node/catalog/catalog.h"
#include "src/node/metadata/client_ask.h"
#include "tests/support/spawn.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::migrations {
namespace {

using metadata::ShardId;
using metadata::state::WalkStage;

class UpgradeWalkTest : public ::testing::Test {
 protected:
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::run_to_end(context_, std::move(task));
  }

  /// By an entry that adds no collection task.
  Digest push_blob(const std::string& content) {
    const Digest digest = Digest::of(content);
    const metadata::PushId mark = client_.new_mark();
    const auto arrived = run(client_.propose(metadata::state::Arrive{digest, mark, kHold}));
    metadata::state::Commit commit;
    commit.digest = digest;
    commit.push = mark;
    commit.generation = arrived.value().blob.value().generation;
    commit.holders = {{StoreId(StoreId::Raw{1}), "origin0", false}};
    commit.metainfo = {.digest = digest, .length = 1, .piece_length = 4, .piece_sums = {7}};
    commit.owners = 1;
    EXPECT_TRUE(run(client_.blobs.commit(std::move(commit))));
    contents_[digest] = content;
    return digest;
  }
  static std::string descriptor(const Digest& digest, std::string_view type) {
    return fmt::format(R"({{"mediaType":"{}","size":1,"digest":"{}"}})", type, digest.str());
  }
  /// The image's manifest and its configuration are stored as blobs, the index alone as a manifest.
  void push_index(const std::string& name) {
    const Digest config = push_blob("config of " + name);
    const Digest image = push_blob(fmt::format(R"({{"schemaVersion":2,"config":{},"layers":[]}})",
                                               descriptor(config, "application/vnd.oci.image.config.v1+json")));
    const std::string index =
        fmt::format(R"({{"schemaVersion":2,"manifests":[{}]}})", descriptor(image, media_type::kOciManifest));
    metadata::state::PutManifest put;
    put.repository = Repository::parse("team/" + name).value();
    put.manifest = push_blob(index);
    put.push = client_.new_push(port_.now());
    put.media_type = media_type::kOciIndex;
    put.references = {image};
    for (const Digest& digest : {image, put.manifest})
      EXPECT_TRUE(run(client_.propose(metadata::state::AddRef{digest, {put.repository, put.manifest, put.push}})));
    EXPECT_TRUE(run(client_.propose(put)).value().done());
  }
  /// Every shard once.
  void walk_all() {
    WalkPace pace;
    pace.page = 2;
    pace.rest = {};
    for (std::uint32_t i = 0; i < client_.shards().count(); ++i)
      walk_errors_ += run(walk_shard(catalog_, client_.shards().at(i), pace)).has_value() ? 0 : 1;
  }
  /// A task will look at it.
  bool is_garbage(const std::string& content) {
    const auto needs = run(client_.blobs.get_needs(Digest::of(content))).value();
    return needs.refs.empty() && needs.collection && needs.collection->task;
  }
  WalkStage stage(ShardId shard) {
    const auto answer =
        run(metadata::ask(client_, shard, metadata::state::GetWalk{}, metadata::Read::kLinearizable)).value();
    return answer.row.value().stage;
  }

  static constexpr Duration kHold = std::chrono::hours(24);
  boost::asio::io_context context_;
  metadata::test::FakePort port_{metadata::Shards::make(4).value()};
  metadata::Client client_{port_, port_.shards(), port_.blocks};
  std::map<Digest, std::string> contents_;
  int walk_errors_ = 0;
  catalog::Catalog catalog_{client_, {[this](const Repository&, Digest digest) { return read(digest); }}};
  net::Task<std::string> read(Digest digest) {
    if (!contents_.contains(digest)) co_return fail(Code::kUnavailable, "no holder of {} answers", digest.str());
    co_return contents_.at(digest);
  }
};

TEST_F(UpgradeWalkTest, FindsWhatNothingNamesAndKeepsWhatAnIndexReaches) {
  for (int i = 0; i < 9; ++i) {
    push_index(std::to_string(i));
    push_blob(fmt::format("garbage {}", i));
  }
  walk_all();
  walk_all();
  for (int i = 0; i < 9; ++i) {
    EXPECT_TRUE(is_garbage(fmt::format("garbage {}", i))) << i;
    EXPECT_FALSE(run(client_.blobs.get_needs(Digest::of(fmt::format("config of {}", i)))).value().refs.empty()) << i;
  }
  for (std::uint32_t i = 0; i < 4; ++i) EXPECT_EQ(stage(client_.shards().at(i)), WalkStage::kDone);
}

TEST_F(UpgradeWalkTest, TakesNothingBeforeEveryShardKnowsWhatItsIndexesReach) {
  for (int i = 0; i < 9; ++i) push_blob(fmt::format("garbage {}", i));
  push_index("slow");
  const auto kept = std::exchange(contents_, {});  // no disk answers
  walk_all();
  walk_all();
  EXPECT_GT(walk_errors_, 0);
  for (int i = 0; i < 9; ++i) EXPECT_FALSE(is_garbage(fmt::format("garbage {}", i))) << i;
  EXPECT_FALSE(is_garbage("config of slow"));

  contents_ = kept;
  walk_all();
  walk_all();
  for (int i = 0; i < 9; ++i) EXPECT_TRUE(is_garbage(fmt::format("garbage {}", i))) << i;
  EXPECT_FALSE(is_garbage("config of slow"));
}

TEST_F(UpgradeWalkTest, OfANewClusterIsOverAtOnce) {
  walk_all();
  for (std::uint32_t i = 0; i < 4; ++i) EXPECT_EQ(stage(client_.shards().at(i)), WalkStage::kDone);
}

}  // namespace
}  // namespace kraken::migrations
