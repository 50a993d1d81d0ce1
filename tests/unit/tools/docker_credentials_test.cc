#include "tools/access/docker_credentials.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "src/base/file.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::tools {
namespace {

class DockerLoginTest : public testing::Test {
 protected:
  DockerLoginTest() {
    ::setenv("DOCKER_CONFIG", folder_.path().c_str(), 1);
    ::setenv("PATH", folder_.path().c_str(), 1);
  }
  ~DockerLoginTest() override {
    ::unsetenv("DOCKER_CONFIG");
    ::setenv("PATH", usual_path_.c_str(), 1);
  }

  /// USER:PASSWORD for registry.test:5000/team/app, "none", or the error.
  std::string found_in(const std::string& text) const {
    EXPECT_TRUE(file::replace(folder_.path() / "config.json", text));
    const auto login = docker_login({"registry.test", 5000}, "team/app");
    if (!login) return login.error().detail;
    if (!login->has_value()) return "none";
    const SavedCredential& saved = **login;
    if (!saved.registry_token.empty()) return "bearer " + saved.registry_token;
    return saved.user + (saved.identity_token.empty() ? ":" + saved.password : " with " + saved.identity_token);
  }
  std::string found_under(const std::string& key) const {
    return found_in(R"({"auths": {")" + key + R"(": {"auth": "YTpi"}}})");
  }
  std::string found_by_helper(const std::string& script) const {
    EXPECT_TRUE(file::replace(folder_.path() / "docker-credential-test", "#!/bin/sh\n" + script + "\n", 0755));
    return found_in(R"({"credHelpers": {"registry.test:5000": "test"}})");
  }

  const kraken::test::TemporaryFolder folder_;
  const std::string usual_path_ = std::getenv("PATH") != nullptr ? std::getenv("PATH") : "/usr/bin:/bin";
};

TEST_F(DockerLoginTest, TakesEveryFormOfTheKey) {
  for (const char* key : {"registry.test:5000", "https://registry.test:5000", "https://registry.test:5000/v2/",
                          "http://registry.test:5000/v1/", "registry.test:5000/team", "registry.test:5000/team/app"})
    EXPECT_EQ(found_under(key), "a:b") << key;
}

TEST_F(DockerLoginTest, TakesNoOtherHostsOrTeamsPassword) {
  for (const char* key : {"registry.test", "registry.test:500", "https://registry.test:50001/v2/",
                          "registry.test:5000/tea", "registry.test:5000/team/app/x", ""})
    EXPECT_EQ(found_under(key), "none") << key;
}

TEST_F(DockerLoginTest, TheClosestKeyWins) {
  EXPECT_EQ(found_in(R"({"auths": {"registry.test:5000": {"auth": "YTpi"},
                                   "registry.test:5000/team": {"username": "c", "password": "d:e"}}})"),
            "c:d:e");
}

TEST_F(DockerLoginTest, TakesEveryFormOfTheSecret) {
  const std::pair<std::string, const char*> forms[] = {{R"("auth": "Y2k6", "identitytoken": "t")", "ci with t"},
                                                       {R"("identitytoken": "t")", "<token> with t"},
                                                       {R"("registrytoken": "t")", "bearer t"},
                                                       {R"("auth": "YTpi\nYw")", "a:bc"}};
  for (const auto& [entry, expected] : forms)
    EXPECT_EQ(found_in(R"({"auths": {"registry.test:5000/v2/": {)" + entry + "}}}"), expected);
  EXPECT_EQ(found_by_helper(R"(echo '{"Username": "<token>", "Secret": "t"}')"), "<token> with t");
  EXPECT_THAT(found_in(R"({"auths": {"registry.test:5000": {"auth": "hunter"}}})"),
              testing::AllOf(testing::HasSubstr("log in again"), testing::Not(testing::HasSubstr("hunter"))));
}

TEST_F(DockerLoginTest, TheDefaultStoreIsAlsoAskedForAServerThatIsNotListed) {
  EXPECT_EQ(found_by_helper(R"(echo '{"Username": "a", "Secret": "b"}')"), "a:b");
  EXPECT_EQ(found_in(R"({"credsStore": "test"})"), "a:b");
  EXPECT_EQ(found_in(R"({"credsStore": "absent"})"), "none");
}

TEST(CredentialFile, DockersFirstFormatHasOnlyTheLogins) {
  constexpr const char* kText = R"({"registry.test": {"auth": "YTpi"}})";
  EXPECT_EQ(find_credential(kText, "/home/a/.dockercfg", "registry.test", "app").value().password, "b");
  EXPECT_FALSE(find_credential(kText, "config.json", "registry.test", "app").value().has_secret());
}

TEST_F(DockerLoginTest, ASyntaxErrorIsNamedWithoutItsText) {
  EXPECT_THAT(found_in("{\"auths\": {\n\"x\": {\"password\": \"hunter\n}}}"),
              testing::AllOf(testing::HasSubstr("config.json: JSON syntax error in line 2;"),
                             testing::Not(testing::HasSubstr("hunter"))));
  EXPECT_EQ(found_in("\n"), "none");
}

TEST_F(DockerLoginTest, DeepNestingIsRefused) {
  const std::string nested = std::string(400'000, '[') + std::string(400'000, ']');
  EXPECT_THAT(found_in(R"({"auths": )" + nested + "}"), testing::HasSubstr("nested more than 72 levels"));
}

TEST_F(DockerLoginTest, AHelperGivesALoginOrSaysThatItHasNone) {
  EXPECT_EQ(found_by_helper(R"(echo '{"Username": "a", "Secret": "b"}')"), "a:b");
  EXPECT_EQ(found_by_helper("echo credentials not found in native keychain; exit 1"), "none");
  EXPECT_EQ(found_by_helper(R"(echo '{"Username": "", "Secret": ""}')"), "none");
}

TEST_F(DockerLoginTest, AHelperThatFailsIsNamedWithoutItsOutput) {
  for (const char* script : {"echo hunter; exit 1", "echo hunter", R"(echo '{"Secret": "hunter"}'; exit 1)", "exit 0"})
    EXPECT_THAT(found_by_helper(script), testing::AllOf(testing::HasSubstr("docker-credential-test"),
                                                        testing::Not(testing::HasSubstr("hunter"))))
        << script;
}

TEST_F(DockerLoginTest, AMissingHelperIsNamed) {
  EXPECT_THAT(found_in(R"({"auths": {"registry.test:5000": {}}, "credsStore": "absent"})"),
              testing::HasSubstr("docker-credential-absent not found"));
}

}  // namespace
}  // namespace kraken::tools
