// What HDFS does beyond the contract of all backends: NameNodes that stand by, answers that are lost, files that are
// cut.

#include "storage/backend/hdfs/hdfs.h"

#include <fcntl.h>
#include <gmock/gmock.h>

#include "config/backends.h"
#include "config/tree.h"
#include "tests/unit/clocks.h"
#include "tests/unit/src/net/tls_server.h"
#include "tests/unit/storage/backend/entries.h"
#include "tests/unit/storage/backend/hdfs_server.h"

namespace kraken::backend {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

class HdfsTest : public ::testing::Test {
 protected:
  ~HdfsTest() override { loops_.stop(); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  std::unique_ptr<Hdfs> make(const config::HdfsBackend& settings) {
    return std::make_unique<Hdfs>(client_, pool_, Hdfs::options_of(settings).value(), clock_);
  }
  /// What happens to this user, the server knows by the name.
  std::unique_ptr<Hdfs> make_for(const std::string& user) {
    config::HdfsBackend settings = here_.settings();
    settings.username = user;
    return make(settings);
  }
  /// "" where it is done.
  std::string write(Hdfs& hdfs, const std::string& key, const std::string& content, Digest digest) {
    EXPECT_TRUE(file::replace(folder_.path() / "file", content));
    const auto fd = file::open(folder_.path() / "file", O_RDONLY).value();
    const auto done = run(hdfs.write(key, {.fd = fd.get(), .bytes = content.size(), .digest = digest}));
    return done ? "" : done.error().to_string();
  }
  std::string write(Hdfs& hdfs, const std::string& key, const std::string& content) {
    return write(hdfs, key, content, Digest::of(content));
  }
  /// What came before the error, if there was one.
  std::pair<std::string, Code> read(Hdfs& hdfs, const std::string& key, std::uint64_t offset) {
    const auto download = run(hdfs.open(key, offset));
    if (!download) return {"", download.error().code};
    std::string content;
    for (std::string buffer(1000, '\0');;) {
      const auto got = run((*download)->read(buffer));
      if (!got || *got == 0) return {content, got ? Code() : got.error().code};
      content += buffer.substr(0, *got);
    }
  }

  const kraken::test::TemporaryFolder folder_;
  test::HdfsFolder here_;
  kraken::test::SteppedClock clock_;
  net::Loops loops_{1};
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  const std::unique_ptr<Hdfs> hdfs_ = make(here_.settings());
};

TEST_F(HdfsTest, TheActiveNameNodeIsFoundWhereverItStandsInTheList) {
  config::HdfsBackend settings = here_.settings();
  ASSERT_GT(settings.namenodes.size(), 1U);
  EXPECT_EQ(write(*make(settings), "one", "x"), "");
  std::ranges::reverse(settings.namenodes);
  EXPECT_EQ(write(*make(settings), "two", "x"), "");
  int standing_by = 0;
  for (const std::string& namenode : here_.settings().namenodes) {
    settings.namenodes = {namenode};
    const auto alone = run(make(settings)->stat("one"));
    if (alone) continue;
    ++standing_by;
    EXPECT_EQ(alone.error().code, Code::kUnavailable);
    EXPECT_THAT(alone.error().detail, HasSubstr("StandbyException"));
  }
  EXPECT_EQ(standing_by, 1);
}

TEST_F(HdfsTest, WhatIsNotWhatWasMeantNeverStandsUnderItsName) {
  ASSERT_EQ(write(*hdfs_, "blobs/a", "good"), "");
  EXPECT_THAT(write(*hdfs_, "blobs/a", "damaged", Digest::of("good")), HasSubstr("digest_mismatch"));
  EXPECT_EQ(read(*hdfs_, "blobs/a", 0).first, "good");
  EXPECT_THAT(here_.uploads(), IsEmpty());
}

TEST_F(HdfsTest, ALargeFileGoesWhole) {
  std::string content;
  content.resize(20'000'000);
  for (std::size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>((i >> 12) + i % 251);
  EXPECT_EQ(write(*hdfs_, "large", content), "");
  EXPECT_TRUE(run(check_stored(*hdfs_, "large", content.size(), Digest::of(content))));
}

TEST_F(HdfsTest, ANameWithAColonIsRefusedAndAnyOtherIsTaken) {
  EXPECT_EQ(run(hdfs_->put("app:v1", "x")).error().code, Code::kUnsupported);
  const std::string key = "odd/v1 +%41&=~ü?#";
  ASSERT_TRUE(run(hdfs_->put(key, "value")));
  EXPECT_EQ(run(hdfs_->read_small(key, 10)).value(), "value");
  EXPECT_THAT(run(hdfs_->list("odd/", 10)).value(), ElementsAre(key));
}

TEST_F(HdfsTest, NamesAreThoseThatBeginSoAndOfNoFolderThatIsEmpty) {
  for (const char* tag : {"a", "v1", "v1-a", "v2", "w"})
    ASSERT_TRUE(run(hdfs_->put(fmt::format("tags/{}/current/link", tag), "x")));
  ASSERT_TRUE(run(hdfs_->put("tags/v2/index/link", "x")));
  EXPECT_THAT(run(hdfs_->names("tags/v", "", 10)).value(), ElementsAre("1", "1-a", "2"));
  EXPECT_THAT(run(hdfs_->names("tags/v", "1", 1)).value(), ElementsAre("1-a"));
  ASSERT_TRUE(run(hdfs_->remove("tags/v1/current/link")));
  ASSERT_TRUE(run(hdfs_->remove("tags/v2/current/link")));
  EXPECT_THAT(run(hdfs_->names("tags/", "", 10)).value(), ElementsAre("a", "v1-a", "v2", "w"));
  ASSERT_TRUE(run(remove_below(*hdfs_, "tags/")));
  EXPECT_THAT(run(hdfs_->names("", "", 10)).value(), IsEmpty());
}

TEST_F(HdfsTest, AbandonedUploadsAreRemovedOnceADay) {
  const std::string old = "/_uploads/0a1b2c3d-0000-4000-8000-000000000001";
  const std::string young = "/_uploads/0a1b2c3d-0000-4000-8000-000000000002";
  const std::string other = "/_uploads/somebody-elses";
  const auto abandon = [&] {
    for (const std::string& name : {old, young, other})
      ASSERT_TRUE(here_.ask({.method = http::Method::kPut, .operation = "MKDIRS", .path = name}));
    for (const std::string& name : {old, other})
      ASSERT_TRUE(here_.ask({.method = http::Method::kPut,
                             .operation = "SETTIMES",
                             .path = name,
                             .query = {{"modificationtime", "1000000"}, {"accesstime", "1000000"}}}));
  };
  abandon();
  ASSERT_TRUE(run(hdfs_->put("a", "x")));
  EXPECT_THAT(here_.uploads(), ElementsAre(young.substr(10), other.substr(10)));
  abandon();
  clock_.advance(std::chrono::hours(23));
  ASSERT_TRUE(run(hdfs_->put("a", "x")));
  EXPECT_THAT(here_.uploads(), SizeIs(3));
  clock_.advance(std::chrono::hours(2));
  ASSERT_TRUE(run(hdfs_->put("a", "x")));
  EXPECT_THAT(here_.uploads(), SizeIs(2));
}

/// Of a server that can be told to fail.
class HdfsFaults : public HdfsTest {
 protected:
  void SetUp() override {
    if (test::is_foreign_hdfs()) GTEST_SKIP() << "only the tests' own server can be told to fail";
  }
};

TEST_F(HdfsFaults, AWriteGetsOverWhatHappensToHdfsNowAndThen) {
  const std::string content(100'000, 'x');
  for (const std::string user : {"failover", "dead-datanode", "lost-write", "lost-rename", "httpfs", "old"}) {
    const auto hdfs = make_for(user);
    ASSERT_EQ(write(*hdfs, "blob", "what was there"), "") << user;
    EXPECT_EQ(write(*hdfs, "blob", content), "") << user;
    EXPECT_EQ(read(*hdfs, "blob", 0).first, content) << user;
    EXPECT_THAT(run(hdfs->names("", "", 10)).value(), ElementsAre("blob")) << user;
    EXPECT_THAT(here_.uploads(), IsEmpty()) << user;
  }
}

TEST_F(HdfsFaults, AFileThatIsCutOnItsWayLeavesWhatWasThere) {
  ASSERT_EQ(write(*hdfs_, "blob", "what was there"), "");
  const auto hdfs = make_for("cut-write");
  const std::string content(5'000'000, 'x');
  EXPECT_THAT(write(*hdfs, "blob", content), HasSubstr("closed"));
  EXPECT_EQ(read(*hdfs, "blob", 0).first, "what was there");
  EXPECT_THAT(here_.uploads(), IsEmpty());
  EXPECT_EQ(write(*hdfs, "blob", content), "");  // under another name: the first one's lease still runs
}

TEST_F(HdfsFaults, ABodyThatEndsTooEarlyIsAnErrorAndGoesOnFromThere) {
  std::string content;
  for (int i = 0; i < 5000; ++i) content += std::to_string(i);
  ASSERT_EQ(write(*hdfs_, "blob", content), "");
  for (const std::string user : {"cut-read", "short-read"}) {
    const auto hdfs = make_for(user);
    const auto [first, code] = read(*hdfs, "blob", 0);
    EXPECT_EQ(code, Code::kClosed) << user;
    ASSERT_LT(first.size(), content.size()) << user;
    EXPECT_EQ(first + read(*hdfs, "blob", first.size()).first, content) << user;
  }
}

TEST_F(HdfsFaults, SafeModeIsSaidBeforeAnythingIsSent) {
  const Error error = run(make_for("safe-mode")->put("a", "x")).error();
  EXPECT_EQ(error.code, Code::kUnavailable);
  EXPECT_THAT(error.detail, HasSubstr("SafeModeException: Cannot change anything"));
}

TEST_F(HdfsFaults, ATokenIsReadAnewAndNeverSaid) {
  config::HdfsBackend settings = here_.settings();
  settings.delegation_token = folder_.path() / "token";
  const auto hdfs = make(settings);
  EXPECT_EQ(run(hdfs->stat("a")).error().code, Code::kDenied);  // there is no such file
  ASSERT_TRUE(file::replace(settings.delegation_token, "a-wrong-token\n"));
  const Error error = run(hdfs->stat("a")).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, AllOf(HasSubstr("delegation=***"), Not(HasSubstr("a-wrong-token"))));
  ASSERT_TRUE(file::replace(settings.delegation_token, "good-token\n"));
  EXPECT_TRUE(run(hdfs->put("a", "x")));
}

TEST_F(HdfsTest, ANameNodeWithTlsSendsToNobodyWithout) {
  const net::test::Certificate certificate("IP:127.0.0.1");
  certificate.write(folder_.path() / "ca.pem");
  const net::test::TlsServer server(certificate, [](SSL* ssl) {
    const std::string request = net::test::TlsServer::read_until(ssl, "\r\n\r\n");
    const std::string status = R"({"FileStatus":{"length":5,"type":"FILE"}})";
    const bool is_open = request.contains("op=OPEN");
    net::test::TlsServer::write(
        ssl,
        is_open
            ? "HTTP/1.1 307 There\r\nLocation: http://127.0.0.1:1/\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
            : fmt::format("HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{}", status.size(),
                          status));
  });
  const auto hdfs =
      make({.namenodes = {fmt::format("127.0.0.1:{}", server.port())}, .https = true, .ca = folder_.path() / "ca.pem"});
  EXPECT_EQ(run(hdfs->stat("a")).value().bytes, 5U);
  const auto opened = run(hdfs->open("a", 0));
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, Code::kDenied);
  EXPECT_THAT(opened.error().detail, HasSubstr("over http,"));
}

TEST_F(HdfsTest, WhoeverIsNoWebHdfsIsNotAskedForWhatIsMissing) {
  const net::test::RawServer server([](int fd, int) {
    char request[4096];
    ASSERT_GT(::read(fd, request, sizeof request), 0);
    const std::string_view answer = "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n";  // as every port of Hadoop
    ASSERT_EQ(::write(fd, answer.data(), answer.size()), static_cast<ssize_t>(answer.size()));
  });
  const Error error = run(make({.namenodes = {fmt::format("127.0.0.1:{}", server.port())}})->stat("a")).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, HasSubstr("9870"));
}

config::Backend configured(const std::string& yaml) { return test::parse_entries(yaml).value().at(0); }

TEST(HdfsSettings, StocksSectionIsTakenAsItIs) {
  const config::Backend entry = configured(
      "[{namespace: .*, backend: {hdfs: {namenodes: ['one:9870', 'two:9870'], username: kraken, list_concurrency: 16, "
      "root_directory: /infra/dockerRegistry/, upload_directory: _uploads, webhdfs: {buffer_size: 64MB}}}}]");
  EXPECT_THAT(entry.ignored, SizeIs(2));
  EXPECT_EQ(entry.name, "hdfs:one:9870/infra/dockerRegistry");
  EXPECT_TRUE(entry.keeps_blobs() && entry.keeps_tags());
  EXPECT_THAT(test::errors_in_entries("[{namespace: .*, backend: {hdfs: {}}}]"), HasSubstr("`namenodes`"));
}

TEST(HdfsSettings, PlainNamesKeepNoTags) {
  const config::Backend entry =
      configured("[{namespace: .*, backend: {hdfs: {namenodes: ['one:9870']}, name_path: identity}}]");
  EXPECT_TRUE(entry.keeps_blobs());
  EXPECT_FALSE(entry.keeps_tags());
}

}  // namespace
}  // namespace kraken::backend
