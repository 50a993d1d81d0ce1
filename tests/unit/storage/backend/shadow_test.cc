// Two backends as one: who is written, who is read, and what is said where they differ.

#include "storage/backend/shadow/shadow.h"

#include <fcntl.h>
#include <gmock/gmock.h>

#include <map>

#include "config/backends.h"
#include "config/tree.h"
#include "src/base/file.h"
#include "src/net/loop.h"
#include "storage/backend/text_download.h"
#include "tests/unit/storage/backend/entries.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;

/// A service whose content a test sees, and that proves what it has.
struct Content {
  std::map<std::string, std::string> objects;
  int writes = 0;
  bool is_away = false;
  bool is_slow = false;
  bool deletes = true;
};

class Memory final : public Backend {
 public:
  explicit Memory(Content& content) : content_(content) {}

  net::Task<Object> stat(std::string key) override {
    KR_CO_TRY(const std::string value, co_await find(std::move(key)));
    co_return Object{.bytes = value.size(), .digest = Digest::of(value)};
  }
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override {
    KR_CO_TRY(const std::string value, co_await find(std::move(key)));
    co_return std::make_unique<TextDownload>(value.substr(offset));
  }
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t) override {
    std::vector<std::string> keys;
    for (const auto& [key, value] : content_.objects)
      if (key.starts_with(prefix)) keys.push_back(key);
    co_return keys;
  }
  net::Task<void> write(std::string key, File file) override {
    ++content_.writes;
    std::string value(file.bytes, '\0');
    if (::pread(file.fd, value.data(), value.size(), 0) < 0) co_return fail_errno(errno, key);
    co_return co_await put(std::move(key), std::move(value));
  }
  net::Task<void> put(std::string key, std::string value) override {
    if (content_.is_away) co_return fail(Code::kUnavailable, "nobody answers");
    content_.objects[key] = std::move(value);
    co_return Result<>();
  }
  net::Task<void> remove(std::string key) override {
    if (!content_.deletes) co_return fail(Code::kUnsupported, "nothing is deleted");
    content_.objects.erase(key);
    co_return Result<>();
  }

 private:
  net::Task<std::string> find(std::string key) {
    if (content_.is_slow) KR_CO_CHECK(co_await net::sleep_for(std::chrono::minutes(1)));
    if (content_.is_away) co_return fail(Code::kUnavailable, "nobody answers");
    const auto found = content_.objects.find(key);
    if (found == content_.objects.end()) co_return fail(Code::kNotFound, "no {}", key);
    co_return found->second;
  }
  Content& content_;
};

class ShadowTest : public ::testing::Test {
 protected:
  ~ShadowTest() override { loops_.stop(); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  Result<std::string> value(const std::string& key) { return run(both_.read_small(key, 1000)); }
  double differences() const { return differences_.value() - before_; }
  Result<> write(const std::string& key, const std::string& content) {
    const std::filesystem::path path = folder_.path() / "file";
    EXPECT_TRUE(file::replace(path, content));
    const auto fd = file::open(path, O_RDONLY).value();
    return run(both_.write(key, {.fd = fd.get(), .bytes = content.size(), .digest = Digest::of(content)}));
  }

  const kraken::test::TemporaryFolder folder_;
  net::Loops loops_{1};
  Content active_;
  Content shadow_;
  // From a bucket with docker's names to plain ones.
  Shadow both_{{std::make_unique<Memory>(active_), Layout(Layout::Names::kDocker, "/root")},
               {std::make_unique<Memory>(shadow_), Layout(Layout::Names::kPlain, "plain")}};
  const Layout layout_{Layout::Names::kDocker, ""};
  const Repository app_ = Repository::parse("team/app").value();
  const std::string v1_ = layout_.tag(app_, TagName::parse("v1").value());
  metrics::Counter& differences_ = metrics::counter("kraken_backend_shadow_differences_total", "");
  const double before_ = differences_.value();
};

TEST_F(ShadowTest, BothAreWrittenEachUnderItsOwnNames) {
  const Digest digest = Digest::of("blob");
  ASSERT_TRUE(run(both_.put(v1_, digest.str())));
  ASSERT_TRUE(run(both_.put(layout_.manifest_link(app_, digest), digest.str())));
  ASSERT_TRUE(write(layout_.blob("", digest), "blob"));
  EXPECT_THAT(shadow_.objects,
              ElementsAre(Pair("plain/" + digest.hex(), "blob"), Pair("plain/team/app:v1", digest.str())));
  EXPECT_THAT(active_.objects, ::testing::SizeIs(3));
  EXPECT_EQ(active_.objects.at("root/" + v1_), digest.str());
  EXPECT_EQ(value(v1_).value(), digest.str());
  EXPECT_THAT(run(both_.list(layout_.manifest_links(app_), 9)).value(),
              ElementsAre(layout_.manifest_link(app_, digest)));
  ASSERT_TRUE(run(both_.remove(v1_)));
  EXPECT_THAT(shadow_.objects, ::testing::SizeIs(1));
  EXPECT_EQ(differences(), 0);
}

TEST_F(ShadowTest, ABlobIsBackedOnceBothHaveItAndWrittenOnlyWhereItIsMissing) {
  const std::string key = layout_.blob("", Digest::of("blob"));
  active_.objects["root/" + key] = "blob";
  EXPECT_EQ(run(both_.stat(key)).value().digest, std::nullopt);
  ASSERT_TRUE(write(key, "blob"));
  EXPECT_EQ(active_.writes, 0);
  EXPECT_EQ(shadow_.writes, 1);
  EXPECT_EQ(run(both_.stat(key)).value().digest, Digest::of("blob"));
  shadow_.is_away = true;
  EXPECT_FALSE(write(layout_.blob("", Digest::of("other")), "other"));
}

TEST_F(ShadowTest, WhatDiffersIsCountedAndTheActiveOneServed) {
  active_.objects["root/" + v1_] = "here";
  EXPECT_EQ(value(v1_).value(), "here");
  EXPECT_EQ(differences(), 1);
  shadow_.objects["plain/team/app:v1"] = "ther";
  EXPECT_EQ(value(v1_).value(), "here");
  EXPECT_EQ(differences(), 2);
  shadow_.objects["plain/team/app:v1"] = "here";
  EXPECT_EQ(value(v1_).value(), "here");
  EXPECT_EQ(differences(), 2);
  active_.objects.clear();
  EXPECT_EQ(value(v1_).error().code, Code::kNotFound);
  EXPECT_EQ(run(both_.stat(v1_)).error().code, Code::kNotFound);
  EXPECT_EQ(differences(), 4);
}

TEST_F(ShadowTest, AShadowThatIsAwayOrSlowFailsNoRead) {
  active_.objects["root/" + v1_] = "here";
  for (bool Content::* trouble : {&Content::is_away, &Content::is_slow}) {
    shadow_ = Content();
    shadow_.*trouble = true;
    const auto began = std::chrono::steady_clock::now();
    EXPECT_EQ(value(v1_).value(), "here");
    EXPECT_EQ(run(both_.stat(v1_)).value().bytes, 4U);
    EXPECT_LT(std::chrono::steady_clock::now() - began, std::chrono::seconds(10));
  }
  EXPECT_EQ(differences(), 0);
  active_.is_away = true;
  EXPECT_EQ(value(v1_).error().code, Code::kUnavailable);
}

TEST_F(ShadowTest, ADeletedTagGoesFromWhoeverDeletes) {
  ASSERT_TRUE(run(both_.put(v1_, "x")));
  active_.deletes = false;
  EXPECT_EQ(run(both_.remove(v1_)).error().code, Code::kUnsupported);
  EXPECT_THAT(shadow_.objects, IsEmpty());
}

Result<std::vector<config::Backend>> entries(const std::string& shadow) {
  const std::string yaml = fmt::format("[{{namespace: .*, backend: {{shadow: {}}}}}]", shadow);
  return test::parse_entries(yaml);
}

TEST(ShadowSettings, NestAndPrintAsTheyWereWritten) {
  const auto read = entries(
                        "{active_backend: {testfs: {addr: 'a:1', root: r}, name_path: docker_tag}, "
                        "shadow_backend: {sql: {dialect: sqlite3, connection_string: /x.db}}}")
                        .value();
  EXPECT_EQ(read[0].name, "shadow:testfs:a:1/r+sql:sqlite3//x.db");
  EXPECT_TRUE(read[0].keeps_tags());
  EXPECT_FALSE(read[0].keeps_blobs());
  config::Tree printed;
  printed.at_path("backends") = test::print_entries(read);
  EXPECT_THAT(config::to_yaml(printed), HasSubstr("docker_tag"));
  const auto again = config::parse_tree(config::to_yaml(printed), "printed", {}).value();
  auto same = test::read_entries(*again.find("backends")).value();
  config::Backend& sql = std::get<config::ShadowBackend>(same[0].settings).sides[1];
  EXPECT_EQ(std::get<config::SqlBackend>(sql.settings).connection_string.text, "***");
  sql = std::get<config::ShadowBackend>(read[0].settings).sides[1];
  EXPECT_TRUE(same == read) << config::to_yaml(printed);
}

TEST(ShadowSettings, NeedTwoBackendsThatKeepTheSame) {
  for (const char* wrong :
       {"{}", "{active_backend: {testfs: {addr: 'a:1'}}}",
        "{active_backend: {testfs: {}}, shadow_backend: {testfs: {addr: 'b:1'}}}",
        "{active_backend: {testfs: {addr: 'a:1'}}, shadow_backend: {azure: {bucket: b}}}",
        "{active_backend: {testfs: {addr: 'a:1'}}, shadow_backend: x}",
        "{active_backend: {http: {download_url: 'http://h/%s'}}, shadow_backend: {sql: {dialect: sqlite3, "
        "connection_string: x}}}"})
    EXPECT_FALSE(entries(wrong)) << wrong;
}

}  // namespace
}  // namespace kraken::backend
