// What `kraken backend check` tries of an entry: all that it keeps, and nothing else.

#include "storage/backend/trial.h"

#include <gmock/gmock.h>

#include <fstream>

#include "http/client.h"
#include "tests/unit/storage/backend/entries.h"
#include "tests/unit/storage/backend/hdfs_server.h"
#include "tests/unit/storage/backend/testfs_server.h"

namespace kraken::backend {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class TrialTest : public ::testing::Test {
 protected:
  ~TrialTest() override { loops_.stop(); }

  static config::Backend entry(const std::string& backend) {
    const std::string yaml = fmt::format("[{{namespace: .*, backend: {}}}]", backend);
    return test::parse_entries(yaml).value().at(0);
  }
  /// "good", or what it failed at.
  std::string tried(const config::NodeConfig& config) {
    const Backends backends = Backends::make(config, client_, pool_);
    if (backends.empty()) return "nothing to try";
    const auto done = net::block_on(loops_.at(0).executor(), try_out(*backends.places().front()));
    return done ? *done : done.error().detail;
  }
  std::string tried(const std::string& backend) {
    config::NodeConfig config;
    config.backends.push_back(entry(backend));
    return tried(config);
  }

  net::Loops loops_{1};
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
};

TEST_F(TrialTest, OnlyWhatTheEntryKeepsIsTriedAndNothingOfItStays) {
  const test::TestFsServer server;
  for (const char* name_path : {"", "identity", "docker_tag", "sharded_docker_blob"}) {
    EXPECT_EQ(tried(server.config(name_path)), "good") << name_path;
    config::NodeConfig blobs;
    blobs.origin.backends = server.config(name_path).backends;
    config::NodeConfig tags;
    tags.build_index.backends = server.config(name_path).backends;
    if (std::string_view(name_path) != "docker_tag") EXPECT_EQ(tried(blobs), "good") << name_path;
    if (std::string_view(name_path) != "sharded_docker_blob") EXPECT_EQ(tried(tags), "good") << name_path;
  }
  for (const auto& left : std::filesystem::recursive_directory_iterator(server.folder()))
    EXPECT_TRUE(left.is_directory()) << left.path();
}

TEST_F(TrialTest, HdfsWithPlainNamesKeepsBlobsAlone) {
  test::HdfsFolder folder;
  config::Backend hdfs = entry("{hdfs: {namenodes: ['127.0.0.1:1']}, name_path: identity}");
  config::HdfsBackend settings = folder.settings();
  settings.name_path = "identity";
  hdfs.settings = settings;
  config::NodeConfig config;
  config.backends.push_back(std::move(hdfs));
  EXPECT_EQ(tried(config), "good");
  EXPECT_THAT(folder.ask({.operation = "LISTSTATUS"}).value(), Not(HasSubstr("FILE")));
}

TEST_F(TrialTest, ADatabaseKeepsTagsAlone) {
  const kraken::test::TemporaryFolder folder;
  const std::string file = folder.path() / "tags.db";
  EXPECT_EQ(tried(fmt::format("{{sql: {{dialect: sqlite3, connection_string: '{}'}}}}", file)), "good");
}

TEST_F(TrialTest, WhatFailsIsSaid) {
  test::TestFsServer server;
  const config::NodeConfig config = server.config();
  const std::filesystem::path blobs = server.folder() / "store/docker/registry/v2/blobs";
  std::filesystem::create_directories(blobs.parent_path());
  std::ofstream(blobs) << "a file where a folder must be";
  EXPECT_THAT(tried(config), StartsWith("writing a blob: "));
  server.stop();
  EXPECT_THAT(tried(config), AllOf(StartsWith("reading: "), HasSubstr("refused")));
}

}  // namespace
}  // namespace kraken::backend
