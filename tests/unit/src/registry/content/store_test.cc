#include "src/registry/content/store.h"

#include <gtest/gtest.h>

#include "src/net/loop.h"
#include "tests/unit/src/registry/oci/memory_blobs.h"

namespace kraken::content {
namespace {

template <class T>
std::string outcome(const Result<T>& result) {
  return result ? "ok" : std::string(info(result.error().code).name);
}

class StoreTest : public ::testing::Test {
 protected:
  StoreTest() { manifests_.contents = {{"v1", {digest_, "", "secret"}}, {digest_.str(), {digest_, "", "secret"}}}; }
  ~StoreTest() override { loops_.stop(); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  void block(const Digest& digest) { blocks_.set(BlockList::Reasons{{digest.str(), "a reason"}}); }

  /// The outcome of every way to read, by its name.
  std::map<std::string, std::string> reads(const Permit& permit) {
    const TagName tag = TagName::parse("v1").value();
    return {{"check", outcome(store_.check(permit, digest_))},
            {"stat", outcome(run(store_.stat(permit, digest_)))},
            {"open", outcome(run(store_.open(permit, digest_)))},
            {"read", outcome(run(store_.read(permit, digest_, 100)))},
            {"by digest", outcome(run(store_.manifest(permit, digest_)))},
            {"by tag", outcome(run(store_.manifest(permit, tag)))},
            {"by stale tag", outcome(run(store_.manifest(permit, tag, Consistency::kStale)))}};
  }

  net::Loops loops_{1};
  BlockList blocks_;
  registry::test::MemoryBlobs blobs_;
  registry::test::ScriptedManifests manifests_;
  const Store store_{blocks_, blobs_, manifests_};
  const Digest digest_ = blobs_.keep("secret");
  const Repository app_ = Repository::parse("app").value();
};

TEST_F(StoreTest, OnlyBackupAndRepairReadBlockedContent) {
  const struct {
    const char* name;
    Permit permit;
    bool obeys;
  } permits[] = {
      {"repository", Permit::for_request({}, app_).value(), true},
      {"namespace", Permit::for_request({}, Namespace::parse("app:v1").value()).value(), true},
      {"preheat", Permit::for_preheat(app_), true},
      {"installer", Permit::for_installer(app_), true},
      {"replication", Permit::for_replication(), true},
      {"backup", Permit::for_backup(), false},
      {"repair", Permit::for_repair(app_), false},
  };
  const std::pair<Result<BlockList::Reasons>, std::string_view> lists[] = {
      {BlockList::Reasons{}, "ok"},
      {BlockList::Reasons{{Digest::of("other").str(), "a reason"}}, "ok"},
      {BlockList::Reasons{{digest_.str(), "a reason"}}, info(Code::kDenied).name},
      {fail(Code::kUnavailable, "the list is damaged"), info(Code::kUnavailable).name},
  };
  for (const auto& [list, expected] : lists) {
    blocks_.set(list);
    EXPECT_EQ(outcome(store_.check_push(digest_)), expected);
    for (const auto& [name, permit, obeys] : permits)
      for (const auto& [read, got] : reads(permit)) EXPECT_EQ(got, obeys ? expected : "ok") << name << ", " << read;
  }
}

TEST_F(StoreTest, RefusesABlockedDigestThatItDoesNotHave) {
  const Digest absent = Digest::of("absent");
  block(absent);
  EXPECT_EQ(run(store_.manifest(Permit::for_preheat(app_), absent)).error().code, Code::kDenied);
  EXPECT_EQ(run(store_.open(Permit::for_preheat(app_), absent)).error().code, Code::kDenied);
}

TEST_F(StoreTest, ABlockEndsARunningRead) {
  blobs_.step = 1;
  const SourcePtr pull = run(store_.open(Permit::for_replication(), digest_)).value();
  const SourcePtr backup = run(store_.open(Permit::for_backup(), digest_)).value();
  std::array<char, 8> buffer{};
  ASSERT_EQ(run(pull->next(buffer)).value().bytes, 1U);
  block(digest_);
  EXPECT_EQ(run(pull->next(buffer)).error().detail, digest_.str() + " is blocked: a reason");
  EXPECT_EQ(run(read_all(*backup, 100)).value(), "secret");
}

TEST_F(StoreTest, ReadHasALimit) {
  EXPECT_EQ(run(store_.read(Permit::for_backup(), digest_, 6)).value(), "secret");
  EXPECT_EQ(run(store_.read(Permit::for_backup(), digest_, 5)).error().code, Code::kTooLarge);
}

TEST(Permit, NeedsThePullPermissionOnItsRepository) {
  http::RequestHead head;
  head.permits = [](http::Verb verb, std::string_view name) { return verb != http::Verb::kPull || name == "app"; };
  const std::pair<Permit::Name, bool> cases[] = {
      {Repository::parse("app").value(), true},   {Repository::parse("app/other").value(), false},
      {Namespace::parse("app").value(), true},    {Namespace::parse("other").value(), false},
      {Namespace::parse("app:v1").value(), true}, {Namespace::parse("other:app").value(), false},
  };
  for (const auto& [name, is_allowed] : cases)
    EXPECT_EQ(outcome(Permit::for_request(head, name)), is_allowed ? "ok" : info(Code::kDenied).name);
}

}  // namespace
}  // namespace kraken::content
