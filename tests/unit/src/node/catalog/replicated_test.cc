// What another cluster says of a tag, as the client takes it. Which value stays: state/versions_test.cc.

#include "src/node/catalog/replicated.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>

#include "src/node/catalog/catalog.h"
#include "tests/support/spawn.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::metadata::test {
namespace {

const std::string kHere(32, '1');
const std::string kThere(32, '2');

class Replicated : public testing::Test {
 protected:
  Replicated() {
    for (const Digest& digest : {one, two}) {
      const PushId push = client.new_mark();
      const auto arrived = run(client.blobs.arrive(digest, push));
      state::Commit commit;
      commit.digest = digest;
      commit.push = push;
      commit.generation = arrived.value().generation;
      commit.holders = {{StoreId(), "origin0", false}};
      commit.metainfo.digest = digest;
      commit.metainfo.piece_length = 1;
      EXPECT_TRUE(run(client.blobs.commit(std::move(commit))));
      push_image(digest, {});
    }
  }
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::run_to_end(loop_, std::move(task));
  }
  void push_image(Digest digest, std::vector<TagName> tags) {
    catalog::ManifestPush push;
    push.repository = repository;
    push.manifest = digest;
    push.media_type = "application/vnd.oci.image.manifest.v1+json";
    push.tags = std::move(tags);
    const auto pushed = run(catalog.put(std::move(push)));
    ASSERT_TRUE(pushed) << pushed.error().detail;
    ASSERT_EQ(pushed->what, catalog::Written::What::kStored);
  }
  catalog::Policy policy() {
    catalog::Policy rules;
    rules.remotes = [this](const catalog::Change& change) {
      changes.push_back(change);
      return change.from == kThere ? std::vector<std::string>() : std::vector<std::string>{"there"};
    };
    rules.conflict = [this](std::string words) { conflict = std::move(words); };
    return rules;
  }
  Result<std::optional<TagRow>> take(std::optional<Digest> manifest, Duration ahead = Duration::zero()) {
    PushStamp push = client.here();
    push.time_ms += static_cast<std::uint64_t>(ahead / std::chrono::milliseconds(1));
    push.cluster = kThere;
    return run(catalog::take_tag(catalog, {.repository = repository,
                                           .tag = tag,
                                           .manifest = manifest,
                                           .version = {.push = std::move(push), .seen = {}},
                                           .from = kThere}));
  }
  std::size_t tasks() {
    state::ListTasks all;
    all.runnable = false;
    all.kind = state::TaskKind::kReplicateTag;
    return run(client.tasks.list(client.shards().of(repository), all)).value().tasks.size();
  }

  std::vector<catalog::Change> changes;
  std::string conflict;
  const Digest one = Digest::of("one");
  const Digest two = Digest::of("two");
  const Repository repository = Repository::parse("library/app").value();
  const TagName tag = TagName::parse("v1").value();
  FakePort port{Shards::make(1).value()};
  const FakeCluster cluster{kHere};
  Client client{port, port.shards(), port.blocks, {.cluster = &cluster}};
  catalog::Catalog catalog{client, {}, policy()};

 private:
  boost::asio::io_context loop_;
};

TEST_F(Replicated, ATagIsTakenAndNotToldToWhomItCameFrom) {
  const std::size_t before = tasks();
  EXPECT_EQ(take(one).value().value().digest, one);
  EXPECT_EQ(changes.back().from, kThere);
  EXPECT_EQ(tasks(), before);
  const auto known = run(catalog::versioned_tag(catalog, repository, tag)).value();
  EXPECT_EQ(known.version->push.cluster, kThere);
  push_image(two, {tag});
  EXPECT_EQ(tasks(), before + 1);
  EXPECT_TRUE(run(catalog::versioned_tag(catalog, repository, tag)).value().version->has_seen(known.version->push));
}

TEST_F(Replicated, AClockThatIsFarAheadWinsNothing) {
  EXPECT_TRUE(take(one, catalog::kClockAheadMax - std::chrono::minutes(1)));
  const auto refused = take(two, catalog::kClockAheadMax + std::chrono::minutes(1));
  EXPECT_EQ(refused.error().code, Code::kInvalidArgument);
  EXPECT_EQ(run(client.tags.get(repository, tag)).value().row->digest, one);
}

TEST_F(Replicated, AReplacedPushIsTold) {
  push_image(one, {tag});
  EXPECT_EQ(take(two, std::chrono::seconds(5)).value().value().digest, two);
  EXPECT_NE(conflict.find(one.str() + " was replaced"), std::string::npos) << conflict;
}

TEST_F(Replicated, ADeleteIsTakenAndAManifestStaysWhileATagNamesIt) {
  push_image(one, {tag});
  ASSERT_TRUE(run(catalog::drop_untagged(catalog, repository, one, kThere)));
  EXPECT_TRUE(run(client.manifests.get(repository, one)).value().row);
  EXPECT_EQ(take(std::nullopt, std::chrono::seconds(5)).value(), std::nullopt);
  ASSERT_TRUE(run(catalog::drop_untagged(catalog, repository, one, kThere)));
  EXPECT_FALSE(run(client.manifests.get(repository, one)).value().row);
  ASSERT_TRUE(run(catalog::drop_untagged(catalog, repository, one, kThere))) << "a repeat is none the worse";
}

}  // namespace
}  // namespace kraken::metadata::test
