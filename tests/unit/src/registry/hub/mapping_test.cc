#include <gtest/gtest.h>

#include "src/core/artifact/files.h"
#include "src/registry/hub/listing.h"
#include "src/registry/hub/names.h"
#include "src/registry/hub/request.h"

namespace kraken::hub {
namespace {

TEST(HubListing, AGroupHasTheSmallFilesOfItsLines) {
  artifact::Files listing;
  for (int line = 0; line < 131; ++line) listing.files.push_back({.path = std::to_string(line), .git_hash = "hash"});
  listing.files[128].git_hash.clear();
  listing.files[129].bytes = 1 << 20;
  EXPECT_EQ(files_of_part(listing, group_around(127)).size(), 128U);
  ASSERT_EQ(files_of_part(listing, group_around(128)).size(), 1U);
  EXPECT_EQ(files_of_part(listing, group_around(128)).front().path, "130");
  EXPECT_EQ(files_of_part(listing, "129").at(0).path, "129");
  for (const char* name : {"131", "01", "small", "small2", "small01", "small144115188075855872", "list"})
    EXPECT_TRUE(files_of_part(listing, name).empty()) << name;
}

TEST(HubNames, EscapingIsReversible) {
  for (const char* id : {"gpt2", "a/b.c", "a_-_b/_c", "datasets/a/b_", "kernels/a/b"})
    EXPECT_EQ(id_of(repository_of(id)->str()).value(), id);
  for (const char* revision : {"main", "V1.0", "refs/pr/1", "x--61"})
    EXPECT_EQ(revision_of(*tag_of(revision)).value(), revision);
  EXPECT_EQ(repository_of("hf/Acme/A_-_b")->str(), "hf/acme/x--615f2d5f62");
}

TEST(HubNames, NoRepositoryStandsForAnotherPathAtTheHub) {
  for (const char* name : {"x--61", "x--2e2e/b", "a/x--2e2e", "x--612f62", "a/x--623f", "a/b/c"})
    EXPECT_FALSE(id_of(name)) << name;
  EXPECT_FALSE(revision_of(*tag_of("..")));
}

TEST(HubRequests, TheFirstKeywordDecides) {
  const std::pair<const char*, const char*> cases[] = {
      {"/hf/api/models/gpt2", "hf/gpt2 main "},
      {"/hf/api/models/a/tree", "hf/a/tree main "},
      {"/hf/api/models/gpt2/tree/v1/x%2Fy", "hf/gpt2 v1 x/y"},
      {"/p/q/api/datasets/a/b/revision/refs%2Fpr%2F1", "p/q/datasets/a/b refs/pr/1 "},
      {"/hf/api/kernels/a/b/tree/v1/build", "hf/kernels/a/b v1 build"},
      {"/hf/api/organizations/Acme/overview", "hf/kernels/acme/overview main "},
      {"/api/models/a/b/tree/main/resolve/x/y", "a/b main resolve/x/y"},
      {"/hf/a/resolve/resolve/main/api/models/100%2525", "hf/a/resolve main api/models/100%25"},
  };
  for (const auto& [path, expected] : cases) {
    const Request request = parse_request(path).value();
    EXPECT_EQ(request.repository.str() + " " + request.revision + " " + request.path, expected);
  }
  for (const char* path : {"/v2/a/resolve/manifests/v1", "/hf/a/resolve/main/%", "/api/"})
    EXPECT_FALSE(parse_request(path)) << path;
}

// Nodes of different releases must build the same manifest for a commit.
TEST(FileManifests, TheBytesAreFixed) {
  const artifact::Files content{{{"run.py", Digest::of("r"), 1, true},
                                 {"model.safetensors", Digest::of("m"), 1},
                                 {"README.md", Digest::of(""), 0},
                                 {"a/config.json", Digest::of("c"), 1}},
                                "commit",
                                "A/b"};
  const std::string manifest = artifact::pack(content, "A/b")->manifest;
  EXPECT_EQ(Digest::of(manifest).hex(), "cfde3821a4034c37e4934f383468165d9515802f9305db1faafd4e95ced72eec") << manifest;
  EXPECT_EQ(artifact::pack(artifact::parse(manifest).value(), "A/b")->manifest, manifest);
}

TEST(FileManifests, UnsafeAndConflictingPathsAreRefused) {
  for (const char* path : {"", "/x", "..", "x/../y", "x//y", "x/", "./x", "x\\y", "x\n", "\xff", "a/b", "a", "a/b/c"})
    EXPECT_FALSE(artifact::pack({{{"a/b"}, {"a-b"}, {path}}}, "")) << path;
}

TEST(FileManifests, LongPathsCountAgainstTheManifestsSize) {
  artifact::Files content;
  for (int i = 0; i < 2000; ++i) content.files.push_back({std::string(1000, 'x') + std::to_string(i)});
  EXPECT_EQ(artifact::pack(content, "model").error().code, Code::kTooLarge);
}

}  // namespace
}  // namespace kraken::hub
