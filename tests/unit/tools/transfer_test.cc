// What a push takes: which image, and which files.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/base/file.h"
#include "tests/unit/temporary_folder.h"
#include "tools/client/image_choice.h"
#include "tools/client/secrets.h"

namespace kraken::client {
namespace {

using testing::HasSubstr;

/// The image's id, or the error.
std::string image_for(const std::vector<ImageCandidate>& images, const std::string& repository,
                      const std::string& reference, const std::string& selected = "") {
  const auto chosen = choose_image(images, {reference, repository, reference}, selected);
  return chosen ? images[*chosen].id : chosen.error().detail;
}

TEST(ChooseImage, TheDestinationOrTheUserNamesIt) {
  const std::vector<ImageCandidate> images{
      {"A", "a/app", "v1"}, {"B", "b/app", "v1"}, {"C", "a/db", "v7"}, {"D", "", "debug"}};
  EXPECT_EQ(image_for(images, "site/b/app", "v1"), "B");
  EXPECT_EQ(image_for(images, "other/db", "v7"), "C");
  EXPECT_EQ(image_for(images, "x", "debug"), "D");
  EXPECT_EQ(image_for(images, "x", "A"), "A");
  for (const char* selected : {"C", "v7", "a/db", "a/db:v7"})
    EXPECT_EQ(image_for(images, "a/app", "v1", selected), "C");

  EXPECT_THAT(image_for(images, "a/app", "v2"), testing::AllOf(HasSubstr("none is"), HasSubstr("\n  a/db:v7 (C)")));
  EXPECT_THAT(image_for(images, "a/app", "v7"), HasSubstr("none is"));
  EXPECT_THAT(image_for(images, "c/app", "v1"), HasSubstr("more than one"));
  EXPECT_THAT(image_for(images, "a/app", "v1", "v1"), HasSubstr("more than one"));
}

TEST(ChooseImage, TheOnlyImageNeedsNoName) {
  const std::vector<ImageCandidate> images{{"A", "app", "v1"}, {"A", "app", "latest"}};
  EXPECT_EQ(image_for(images, "x", "y"), "A");
  EXPECT_THAT(image_for(images, "x", "y", "v2"), HasSubstr("none is named v2"));
}

TEST(ChooseImage, ASignatureIsNotTakenForTheImage) {
  EXPECT_THAT(image_for({{"A", "app", "sha256-00.sig"}}, "app", "v1"), HasSubstr("none is"));
}

TEST(ChooseImage, AHostMayBeLeftOut) {
  const std::vector<ImageCandidate> images{{"A", "a.test:5000/team/app", "v1"},
                                           {"B", "b.test/team/app", "v1"},
                                           {"C", "b.test/other/app", "v1"},
                                           {"D", whole_name("debian"), "12"}};
  EXPECT_EQ(image_for(images, "site/a.test-5000/team/app", "v1"), "A");
  EXPECT_EQ(image_for(images, "other/app", "v1"), "C");
  EXPECT_THAT(image_for(images, "team/app", "v1"), HasSubstr("more than one"));
  for (const char* selected : {"debian:12", "docker.io/library/debian"})
    EXPECT_EQ(image_for(images, "x", "y", selected), "D");
}

class PushedSecretsTest : public testing::Test {
 protected:
  void write(const std::string& path, const std::string& text = "x") const {
    EXPECT_TRUE(file::make_folders((folder_.path() / path).parent_path()));
    EXPECT_TRUE(file::replace(folder_.path() / path, text));
  }
  std::string refusal(const Selection& selection = {}) const {
    const auto checked = refuse_secrets(folder_.path(), scan(folder_.path(), selection).value(), selection);
    return checked ? "" : checked.error().detail;
  }

  const kraken::test::TemporaryFolder folder_;
};

TEST_F(PushedSecretsTest, AllAreListed) {
  std::vector<std::string> paths{".env",
                                 "a/.env.local",
                                 "prod.env",
                                 ".git-credentials",
                                 "a/b/.npmrc",
                                 ".pypirc",
                                 ".netrc",
                                 ".kube/config",
                                 "a/.docker/config.json",
                                 ".ssh/id_ed25519",
                                 ".aws/credentials",
                                 "id_rsa",
                                 "tls.KEY",
                                 "a/.cache/huggingface/token"};
  for (const std::string& path : paths) write(path);
  write(paths.emplace_back("server.pem"), "a certificate\n-----BEGIN EC PRIVATE KEY-----\r\nMHc");
  write(paths.emplace_back("account.json"), R"({"private_key": "-----BEGIN PRIVATE KEY-----\nMII"})");
  write(paths.emplace_back("token"), "hf_" + std::string(34, 'a') + "\n");
  std::filesystem::create_symlink(".env", folder_.path() / paths.emplace_back("settings"));
  const std::string said = refusal();
  for (const std::string& path : paths) EXPECT_THAT(said, HasSubstr("\n  " + path + "\n"));
}

TEST_F(PushedSecretsTest, AModelsFilesPass) {
  for (const char* path : {"tokenizer.json", "tokens.txt", "special_tokens_map.json", "config.json", "environment.yml",
                           ".env.example", ".gitattributes", "id_rsa.pub", "keys.safetensors", "docker/config.json"})
    write(path);
  write("ca.pem", "-----BEGIN CERTIFICATE-----\nMII");
  write("README.md", "A key begins with `-----BEGIN PRIVATE KEY-----`.\n");
  EXPECT_EQ(refusal(), "");
}

TEST_F(PushedSecretsTest, OnlyAPatternThatNamesOnePublishesIt) {
  write("config.json");
  write("a/.docker/config.json");
  EXPECT_NE(refusal({.include = {"*"}, .exclude = {}}), "");
  EXPECT_NE(refusal({.include = {"*.json", ".env"}, .exclude = {}}), "");
  EXPECT_EQ(refusal({.include = {"*", "a/.docker/config.json"}, .exclude = {}}), "");
  EXPECT_EQ(refusal({.include = {"*/.docker/config.json"}, .exclude = {}}), "");
  EXPECT_EQ(refusal({.include = {}, .exclude = {".docker"}}), "");
}

}  // namespace
}  // namespace kraken::client
