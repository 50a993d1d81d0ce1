// Secrets in entries for other services: where they may go, and that no error repeats them.

#include <gmock/gmock.h>

#include <fstream>

#include "config/load.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class SecretsTest : public testing::Test {
 protected:
  Result<Loaded<NodeConfig>> load(const std::string& yaml) const {
    LoadOptions options;
    options.file = folder_.path() / "node.yaml";
    options.environment = [](const std::string&) { return std::optional<std::string>(); };
    std::ofstream(options.file) << yaml;
    return load_node(options);
  }
  std::string error_of(const std::string& yaml) const {
    const auto loaded = load(yaml);
    return loaded ? "" : loaded.error().detail;
  }
  static std::string with(std::string text, std::string_view mark, std::string_view value) {
    for (auto at = text.find(mark); at != std::string::npos; at = text.find(mark, at + value.size()))
      text.replace(at, mark.size(), value);
    return text;
  }
  static std::string entry_of(const std::string& backend) {
    return "backends: [{MORE namespace: .*, backend: {" + backend + "}}]";
  }

  const test::TemporaryFolder folder_;
};

TEST_F(SecretsTest, GoOverTlsOrToLoopbackUnlessTheEntrySaysPlaintext) {
  const std::string files[]{
      entry_of("redis_tag: {redis: {addr: 'HOST:1'}, password: p}"),
      entry_of("redis_tag: {redis_cluster: {addrs: ['127.0.0.1:1', 'HOST:1']}, password_file: /p}"),
      entry_of("redis_tag: {redis_sentinel: {addrs: ['HOST:1'], master_name: m, password: p}}"),
      entry_of("registry_blob: {address: 'http://HOST', security: {basic: {username: u, password: p}}}"),
      entry_of("registry_tag: {address: HOST, security: {credsStore: x, tls: {client: {disabled: true}}}}"),
      entry_of("huggingface: {address: 'http://HOST', token_file: /t}"),
      entry_of("hdfs: {namenodes: ['HOST:1'], delegation_token: /t}"),
      entry_of("gcs: {bucket: b, endpoint: 'http://HOST', access_file: /k}"),
      entry_of("s3: {bucket: b, endpoint: HOST, disable_ssl: true, aws_session_token: t}"),
      entry_of("shadow: {active_backend: {s3: {bucket: b}}, shadow_backend: {redis_tag: {redis: {addr: 'HOST:1'}, "
               "password: p}}}"),
      entry_of("http: {download_url: 'http://HOST/get?digest=%s&key=k'}"),
      "notifications: {endpoints: [{MORE name: a, url: 'http://HOST/build?token=t'}]}",
      "backup: {to: {MORE backend: {hdfs: {namenodes: ['HOST:1'], delegation_token: /t}}}}",
      "remotes: {a: {MORE address: 'http://HOST', match: [.*], security: {basic: {identitytoken: t}}}}",
      "notifications: {endpoints: [{MORE name: a, url: 'http://HOST/', headers: {Authorization: [Bearer t]}}]}",
      "notifications: {endpoints: [{MORE name: a, url: 'http://HOST/', headers: {X-Api-Key: t}}]}"};
  for (const std::string& file : files) {
    const std::string far = with(file, "HOST", "far.example");
    EXPECT_THAT(error_of(with(far, "MORE", "")), HasSubstr("`plaintext: true`")) << file;
    EXPECT_EQ(error_of(with(with(file, "HOST", "127.0.0.2"), "MORE", "")), "") << file;
    const auto allowed = load(with(far, "MORE", "plaintext: true,"));
    ASSERT_TRUE(allowed) << allowed.error().detail;
    EXPECT_THAT(print(allowed->config), HasSubstr("plaintext: true")) << file;
  }
}

TEST_F(SecretsTest, NeedNoExceptionWithTlsOrWhereThereAreNone) {
  for (const char* backend : {"redis_tag: {redis: {addr: 'far:1'}}", "http: {download_url: 'http://far/get?digest=%s'}",
                              "redis_tag: {redis: {addr: 'far:1'}, password: p, tls: true}",
                              "redis_tag: {redis: {addr: 'far:1'}, password: p, plaintext: true}",
                              "registry_blob: {address: 'http://far', security: {basic: {username: '', password: ''}}}",
                              "s3: {bucket: b, disable_ssl: true, aws_access_key_id: a, aws_secret_access_key: b}"})
    EXPECT_EQ(error_of(with(entry_of(backend), "MORE", "")), "") << backend;
  EXPECT_EQ(error_of(with(entry_of("redis_tag: {redis: {addr: 'far:1'}, password: p}"), "MORE", "tls: {ca: /c},")), "");
}

TEST_F(SecretsTest, InAnAddressAreRefusedAndNotRepeated) {
  const std::string files[]{entry_of("registry_blob: {address: 'AT'}"),
                            entry_of("registry_blob: {address: a, aliases: 'b, AT'}"),
                            entry_of("huggingface: {address: 'AT'}"),
                            entry_of("s3: {bucket: b, endpoint: 'AT'}"),
                            entry_of("redis_tag: {redis: {addr: 'AT'}}"),
                            entry_of("hdfs: {namenodes: ['a:1', 'AT']}"),
                            entry_of("http: {download_url: 'AT/%s'}"),
                            "remotes: {a: {address: 'AT', match: [.*]}}",
                            "build_index: {remotes: {'AT': [.*]}}",
                            "registry: {mirrors: ['AT']}",
                            "notifications: {endpoints: [{name: a, url: 'AT'}]}",
                            "access: {issuers: [{issuer: i, audience: a, jwks: 'AT'}]}",
                            "backup: {to: 'AT'}",
                            "hashstate: {'AT': {label: a}}"};
  for (const std::string& file : files)
    for (const char* address : {"me:hunter2@far:5000", "https://me:hunter2@far", "https://me:hunter2/$X@far"})
      EXPECT_THAT(error_of(with(with(file, "MORE", ""), "AT", address)), AllOf(Not(""), Not(HasSubstr("hunter2"))))
          << file << " with " << address;
}

TEST_F(SecretsTest, ThatLookLikeAPortAndAPathAreRefusedToo) {
  for (const char* address : {"me:12/hunter2@far", "https://to/hunter2@far"})
    EXPECT_THAT(error_of(with(with(entry_of("registry_blob: {address: 'AT'}"), "MORE", ""), "AT", address)),
                AllOf(HasSubstr("before the host"), Not(HasSubstr("hunter2"))))
        << address;
}

TEST_F(SecretsTest, WithoutASpaceAfterTheirKeyAreNotRepeated) {
  for (const char* file : {"cluster: {token:hunter2}", "remotes: {a: {address: far, match: [.*], deletes:hunter2}}",
                           "remotes: {a: {security: {basic: {password:hunter2}}}}",
                           "notifications: {endpoints: [{headers: {Authorization:Bearer hunter2}}]}"})
    EXPECT_THAT(error_of(file), AllOf(HasSubstr("a space after the colon"), Not(HasSubstr("hunter2")))) << file;
}

TEST_F(SecretsTest, ThatYamlWouldDropAreRefusedAndNotRepeated) {
  const std::string file =
      "remotes:\n  a:\n    address: far\n    match: [.*]\n    security:\n      basic:\n        username: robot$ci\n"
      "        password: WORD\n";
  for (const char* word : {"!hunter2", "!!hunter2", "!hunter2 x", "&hunter2", "*hunter2", "#hunter2", "", "''",
                           "a${hunter2", "a${hunter2}", "a${-hunter2}"})
    EXPECT_THAT(error_of(with(file, "WORD", word)), AllOf(HasSubstr("node.yaml:"), Not(HasSubstr("hunter2")))) << word;
  for (const char* word : {"'!hunter2'", "\"&hunter2\"", "!!str 1234", "$HUNTER`2"})
    EXPECT_EQ(error_of(with(file, "WORD", word)), "") << word;
}

}  // namespace
}  // namespace kraken::config
