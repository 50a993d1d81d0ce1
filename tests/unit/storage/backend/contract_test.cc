// What every backend does, whatever its service. A type joins by a line in kServices, which says what it keeps; there
// is a suite for what keeps any key, one for what has blobs, one for tags, and one for what is only read.

#include <fcntl.h>
#include <gmock/gmock.h>

#include <functional>
#include <set>

#include "src/base/file.h"
#include "storage/backend/factory.h"
#include "storage/backend/redis/redis.h"
#include "storage/backend/registry/registry.h"
#include "storage/backend/shadow/shadow.h"
#include "storage/backend/sql/sql.h"
#include "storage/backend/sql/sql_sqlite.h"
#include "storage/backend/testfs/testfs.h"
#include "tests/unit/storage/backend/gcs_server.h"
#include "tests/unit/storage/backend/hdfs_server.h"
#include "tests/unit/storage/backend/mysql_server.h"
#include "tests/unit/storage/backend/redis_servers.h"
#include "tests/unit/storage/backend/s3_server.h"
#include "tests/unit/storage/backend/testfs_server.h"

namespace kraken::backend {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

/// A service with a backend that speaks to it.
class Service {
 public:
  virtual ~Service() = default;
  virtual Backend& backend() = 0;
  /// Nobody answers there any more.
  virtual void stop() = 0;
  /// Of a service that is only read: the key of a blob that it has, which ends in the blob's SHA-256.
  virtual std::string known_blob() { return {}; }
};

std::string named(const char* variable, const std::string& otherwise) {
  const char* const value = std::getenv(variable);
  return value == nullptr ? otherwise : value;
}

class TestFsService final : public Service {
 public:
  Backend& backend() override { return *backend_; }
  void stop() override {
    server_.stop();
    backend_ = on(server_.address());
  }

 private:
  std::unique_ptr<Backend> on(const std::string& address) {
    return std::make_unique<TestFs>(HttpService(client_, net::parse_host_port(address).value()));
  }
  test::TestFsServer server_;
  http::Client client_{server_.pool()};
  std::unique_ptr<Backend> backend_ = on(named("KRAKEN_TEST_TESTFS", server_.address()));
};

/// A web server with one blob, where a registry has it.
class OnlyRead : public Service {
 public:
  OnlyRead() { EXPECT_TRUE(server_.listen("127.0.0.1", 0)); }
  ~OnlyRead() override { server_.stop(std::chrono::milliseconds(10)); }
  Backend& backend() override { return *backend_; }

 protected:
  static constexpr std::string_view kContent = "the one blob of this server";
  static http::Router routes() {
    http::Router router;
    for (const http::Method method : {http::Method::kHead, http::Method::kGet}) {
      router.add(method, "/v2/app/blobs/<digest>", [](http::Exchange& exchange) {
        return exchange.reply(exchange.param(0) == Digest::of(kContent).str() ? 200 : 404, {}, std::string(kContent));
      });
    }
    return router;
  }
  std::string url() const { return fmt::format("http://127.0.0.1:{}", server_.port()); }

  const test::ClosedPort closed_;
  net::Loops loops_{1};
  net::FilePool pool_{1, 64};
  http::Server server_{loops_, pool_, routes(), http::Limits{}, nullptr, "blobs"};
  http::Client client_{pool_};
  std::unique_ptr<Backend> backend_;
};

class OnHttp final : public OnlyRead {
 public:
  OnHttp() { speak_to(named("KRAKEN_TEST_HTTP", url() + "/v2/app/blobs/sha256:%s")); }
  void stop() override { speak_to("http://" + closed_.address() + "/%s"); }
  std::string known_blob() override { return named("KRAKEN_TEST_HTTP_BLOB", Digest::of(kContent).hex()); }

 private:
  void speak_to(const std::string& url) {
    config::Backend entry;
    entry.type = "http";
    entry.settings.emplace<config::HttpBackend>().download_url.text = url;
    backend_ = make_backend(entry, {client_, pool_}).value();
  }
};

class OnRegistry final : public OnlyRead {
 public:
  OnRegistry() { speak_to(server_.port()); }
  void stop() override { speak_to(net::parse_host_port(closed_.address()).value().port); }
  std::string known_blob() override { return "app/blobs/" + Digest::of(kContent).str(); }

 private:
  void speak_to(std::uint16_t port) {
    Registry::Options options;
    options.address = {.scheme = "http", .host = "127.0.0.1", .port = port, .target = "/"};
    backend_ = std::make_unique<Registry>(client_, pool_, std::move(options));
  }
};

class OnS3 final : public Service {
 public:
  explicit OnS3(const config::S3Backend& settings = test::s3_settings())
      : backend_(std::make_unique<S3>(client_, pool_, test::s3_options(settings))) {}
  Backend& backend() override { return *backend_; }
  /// The server goes on for other tests: this backend speaks to a port that is taken, and where nobody listens.
  void stop() override {
    config::S3Backend settings = test::s3_settings();
    settings.endpoint = closed_.address();
    backend_ = std::make_unique<S3>(client_, pool_, test::s3_options(settings));
  }

 private:
  const test::ClosedPort closed_;
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  std::unique_ptr<Backend> backend_;
};

class OnGcs final : public Service {
 public:
  Backend& backend() override { return *backend_; }
  /// As of OnS3.
  void stop() override {
    config::GcsBackend settings = test::gcs_settings();
    settings.endpoint = "http://" + closed_.address();
    backend_ = std::make_unique<Gcs>(client_, pool_, test::gcs_options(settings));
  }

 private:
  const test::ClosedPort closed_;
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  std::unique_ptr<Backend> backend_ = std::make_unique<Gcs>(client_, pool_, test::gcs_options());
};

class OnHdfs final : public Service {
 public:
  Backend& backend() override { return *backend_; }
  /// As on S3.
  void stop() override {
    config::HdfsBackend settings = folder_.settings();
    settings.namenodes = {closed_.address()};
    backend_ = std::make_unique<Hdfs>(client_, pool_, Hdfs::options_of(settings).value());
  }

 private:
  const test::ClosedPort closed_;
  test::HdfsFolder folder_;
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  std::unique_ptr<Backend> backend_ =
      std::make_unique<Hdfs>(client_, pool_, Hdfs::options_of(folder_.settings()).value());
};

/// With parts so small that the contract's large blob has several.
class RedisService final : public Service {
 public:
  explicit RedisService(test::RedisServers::Kind kind) : servers_(test::RedisServers::empty(kind)) {}
  Backend& backend() override { return *backend_; }
  void stop() override {
    if (servers_->stop()) return;
    // The backend becomes one for a server that is not there.
    RedisCluster::Options nobody = servers_->options();
    nobody.addresses = {{"127.0.0.1", test::free_port()}};
    nobody.is_cluster = false;
    backend_ = std::make_unique<Redis>(std::move(nobody), kOptions);
  }

 private:
  static constexpr Redis::Options kOptions{.part_bytes = 1 << 20};
  const std::shared_ptr<test::RedisServers> servers_;
  std::unique_ptr<Redis> backend_ = std::make_unique<Redis>(servers_->options(), kOptions);
};

class OnMysql final : public Service {
 public:
  OnMysql() { test::MysqlServer::shared().empty(); }
  Backend& backend() override { return *backend_; }
  /// The server goes on for other tests.
  void stop() override {
    config::MysqlServer nobody = test::MysqlServer::shared().settings();
    nobody.port = net::parse_host_port(closed_.address()).value().port;
    backend_ = std::make_unique<Sql>([nobody] { return open_mysql(nobody, {}); });
  }

 private:
  const test::ClosedPort closed_;
  std::unique_ptr<Sql> backend_ = std::make_unique<Sql>(test::MysqlServer::shared().open());
};

class OnSqlite final : public Service {
 public:
  Backend& backend() override { return *backend_; }
  /// As where the disk of the file is not mounted.
  void stop() override { backend_ = on(folder_.path() / "away" / "tags.db"); }

 private:
  static std::unique_ptr<Sql> on(const std::string& file) {
    return std::make_unique<Sql>([file] { return open_sqlite(file); });
  }
  const kraken::test::TemporaryFolder folder_;
  std::unique_ptr<Sql> backend_ = on(folder_.path() / "tags.db");
};

class ShadowService final : public Service {
 public:
  Backend& backend() override { return backend_; }
  void stop() override { server_.stop(); }

 private:
  Shadow::Side side(const char* root) {
    const HttpService service(client_, net::parse_host_port(server_.address()).value());
    return {std::make_unique<TestFs>(service), Layout(Layout::Names::kDocker, root)};
  }
  test::TestFsServer server_;
  http::Client client_{server_.pool()};
  Shadow backend_{side("active"), side("shadow")};
};

enum class Keeps : std::uint8_t { kAnyKey, kNoColons, kTags, kWhatOthersWrote };

struct Named {
  std::string name;
  std::function<std::unique_ptr<Service>()> make;
  Keeps keeps = Keeps::kAnyKey;
};
using RedisKind = test::RedisServers::Kind;
const Named kServices[] = {
    {"testfs", [] { return std::make_unique<TestFsService>(); }},
    {"s3", [] { return std::make_unique<OnS3>(); }},
    {"s3_strict", [] { return std::make_unique<OnS3>(test::strict_s3_settings()); }},
    {"gcs", [] { return std::make_unique<OnGcs>(); }},
    {"hdfs", [] { return std::make_unique<OnHdfs>(); }, Keeps::kNoColons},
    {"redis", [] { return std::make_unique<RedisService>(RedisKind::kOne); }},
    {"redis_cluster", [] { return std::make_unique<RedisService>(RedisKind::kCluster); }},
    {"mysql", [] { return std::make_unique<OnMysql>(); }, Keeps::kTags},
    {"sqlite", [] { return std::make_unique<OnSqlite>(); }, Keeps::kTags},
    {"shadow", [] { return std::make_unique<ShadowService>(); }},
    {"http", [] { return std::make_unique<OnHttp>(); }, Keeps::kWhatOthersWrote},
    {"registry", [] { return std::make_unique<OnRegistry>(); }, Keeps::kWhatOthersWrote},
};

auto services(const std::set<Keeps>& wanted) {
  std::vector<Named> out;
  std::ranges::copy_if(kServices, std::back_inserter(out),
                       [&](const Named& one) { return wanted.contains(one.keeps); });
  return ::testing::ValuesIn(out);
}

class Contract : public ::testing::TestWithParam<Named> {
 protected:
  ~Contract() override { loops_.stop(); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  Result<> write(const std::string& key, const std::string& content, Digest digest) {
    const std::filesystem::path path = folder_.path() / "file";
    EXPECT_TRUE(file::replace(path, content));
    const auto fd = file::open(path, O_RDONLY).value();
    return run(backend().write(key, {.fd = fd.get(), .bytes = content.size(), .digest = digest}));
  }
  Result<> write(const std::string& key, const std::string& content) {
    return write(key, content, Digest::of(content));
  }
  Result<std::string> read(const std::string& key, std::uint64_t offset = 0) {
    return run(read_from(backend(), key, offset));
  }
  Backend& backend() { return service_->backend(); }

  const kraken::test::TemporaryFolder folder_;
  net::Loops loops_{1};
  const std::unique_ptr<Service> service_ = GetParam().make();

 private:
  static net::Task<std::string> read_from(Backend& backend, std::string key, std::uint64_t offset) {
    KR_CO_TRY(const auto download, co_await backend.open(std::move(key), offset));
    std::string content;
    std::string buffer(1000, '\0');
    for (;;) {
      KR_CO_TRY(const std::size_t got, co_await download->read(buffer));
      if (got == 0) break;
      content += buffer.substr(0, got);
    }
    co_return content;
  }
};

std::string bytes(std::size_t size) {
  std::string made(size, '\0');
  for (std::size_t i = 0; i < size; ++i) made[i] = static_cast<char>(i % 251);
  return made;
}

TEST_P(Contract, WhatIsWrittenIsThere) {
  const std::string content = bytes(3'000'000);
  ASSERT_TRUE(write("a/b", content));
  EXPECT_EQ(run(backend().stat("a/b")).value().bytes, content.size());
  EXPECT_EQ(read("a/b").value(), content);
  EXPECT_EQ(read("a/b", 2'999'000).value(), content.substr(2'999'000));
}

TEST_P(Contract, AnEmptyBlobIsOne) {
  ASSERT_TRUE(write("empty", ""));
  EXPECT_EQ(run(backend().stat("empty")).value().bytes, 0U);
  EXPECT_EQ(read("empty").value(), "");
}

TEST_P(Contract, ALaterWriteReplacesAnEarlierOne) {
  ASSERT_TRUE(write("again", bytes(5000)));
  ASSERT_TRUE(write("again", "short"));
  EXPECT_EQ(read("again").value(), "short");
}

TEST_P(Contract, AWriteIsNotDoneUnlessTheServiceHasTheseBytes) {
  EXPECT_EQ(write("damaged", "damaged on its way", Digest::of("what was meant")).error().code, Code::kDigestMismatch);
}

TEST_P(Contract, WhatIsNotThereIsNotFound) {
  EXPECT_EQ(run(backend().stat("nothing")).error().code, Code::kNotFound);
  EXPECT_EQ(read("nothing").error().code, Code::kNotFound);
  EXPECT_TRUE(run(backend().remove("nothing")));
}

TEST_P(Contract, SmallValuesAreReplacedAndRemoved) {
  ASSERT_TRUE(run(backend().put("tags/v1/link", "one")));
  ASSERT_TRUE(run(backend().put("tags/v1/link", "another")));
  EXPECT_EQ(run(backend().read_small("tags/v1/link", 100)).value(), "another");
  EXPECT_EQ(run(backend().read_small("tags/v1/link", 3)).error().code, Code::kTooLarge);
  ASSERT_TRUE(run(backend().remove("tags/v1/link")));
  EXPECT_EQ(run(backend().stat("tags/v1/link")).error().code, Code::kNotFound);
}

TEST_P(Contract, AListHasWhatIsBelowAndNothingBeside) {
  for (const char* key : {"foo/a", "foo/b/c", "foobar/d"}) ASSERT_TRUE(run(backend().put(key, "x")));
  EXPECT_THAT(run(backend().list("foo/", 10)).value(), UnorderedElementsAre("foo/a", "foo/b/c"));
  EXPECT_THAT(run(backend().list("foo/", 1)).value(), SizeIs(1));
  EXPECT_THAT(run(backend().list("nothing/", 10)).value(), IsEmpty());
  ASSERT_TRUE(run(remove_below(backend(), "foo/")));
  EXPECT_THAT(run(backend().list("foo/", 10)).value(), IsEmpty());
  EXPECT_THAT(run(backend().list("foobar/", 10)).value(), SizeIs(1));
}

/// A slash is greater than a dash and a dot: a service that sorts whole keys has v1-a before v1.
TEST_P(Contract, NamesBelowAFolderComeInTheirOwnOrderPageByPage) {
  const std::vector<std::string> names{"a", "v1", "v1-a", "v1-a.2", "v1.0", "v10", "w"};
  for (const std::string& name : names) ASSERT_TRUE(run(backend().put("tags/" + name + "/current/link", "x")));
  ASSERT_TRUE(run(backend().put("tags/v1/index/link", "x")));
  ASSERT_TRUE(run(backend().put("tagsbeside/b/link", "x")));
  EXPECT_EQ(run(backend().names("tags/", "", 100)).value(), names);
  for (std::size_t limit : {1U, 2U, 3U}) {
    std::vector<std::string> all;
    for (std::vector<std::string> page{""}; !page.empty(); all.insert(all.end(), page.begin(), page.end())) {
      page = run(backend().names("tags/", all.empty() ? "" : all.back(), limit)).value();
      ASSERT_LE(page.size(), limit);
    }
    EXPECT_EQ(all, names) << limit;
  }
  EXPECT_THAT(run(backend().names("nothing/", "", 10)).value(), IsEmpty());
}

TEST_P(Contract, NamesMayBeginWithinAFolder) {
  if (GetParam().keeps == Keeps::kNoColons) {
    EXPECT_EQ(run(backend().put("team/app:v1", "x")).error().code, Code::kUnsupported);
    EXPECT_THAT(run(backend().names("team/app:", "", 10)).value(), IsEmpty());
    return;
  }
  for (const char* key : {"team/app:v1", "team/app:v2", "team/app2:v3", "team/more"})
    ASSERT_TRUE(run(backend().put(key, "x")));
  EXPECT_THAT(run(backend().names("team/app:", "", 10)).value(), ElementsAre("v1", "v2"));
  EXPECT_THAT(run(backend().names("team/app:", "v1", 10)).value(), ElementsAre("v2"));
}

TEST_P(Contract, AServiceThatIsDownIsUnavailableAndNothingIsMissing) {
  service_->stop();
  EXPECT_EQ(run(backend().stat("a")).error().code, Code::kUnavailable);
  EXPECT_EQ(write("a", "x").error().code, Code::kUnavailable);
}

/// Under plain names, "repository:tag". Each test has repositories of its own, since a service may be kept for the
/// next.
class TagsContract : public Contract {
 protected:
  Result<> put(const std::string& key, const std::string& value) { return run(backend().put(key, value)); }
  Result<std::string> value(const std::string& key) { return run(backend().read_small(key, 100)); }
};

TEST_P(TagsContract, ATagHasItsNewestValueUntilItIsRemoved) {
  ASSERT_TRUE(put("newest/app:v1", "sha256:one"));
  ASSERT_TRUE(put("newest/app:v1", "sha256:other"));
  EXPECT_EQ(value("newest/app:v1").value(), "sha256:other");
  EXPECT_EQ(run(backend().stat("newest/app:v1")).value().bytes, 12U);
  ASSERT_TRUE(run(backend().remove("newest/app:v1")));
  EXPECT_EQ(value("newest/app:v1").error().code, Code::kNotFound);
  EXPECT_EQ(run(backend().stat("newest/app:v1")).error().code, Code::kNotFound);
  EXPECT_TRUE(run(backend().remove("newest/app:v1")));
}

TEST_P(TagsContract, TagsThatDifferInCaseAreTwo) {
  ASSERT_TRUE(put("case/app:v1", "small"));
  EXPECT_EQ(value("case/app:V1").error().code, Code::kNotFound);
  ASSERT_TRUE(put("case/app:V1", "large"));
  EXPECT_EQ(value("case/app:v1").value(), "small");
  ASSERT_TRUE(run(backend().remove("case/app:v1")));
  EXPECT_EQ(value("case/app:V1").value(), "large");
  ASSERT_TRUE(run(backend().remove("case/app:V1")));  // somebody's server keeps it until the next run
}

TEST_P(TagsContract, TheTagsOfARepositoryComeInByteOrderPageByPage) {
  const std::vector<std::string> names{"1", "V1", "_x", "a", "v1", "v1-a", "v1.0", "v10"};
  for (const std::string& name : names) ASSERT_TRUE(put("order/app:" + name, "x"));
  for (const char* beside : {"order/app2:b", "order:b", "app:b"}) ASSERT_TRUE(put(beside, "x"));
  EXPECT_EQ(run(backend().names("order/app:", "", 100)).value(), names);
  EXPECT_THAT(run(backend().names("order/app:", "_x", 2)).value(), ElementsAre("a", "v1"));
  EXPECT_THAT(run(backend().names("order/app:", "v10", 2)).value(), IsEmpty());
  EXPECT_THAT(run(backend().names("nothing:", "", 2)).value(), IsEmpty());
}

/// With their tags or without.
TEST_P(TagsContract, AFolderHasItsRepositories) {
  for (const char* key : {"folder/app:v1", "folder/app:v2", "folder/deep/er:v1", "folder2/x:v1"})
    ASSERT_TRUE(put(key, "x"));
  std::set<std::string> repositories;
  for (const std::string& name : run(backend().names("folder/", "", 100)).value())
    repositories.insert(name.substr(0, name.find(':')));
  EXPECT_THAT(repositories, ElementsAre("app", "deep"));
}

TEST_P(TagsContract, WhereNobodyAnswersNoTagIsMissing) {
  service_->stop();
  EXPECT_EQ(value("app:v1").error().code, Code::kUnavailable);
  EXPECT_EQ(put("app:v1", "x").error().code, Code::kUnavailable);
}

class BlobsContract : public Contract {
 protected:
  void SetUp() override {
    if (!key_.empty()) return;
    key_ = "blobs/" + Digest::of(bytes(5000)).hex();
    ASSERT_TRUE(write(key_, bytes(5000)));
  }
  std::string key_ = service_->known_blob();
};

TEST_P(BlobsContract, ABlobIsReadFromAnyOffset) {
  const std::string content = read(key_).value();
  EXPECT_TRUE(key_.ends_with(Digest::of(content).hex()));
  EXPECT_EQ(run(backend().stat(key_)).value().bytes, content.size());
  EXPECT_EQ(read(key_, content.size() / 2).value(), content.substr(content.size() / 2));
}

TEST_P(BlobsContract, ABlobIsMissingOnlyWhereTheServiceSaysSo) {
  key_.back() = key_.back() == '0' ? '1' : '0';
  EXPECT_EQ(run(backend().stat(key_)).error().code, Code::kNotFound);
  EXPECT_EQ(read(key_).error().code, Code::kNotFound);
  service_->stop();
  EXPECT_EQ(run(backend().stat(key_)).error().code, Code::kUnavailable);
  EXPECT_EQ(read(key_).error().code, Code::kUnavailable);
}

class OnlyReadContract : public BlobsContract {};

TEST_P(OnlyReadContract, EveryChangeIsRefused) {
  EXPECT_EQ(write(key_, "x").error().code, Code::kUnsupported);
  EXPECT_EQ(run(backend().put(key_, "x")).error().code, Code::kUnsupported);
  EXPECT_EQ(run(backend().remove(key_)).error().code, Code::kUnsupported);
  EXPECT_TRUE(read(key_));
}

using enum Keeps;
const auto kNameOf = [](const auto& info) { return info.param.name; };
INSTANTIATE_TEST_SUITE_P(Backend, Contract, services({kAnyKey, kNoColons}), kNameOf);
INSTANTIATE_TEST_SUITE_P(Backend, BlobsContract, services({kAnyKey, kNoColons, kWhatOthersWrote}), kNameOf);
INSTANTIATE_TEST_SUITE_P(Backend, TagsContract, services({kAnyKey, kTags}), kNameOf);
INSTANTIATE_TEST_SUITE_P(Backend, OnlyReadContract, services({kWhatOthersWrote}), kNameOf);

}  // namespace
}  // namespace kraken::backend
