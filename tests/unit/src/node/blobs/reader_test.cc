// A node's content::Store: which blobs each permit covers.

#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::blobs::test {
namespace {

using content::Permit;

Repository repository(std::string_view name) { return Repository::parse(name).value(); }
Permit by_repository(std::string_view name) { return Permit::for_request({}, repository(name)).value(); }
Permit by_namespace(std::string_view name) { return Permit::for_request({}, Namespace::parse(name).value()).value(); }

TEST(NodeStore, APermitCoversTheBlobsOfItsScope) {
  const struct {
    Permit permit;
    bool without_authorization;
    bool with_authorization;
  } cases[] = {
      {by_repository("member"), true, true},
      {by_repository("stranger"), true, false},
      {by_repository("deleter"), false, false},
      {by_namespace("member"), true, true},
      {by_namespace("stranger"), true, false},
      {by_namespace("deleter"), true, false},
      {by_namespace("member:v1"), true, false},
      {by_namespace("deleter").narrowed(), false, false},
      {Permit::for_preheat(repository("stranger")), true, false},
      {Permit::for_replication(), true, true},
      {Permit::for_backup(), true, true},
  };
  for (const bool members_only : {false, true}) {
    Cluster cluster(1, 1, {}, 256 << 10, {}, {}, members_only);
    const std::string blob = pattern(1000);
    const Digest digest = Digest::of(blob);
    for (const char* name : {"member", "deleter"}) ASSERT_TRUE(cluster.push(0, blob, false, repository(name)));
    ASSERT_TRUE(cluster.run(cluster.metadata().blobs.remove_in(repository("deleter"), digest)));
    const content::Store& store = *cluster.node(0).content;
    Reader& reader = cluster.service(0).reader;

    for (const auto& [permit, without, with] : cases) {
      SCOPED_TRACE(
          fmt::format("{}, scope {}, members only: {}", permit.name(), static_cast<int>(permit.scope()), members_only));
      const auto expect = [covers = members_only ? with : without](const auto& result) {
        EXPECT_EQ(result ? "ok" : info(result.error().code).name, covers ? "ok" : info(Code::kNotFound).name);
      };
      expect(cluster.run(store.stat(permit, digest)));
      expect(cluster.run(store.read(permit, digest, blob.size())));
      expect(cluster.run(store.open(permit, digest, {.consistency = content::Consistency::kStale})));
      expect(cluster.run(reader.check_member(store.check(permit, digest).value())));
      expect(cluster.run(reader.admit(store.check(permit, digest).value())));
    }
  }
}

}  // namespace
}  // namespace kraken::blobs::test
