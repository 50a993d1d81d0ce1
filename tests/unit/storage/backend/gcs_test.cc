// What Google Cloud Storage does beyond the contract of all backends (gcs_server.h).

#include "storage/backend/gcs/gcs.h"

#include <fcntl.h>
#include <gmock/gmock.h>

#include "src/base/file.h"
#include "src/base/hex.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/gcs/gcs_upload.h"
#include "tests/unit/storage/backend/gcs_server.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

constexpr std::uint64_t kUnit = 256 << 10;

class GcsTest : public ::testing::Test {
 protected:
  ~GcsTest() override { loops_.stop(); }

  static Gcs::Options in_chunks() {
    Gcs::Options options = test::gcs_options();
    options.single_bytes_max = kUnit;
    options.chunk_bytes = 2 * kUnit;
    return options;
  }
  /// Of a bucket in which nothing but the test's own objects counts.
  Gcs below(const std::string& root, const std::string& key_style = "") {
    config::GcsBackend settings = test::gcs_settings();
    settings.root_directory = root;
    settings.key_style = key_style;
    return {client_, pool_, test::gcs_options(settings)};
  }
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  /// "" where it is done.
  std::string failure(net::Task<void> task) {
    const auto done = run(std::move(task));
    return done ? "" : done.error().to_string();
  }
  File file_of(const std::string& content) {
    EXPECT_TRUE(file::replace(folder_.path() / "file", content));
    fd_ = file::open(folder_.path() / "file", O_RDWR).value();
    return {.fd = fd_.get(), .bytes = content.size(), .digest = Digest::of(content)};
  }
  /// Three chunks and a smaller one.
  File large_file() {
    std::string content(7 * kUnit - 1000, '\0');
    for (std::size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>(i % 251);
    return file_of(content);
  }
  /// As stock Kraken and others write it: with nothing beside the content.
  std::string put_bare(const std::string& name, const std::string& content, const std::string& encoding = "") {
    GcsRequest request{.method = http::Method::kPost, .name = name};
    GcsService::Query query{{"uploadType", "media"}, {"name", name}};
    if (!encoding.empty()) query.emplace_back("contentEncoding", encoding);
    request.target = service_.uploads(query);
    request.body = content;
    const auto done = run(service_.change(std::move(request)));
    return done ? "" : done.error().to_string();
  }
  bool has(const std::string& name) {
    return run(service_.ask({.target = service_.object(name, {}), .name = name})).has_value();
  }

  const kraken::test::TemporaryFolder folder_;
  UniqueFd fd_;
  net::Loops loops_{1};
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  Gcs gcs_{client_, pool_, in_chunks()};
  GcsService service_{client_, pool_, test::gcs_options().access, system_clock()};
};

TEST_F(GcsTest, ALargeFileGoesInChunksAndHasItsDigestBesideIt) {
  const File file = large_file();
  ASSERT_EQ(failure(gcs_.write("chunks/blob", file)), "");
  EXPECT_EQ(run(gcs_.stat("chunks/blob")).value().digest, file.digest);
  EXPECT_EQ(failure(check_stored(gcs_, "chunks/blob", file.bytes, file.digest)), "");
}

// The names of the folders tell the server what is to happen, once to each object.
TEST_F(GcsTest, AWriteGetsOverWhatHappensNowAndThen) {
  if (!test::gcs_fails_when_told()) GTEST_SKIP() << "only the tests' own server can be told to fail";
  const File file = large_file();
  for (const std::string fault : {"partial", "unkept", "busy", "broken", "gone", "lost"}) {
    const std::string key = fault + "/blob";
    EXPECT_EQ(failure(gcs_.write(key, file)), "") << key;
    EXPECT_EQ(failure(check_stored(gcs_, key, file.bytes, file.digest)), "") << key;
  }
  EXPECT_EQ(failure(gcs_.put("lost/value", "value")), "");
  EXPECT_EQ(run(gcs_.read_small("lost/value", 10)).value(), "value");
}

TEST_F(GcsTest, ATokenThatEndedIsReplaced) {
  if (!test::gcs_fails_when_told()) GTEST_SKIP() << "only the tests' own server can end a token";
  ASSERT_EQ(failure(gcs_.put("ended/value", "value")), "");
  EXPECT_EQ(run(gcs_.read_small("ended/value", 10)).value(), "value");
}

TEST_F(GcsTest, AFileThatIsNotItsDigestsIsNotUploaded) {
  File file = large_file();
  file.digest = Digest::of("another");
  EXPECT_EQ(run(gcs_.write("damaged/blob", file)).error().code, Code::kDigestMismatch);
  EXPECT_EQ(run(gcs_.stat("damaged/blob")).error().code, Code::kNotFound);
}

TEST_F(GcsTest, TheServiceRefusesWhatChangedOnItsWay) {
  const File file = large_file();
  const gcs_json::Intended object{.name = "changed", .md5 = run(md5_of(pool_, file)).value(), .digest = file.digest};
  ASSERT_TRUE(file::write_at(file.fd, "changed", kUnit));
  EXPECT_EQ(run(upload(service_, object, file, kUnit, 0)).error().code, Code::kDigestMismatch);
  EXPECT_EQ(run(insert(service_, object, "changed", 0)).error().code, Code::kDigestMismatch);
  const auto there = run(gcs_.stat("changed"));
  EXPECT_FALSE(there && there->digest);
}

TEST_F(GcsTest, ARequestThatComesLateUndoesNothing) {
  ASSERT_EQ(failure(gcs_.put("late", "newer")), "");
  const auto hash = md5("older");
  const gcs_json::Intended older{.name = "late", .md5 = {hash.begin(), hash.end()}, .digest = Digest::of("older")};
  EXPECT_EQ(run(insert(service_, older, "older", 0)).error().code, Code::kConflict);
  EXPECT_EQ(run(gcs_.read_small("late", 10)).value(), "newer");
}

TEST_F(GcsTest, WhatStockCutShortIsNoProofAndIsWrittenAgain) {
  const std::string content = "all of the blob";
  ASSERT_EQ(put_bare("cut/blob", content.substr(0, 5)), "");
  const Object cut = run(gcs_.stat("cut/blob")).value();
  EXPECT_EQ(cut.bytes, 5U);
  EXPECT_EQ(cut.digest, std::nullopt);
  const File file = file_of(content);
  ASSERT_EQ(failure(gcs_.write("cut/blob", file)), "");
  EXPECT_EQ(run(gcs_.stat("cut/blob")).value().digest, file.digest);
  EXPECT_EQ(run(gcs_.read_small("cut/blob", 100)).value(), content);
}

TEST_F(GcsTest, WhatIsStoredAsGzipComesAsItIs) {
  const std::string packed = from_hex("1f8b0800000000000203cb49ac4c2d02001a21dbe405000000").value();  // "layer"
  ASSERT_EQ(put_bare("packed", packed, "gzip"), "");
  EXPECT_EQ(run(gcs_.read_small("packed", 100)).value(), packed);
}

TEST_F(GcsTest, ABucketOfStocksKeepsItsFormOfNames) {
  ASSERT_EQ(put_bare("/stock/a", "by stock"), "");
  ASSERT_EQ(put_bare("stock/b", "by a docker registry"), "");
  Gcs gcs = below("/stock");
  EXPECT_EQ(run(gcs.read_small("stock/a", 100)).value(), "by stock");
  EXPECT_EQ(run(gcs.read_small("stock/b", 100)).value(), "by a docker registry");
  ASSERT_EQ(failure(gcs.put("stock/c", "ours")), "");
  EXPECT_TRUE(has("/stock/c"));
  EXPECT_FALSE(has("stock/c"));
  EXPECT_THAT(run(gcs.list("stock/", 10)).value(), UnorderedElementsAre("stock/a", "stock/b", "stock/c"));
  EXPECT_THAT(run(gcs.list("stock/", 2)).value(), SizeIs(2));
  EXPECT_THAT(run(gcs.names("stock/", "", 10)).value(), ElementsAre("a", "b", "c"));
  EXPECT_THAT(run(gcs.names("stock/", "a", 1)).value(), ElementsAre("b"));
  ASSERT_EQ(failure(remove_below(gcs, "stock/")), "");
  EXPECT_FALSE(has("/stock/a"));
  EXPECT_FALSE(has("stock/b"));
}

TEST_F(GcsTest, AnEmptyBucketGetsTheFormOfADockerRegistryUnlessToldOtherwise) {
  Gcs docker = below("/new");
  ASSERT_EQ(failure(docker.put("new/a", "x")), "");
  EXPECT_TRUE(has("new/a"));
  Gcs kraken = below("/new", "kraken");
  ASSERT_EQ(failure(kraken.put("new/b", "x")), "");
  EXPECT_TRUE(has("/new/b"));
  ASSERT_EQ(failure(remove_below(kraken, "new/")), "");
}

TEST_F(GcsTest, AListGoesOverPages) {
  for (int i = 0; i < 1001; ++i) ASSERT_EQ(put_bare(fmt::format("pages/{}", i), "x"), "");
  EXPECT_THAT(run(gcs_.list("pages/", 2000)).value(), SizeIs(1001));
  ASSERT_EQ(failure(remove_below(gcs_, "pages/")), "");
  EXPECT_THAT(run(gcs_.list("pages/", 2000)).value(), IsEmpty());
}

TEST_F(GcsTest, AKeyMayHaveAnyCharacter) {
  const std::string key = "odd/library/app:v1 +%41&=~?#ü";
  ASSERT_EQ(failure(gcs_.put(key, "value")), "");
  EXPECT_EQ(run(gcs_.read_small(key, 10)).value(), "value");
  EXPECT_THAT(run(gcs_.list("odd/", 10)).value(), ElementsAre(key));
}

TEST_F(GcsTest, AMissingBucketIsNoMissingObject) {
  config::GcsBackend settings = test::gcs_settings();
  settings.bucket = "kraken-has-no-such-bucket";
  Gcs nowhere(client_, pool_, test::gcs_options(settings));
  const Error error = run(nowhere.stat("a")).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, HasSubstr("create the bucket"));
}

TEST_F(GcsTest, WhereALoginIsMissingTheErrorSaysSo) {
  if (!test::gcs_fails_when_told()) GTEST_SKIP() << "the service may ask for no login";
  config::GcsBackend settings = test::gcs_settings();
  settings.access_file.clear();
  Gcs nobody(client_, pool_, test::gcs_options(settings));
  const Error error = run(nobody.stat("a")).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, HasSubstr("`access_file`"));
}

TEST_F(GcsTest, TheMd5IsTheOneOfTheCatalogues) {
  const std::string hash = run(md5_of(pool_, file_of("abc"))).value();
  EXPECT_EQ(to_hex(hash), "900150983cd24fb0d6963f7d28e17f72");
}

TEST(GcsChunks, AreWholeUnits) {
  EXPECT_EQ(chunk_bytes_for(1), kUnit);
  EXPECT_EQ(chunk_bytes_for(3 * kUnit - 1), 2 * kUnit);
  EXPECT_EQ(chunk_bytes_for(64 << 20), 64U << 20);
}

}  // namespace
}  // namespace kraken::backend
