// What another cluster says of a tag, as the client takes it. Which value stays: state/versions_test.cc.

#include "src/node/metadata/replicated.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>

#include "src/node/metadata/manifest_push.h"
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
      const auto arrived = run(client.arrive(digest, push));
      state::Commit commit;
      commit.digest = digest;
      commit.push = push;
      commit.generation = arrived.value().generation;
      commit.holders = {{StoreId(), "origin0", false}};
      commit.metainfo.digest = digest;
      commit.metainfo.piece_length = 1;
      EXPECT_TRUE(run(client.commit(std::move(commit))));
      push_image(digest, {});
    }
  }
  template <class T>
  Result<T> run(net::Task<T> task) {
    std::optional<Result<T>> out;
    boost::asio::co_spawn(loop_, std::move(task), [&out](std::exception_ptr exception, Result<T> result) {
      ASSERT_FALSE(exception);
      out.emplace(std::move(result));
    });
    loop_.restart();
    loop_.run();
    return out ? *std::move(out) : Result<T>(fail(Code::kInternal, "the task did not end"));
  }
  void push_image(Digest digest, std::vector<TagName> tags) {
    ManifestPush push;
    push.repository = repository;
    push.manifest = digest;
    push.media_type = "application/vnd.oci.image.manifest.v1+json";
    push.tags = std::move(tags);
    const auto pushed = run(push_manifest(client, std::move(push)));
    ASSERT_TRUE(pushed) << pushed.error().detail;
    ASSERT_EQ(pushed->what, ManifestPushed::What::kStored);
  }
  ClientOptions options() {
    ClientOptions options;
    options.cluster = [] { return kHere; };
    options.remotes = [this](const Change& change) {
      changes.push_back(change);
      return change.from == kThere ? std::vector<std::string>() : std::vector<std::string>{"there"};
    };
    options.conflict = [this](std::string words) { conflict = std::move(words); };
    return options;
  }
  Result<std::optional<TagRow>> take(std::optional<Digest> manifest, Duration ahead = Duration::zero()) {
    PushStamp push = client.here();
    push.time_ms += static_cast<std::uint64_t>(ahead / std::chrono::milliseconds(1));
    push.cluster = kThere;
    return run(take_tag(client, {.repository = repository,
                                 .tag = tag,
                                 .manifest = manifest,
                                 .version = {.push = std::move(push), .seen = {}},
                                 .from = kThere}));
  }
  std::size_t tasks() {
    state::ListTasks all;
    all.runnable = false;
    all.kind = state::TaskKind::kReplicateTag;
    return run(client.list_tasks(client.shards().of(repository), all)).value().tasks.size();
  }

  std::vector<Change> changes;
  std::string conflict;
  const Digest one = Digest::of("one");
  const Digest two = Digest::of("two");
  const Repository repository = Repository::parse("library/app").value();
  const TagName tag = TagName::parse("v1").value();
  FakePort port{Shards::make(1).value()};
  Client client{port, port.shards(), port.blocks, options()};

 private:
  boost::asio::io_context loop_;
};

TEST_F(Replicated, ATagIsTakenAndNotToldToWhomItCameFrom) {
  const std::size_t before = tasks();
  EXPECT_EQ(take(one).value().value().digest, one);
  EXPECT_EQ(changes.back().from, kThere);
  EXPECT_EQ(tasks(), before);
  const auto known = run(versioned_tag(client, repository, tag)).value();
  EXPECT_EQ(known.version->push.cluster, kThere);
  push_image(two, {tag});
  EXPECT_EQ(tasks(), before + 1);
  EXPECT_TRUE(run(versioned_tag(client, repository, tag)).value().version->has_seen(known.version->push));
}

TEST_F(Replicated, AClockThatIsFarAheadWinsNothing) {
  EXPECT_TRUE(take(one, kClockAheadMax - std::chrono::minutes(1)));
  const auto refused = take(two, kClockAheadMax + std::chrono::minutes(1));
  EXPECT_EQ(refused.error().code, Code::kInvalidArgument);
  EXPECT_EQ(run(client.get_tag(repository, tag)).value().row->digest, one);
}

TEST_F(Replicated, AReplacedPushIsTold) {
  push_image(one, {tag});
  EXPECT_EQ(take(two, std::chrono::seconds(5)).value().value().digest, two);
  EXPECT_NE(conflict.find(one.str() + " was replaced"), std::string::npos) << conflict;
}

TEST_F(Replicated, ADeleteIsTakenAndAManifestStaysWhileATagNamesIt) {
  push_image(one, {tag});
  ASSERT_TRUE(run(drop_untagged(client, repository, one, kThere)));
  EXPECT_TRUE(run(client.get_manifest(repository, one)).value().row);
  EXPECT_EQ(take(std::nullopt, std::chrono::seconds(5)).value(), std::nullopt);
  ASSERT_TRUE(run(drop_untagged(client, repository, one, kThere)));
  EXPECT_FALSE(run(client.get_manifest(repository, one)).value().row);
  ASSERT_TRUE(run(drop_untagged(client, repository, one, kThere))) << "a repeat is none the worse";
}

}  // namespace
}  // namespace kraken::metadata::test
