// Whose a blob is, as a backend tells it.

#include "src/node/blobs/backends/proof.h"

#include <gtest/gtest.h>

#include <set>

#include "src/net/loop.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::blobs {
namespace {

using backend::Layout;

/// Keys alone, as nothing is read.
class Keys final : public backend::Backend {
 public:
  explicit Keys(std::set<std::string> keys) : keys_(std::move(keys)) {}
  net::Task<backend::Object> stat(std::string key) override {
    if (!keys_.contains(key)) co_return fail(Code::kNotFound, "no {}", key);
    co_return backend::Object{};
  }
  net::Task<std::unique_ptr<backend::Download>> open(std::string, std::uint64_t) override {
    co_return fail(Code::kUnsupported, "open");
  }
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override {
    std::vector<std::string> found;
    for (const std::string& key : keys_)
      if (key.starts_with(prefix) && found.size() < limit) found.push_back(key);
    co_return found;
  }
  net::Task<void> write(std::string, backend::File) override { co_return fail(Code::kUnsupported, "write"); }
  net::Task<void> put(std::string, std::string) override { co_return fail(Code::kUnsupported, "put"); }
  net::Task<void> remove(std::string) override { co_return fail(Code::kUnsupported, "remove"); }

 private:
  const std::set<std::string> keys_;
};

class ProofTest : public ::testing::Test {
 protected:
  bool is_ours(const Layout& layout, std::set<std::string> keys, const Digest& of) {
    const backend::Place place{.name = "bucket",
                               .is_written = layout.lists_repositories(),
                               .keeps_blobs = true,
                               .keeps_tags = true,
                               .must_ready = false,
                               .layout = layout,
                               .backend = std::make_unique<Keys>(std::move(keys))};
    const auto proved = net::block_on(loops_.at(0).executor(), prove(place, client_, ours_, of));
    if (!proved) EXPECT_EQ(proved.error().code, Code::kNotFound) << proved.error().detail;
    return proved.has_value();
  }

  metadata::test::FakePort port_{metadata::Shards::make(1).value()};
  metadata::Client client_{port_, port_.shards(), port_.blocks, {.random = {}, .members_only = true}};
  net::Loops loops_{1};
  const Repository ours_ = Repository::parse("team-b/app").value();
  const Repository theirs_ = Repository::parse("team-a/app").value();
  const Digest layer_ = Digest::of("layer");
  const Digest other_ = Digest::of("other");
  const TagName tag_ = TagName::parse("v1").value();
};

TEST_F(ProofTest, InABucketIsTheLinkOfTheRepository) {
  const Layout layout(Layout::Names::kDocker, "root");
  const std::set<std::string> keys{
      layout.blob("", layer_),          layout.blob("", Digest::of("manifest")),
      layout.blob("", other_),          layout.layer_link(theirs_, other_),
      layout.layer_link(ours_, layer_), layout.manifest_link(ours_, Digest::of("manifest"))};
  EXPECT_TRUE(is_ours(layout, keys, layer_));
  EXPECT_TRUE(is_ours(layout, keys, Digest::of("manifest")));
  EXPECT_FALSE(is_ours(layout, keys, other_));
}

TEST_F(ProofTest, WithoutLinksIsAnImportedReferenceToAnObjectThatExists) {
  const Layout layout(Layout::Names::kDocker, "root");
  const std::set<std::string> keys{layout.blob("", layer_), layout.tag(ours_, tag_)};
  EXPECT_FALSE(is_ours(layout, keys, layer_));
  const metadata::state::AddRef reference{layer_, {ours_, other_, metadata::PushId::for_import({})}};
  ASSERT_TRUE(net::block_on(loops_.at(0).executor(), client_.propose(reference)).value().done());
  EXPECT_TRUE(is_ours(layout, keys, layer_));
  EXPECT_FALSE(is_ours(layout, {layout.tag(ours_, tag_)}, layer_));
}

TEST_F(ProofTest, OfAnUpstreamRegistryIsItsAnswerForTheRepository) {
  const Layout layout = Layout::upstream("", false);
  EXPECT_TRUE(is_ours(layout, {layout.blob(ours_.str(), layer_)}, layer_));
  EXPECT_FALSE(is_ours(layout, {layout.blob(theirs_.str(), layer_)}, layer_));
}

TEST_F(ProofTest, IsNoneAmongPlainNames) {
  const Layout layout(Layout::Names::kPlain, "root");
  EXPECT_FALSE(is_ours(layout, {layout.blob("", layer_), layout.tag(ours_, tag_)}, layer_));
}

}  // namespace
}  // namespace kraken::blobs
