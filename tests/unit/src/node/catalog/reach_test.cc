// What a pushed index reaches, on a port that is one state machine in memory: after a push all of it can be pulled, or
// the push says what is missing and nothing is there.

#include "src/node/catalog/reach.h"

#include "src/node/catalog/lookup.h"
#include "src/node/metadata/aliases.h"
#include "tests/unit/src/node/catalog/manifests.h"

namespace kraken::metadata::test {
namespace {

class Reach : public Manifests {};

TEST_F(Reach, WhatAnIndexNamesBecomesAManifestOfTheRepository) {
  const Digest amd = push_image_blobs("amd64");
  const Digest arm = push_image_blobs("arm64");
  ASSERT_EQ(push(index({amd, arm})).value().what, catalog::Written::What::kStored);
  EXPECT_TRUE(has_tag());
  for (const Digest& child : {amd, arm}) {
    const auto row = run(client_.manifests.get(repository(), child)).value().row;
    ASSERT_TRUE(row);
    EXPECT_EQ(row->media_type, media_type::kOciManifest);
    EXPECT_EQ(row->references.size(), 2U);
  }
  // Their layers are held: no delete takes them.
  EXPECT_EQ(run(client_.blobs.remove_in(repository(), Digest::of("layer arm64"))).error().code, Code::kConflict);

  // For another repository the same, and for one that has them already nothing is read.
  ASSERT_EQ(push(index({amd, arm}), repository("team/b")).value().what, catalog::Written::What::kStored);
  EXPECT_TRUE(has(arm, repository("team/b")));
  reads_ = 0;
  const std::string again = index({arm, amd});
  push_blob(again);
  const std::uint64_t queries = port_.queries();
  ASSERT_EQ(push(again).value().what, catalog::Written::What::kStored);
  EXPECT_EQ(reads_, 0);
  EXPECT_LE(port_.queries() - queries, 2U) << "each image is looked at once";
}

TEST_F(Reach, IndexesOfIndexesToTheirBound) {
  const Digest image = push_image_blobs("x");
  std::string body = index({image});
  std::vector<Digest> indexes;
  for (int depth = 2; depth <= kIndexDepthMax; ++depth) {
    indexes.push_back(push_blob(body));
    body = index({indexes.back()}, media_type::kOciIndex);
  }
  ASSERT_EQ(push(body).value().what, catalog::Written::What::kStored);
  EXPECT_TRUE(has(image));
  for (const Digest& one : indexes) EXPECT_TRUE(has(one));

  const std::string deeper = index({push_blob(body)}, media_type::kOciIndex);
  const auto refused = push(deeper, repository("team/b"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kInvalidArgument);
  EXPECT_FALSE(has(image, repository("team/b")));
}

TEST_F(Reach, EveryThingThatIsMissingIsNamedAndNothingIsThere) {
  const Digest whole = push_image_blobs("whole");
  push_blob("config half");
  const Digest half = push_blob(image("half"));
  const Digest none = Digest::of("no manifest");
  const Digest inner = push_blob(index({half, none}));
  const auto pushed = push(index({whole, inner, none})).value();
  EXPECT_EQ(pushed.what, catalog::Written::What::kReferencesMissing);
  EXPECT_EQ(pushed.missing, (std::vector<DigestName>{Digest::of("layer half"), none}));
  EXPECT_FALSE(has_tag());
  EXPECT_FALSE(has(whole));
  EXPECT_FALSE(has(inner));

  // The sender tries again when the rest has come.
  push_blob("layer half");
  contents_[none] = "";
  EXPECT_EQ(push(index({whole, half})).value().what, catalog::Written::What::kStored);
  EXPECT_TRUE(has(half));
}

TEST_F(Reach, AChildThatWasDeletedComesBackWithTheNextPushOfItsIndex) {
  const Digest image = push_image_blobs("x");
  push_bare(this->image("x"), {});
  const Digest inner = push_bare(index({image}), {});
  const std::string outer = index({inner}, media_type::kOciIndex);
  push_bare(outer);
  ASSERT_TRUE(run(client_.propose(state::DeleteManifest{repository(), image})).value().done());
  ASSERT_FALSE(has(image));
  ASSERT_EQ(push(outer, repository(), {tag("v2")}).value().what, catalog::Written::What::kStored);
  EXPECT_TRUE(has(image));
  EXPECT_TRUE(has_tag(tag("v2")));
  EXPECT_EQ(run(catalog_->delete_manifest(repository(), image)).error().code, Code::kConflict);
}

TEST_F(Reach, WhatTheRepositoryDeletedItHasAgainOrThePushIsRefused) {
  const Digest image = push_image_blobs("x");
  const Digest layer = Digest::of("layer x");
  ASSERT_TRUE(run(client_.blobs.remove_in(repository(), image)));
  ASSERT_TRUE(run(client_.blobs.remove_in(repository(), layer)));
  ASSERT_FALSE(run(client_.blobs.get_in(repository(), layer)).value().readable());
  ASSERT_EQ(push(index({image})).value().what, catalog::Written::What::kStored);
  for (const Digest& digest : {image, layer})
    EXPECT_TRUE(run(client_.blobs.get_in(repository(), digest)).value().readable());

  const Digest other = push_image_blobs("y");
  const Digest gone = Digest::of("layer y");
  ASSERT_TRUE(run(client_.blobs.remove_in(repository(), gone)));
  port_.advance(state::kMarkTime + state::kGrace);
  for (int i = 0; i < 2; ++i) {
    const ShardId shard = client_.shards().of(gone);
    const auto due = run(client_.tasks.list(shard, {true, state::TaskKind::kCollect, {}, 10})).value();
    for (const state::Task& task : due.tasks)
      if (task.row.digest == gone) ASSERT_TRUE(run(client_.blobs.collect(task)));
    port_.advance(state::kGrace);
  }
  ASSERT_FALSE(run(client_.blobs.get(gone)).value().row) << "its bytes have gone";
  const auto refused = push(index({other}), repository(), {tag("y")}).value();
  EXPECT_EQ(refused.what, catalog::Written::What::kReferencesMissing);
  EXPECT_EQ(refused.missing, std::vector<DigestName>{gone});
  EXPECT_FALSE(has_tag(tag("y")));
}

TEST_F(Reach, ALayerThatEveryDiskHasLostIsMissingUntilItIsPushedAgain) {
  const Digest image = push_image_blobs("x");
  const Digest layer = Digest::of("layer x");
  ASSERT_TRUE(run(client_.blobs.suspect(layer, StoreId(StoreId::Raw{1}))));
  EXPECT_EQ(push(index({image})).value().missing, std::vector<DigestName>{layer});
  push_blob("layer x");
  EXPECT_EQ(push(index({image})).value().what, catalog::Written::What::kStored);
}

TEST_F(Reach, APlatformMayBeLeftOutWhereThatIsAllowed) {
  const Digest image = push_image_blobs("x");
  const Digest left_out = Digest::of("another platform");
  const std::string body = index({image, left_out});
  ASSERT_EQ(push(body).value().what, catalog::Written::What::kReferencesMissing);
  sparse_ = true;
  ASSERT_EQ(push(body).value().what, catalog::Written::What::kStored);
  EXPECT_TRUE(has(image));
  EXPECT_FALSE(has(left_out));
  EXPECT_EQ(run(client_.manifests.get(repository(), Digest::of(body))).value().row->references,
            std::vector<Digest>{image});
  // An image that is there without its layers was not left out.
  const Digest broken = push_blob(this->image("broken"));
  EXPECT_EQ(push(index({image, broken})).value().what, catalog::Written::What::kReferencesMissing);
}

TEST_F(Reach, SoMayOneThatIsNamedByItsSha512) {
  const DigestName name = DigestName::sha512_of("another platform");
  ASSERT_TRUE(run(put_alias(client_, name, Digest::of("another platform")))) << "it was there once";
  const std::string body =
      fmt::format(R"({{"schemaVersion":2,"manifests":[{{"mediaType":"{}","digest":"{}","size":1}}]}})",
                  media_type::kOciManifest, name.str());
  push_blob(body);
  Manifest manifest = Manifest::parse(body, "").value();
  ASSERT_TRUE(run(catalog::translate(*catalog_, repository(), manifest.references)).value().empty());
  const catalog::ManifestPush push = catalog::push_of(repository(), Digest::of(body), body.size(), std::move(manifest));
  EXPECT_EQ(run(catalog_->put(push)).value().missing, std::vector<DigestName>{name});
  sparse_ = true;
  EXPECT_EQ(run(catalog_->put(push)).value().what, catalog::Written::What::kStored);
}

TEST_F(Reach, OtherClustersGiveWhatIsMissing) {
  const Digest here = push_image_blobs("here");
  const Digest there = push_image_blobs("there");
  const Digest nowhere = Digest::of(image("nowhere"));
  elsewhere_ = {there};
  ASSERT_EQ(push(index({here, there})).value().what, catalog::Written::What::kStored);
  EXPECT_EQ(asked_.manifests, std::vector<Digest>{there});
  EXPECT_EQ(asked_.references, std::vector<std::string>{"v1"});
  EXPECT_TRUE(has(there));

  const std::string wrong = index({here, nowhere});
  const catalog::Written refused = push(wrong, repository(), {}).value();
  EXPECT_EQ(refused.what, catalog::Written::What::kReferencesMissing);
  EXPECT_EQ(refused.missing, std::vector<DigestName>{nowhere});
  EXPECT_EQ(refused.why, "tokyo does not have it either");
  EXPECT_EQ(asked_.references, std::vector<std::string>{Digest::of(wrong).str()});

  // Who replicates an index has sent all that it has; and where platforms may lack, nobody looks for them.
  asked_ = {repository(), {}, {}};
  sparse_ = true;
  EXPECT_EQ(push(index({nowhere, here})).value().what, catalog::Written::What::kStored);
  EXPECT_TRUE(asked_.manifests.empty());
}

TEST_F(Reach, WhatABuildCacheListsAreBlobs) {
  const Digest layer = push_blob("layer");
  ASSERT_EQ(push(index({layer}, "application/vnd.oci.image.layer.v1.tar+gzip")).value().what,
            catalog::Written::What::kStored);
  EXPECT_FALSE(has(layer));
  const auto refused = push(index({layer}), repository(), {tag("v2")});
  ASSERT_FALSE(refused) << "it is no manifest, and could not be pulled as one";
  EXPECT_EQ(refused.error().code, Code::kInvalidArgument);
  EXPECT_FALSE(has_tag(tag("v2")));
}

TEST_F(Reach, AChildThatCannotBeReadNowIsTriedAgain) {
  const Digest image = push_image_blobs("x");
  const std::string body = contents_.extract(image).mapped();
  EXPECT_EQ(push(index({image})).error().code, Code::kUnavailable);
  EXPECT_FALSE(has_tag());
  contents_[image] = body;
  EXPECT_EQ(push(index({image})).value().what, catalog::Written::What::kStored);
}

TEST_F(Reach, AnImageThatIsDeletedWhileItsIndexIsPushedIsThereAgain) {
  const Digest image = push_image_blobs("x");
  ASSERT_EQ(push(contents_.at(image), repository(), {}).value().what, catalog::Written::What::kStored);
  const std::string body = index({image});
  push_blob(body);
  bool is_first = true;
  port_.before([&](ShardId shard, const std::string& bytes) -> Result<> {
    const auto command = state::decode_command(bytes);
    if (std::holds_alternative<state::PutReferrer>(*command) && std::exchange(is_first, false)) {
      const auto deleted = port_.propose_now(shard, state::encode(state::DeleteManifest{repository(), image}));
      EXPECT_TRUE(state::decode_outcome(deleted.value()).value().done());
    }
    return {};
  });
  EXPECT_EQ(push(body).value().what, catalog::Written::What::kStored);
  EXPECT_FALSE(is_first);
  EXPECT_TRUE(has(image));
}

TEST_F(Reach, APushThatTakesTooLongBeginsAgain) {
  const Digest image = push_image_blobs("x");
  const std::string body = index({image});
  push_blob(body);
  bool slow = true;
  port_.before([&](ShardId, const std::string& bytes) -> Result<> {
    const auto command = state::decode_command(bytes);
    if (std::holds_alternative<state::PutManifest>(*command) && std::exchange(slow, false))
      port_.advance(state::kPushIdLimit);
    return {};
  });
  EXPECT_EQ(push(body).value().what, catalog::Written::What::kStored);
  EXPECT_FALSE(slow);
  EXPECT_TRUE(has(image));
}

}  // namespace
}  // namespace kraken::metadata::test
