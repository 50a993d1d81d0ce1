// Blobs on a web server, played by one in this process.

#include "storage/backend/http_files/http_files.h"

#include <gmock/gmock.h>

#include "config/backends.h"
#include "config/tree.h"
#include "http/server.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/factory.h"
#include "tests/unit/storage/backend/entries.h"

namespace kraken::backend {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

const std::string kFileContent = "the blob's bytes";

class HttpFilesTest : public ::testing::Test {
 protected:
  ~HttpFilesTest() override {
    if (server_) server_->stop(std::chrono::milliseconds(10));
    loops_.stop();
  }

  /// `head`: what a HEAD is answered with.
  void serve(int head, bool has_ranges) {
    http::Router router;
    router.add(http::Method::kHead, "/files/<name>",
               [head](http::Exchange& exchange) { return exchange.reply(head, {}, head == 200 ? kFileContent : ""); });
    router.add(http::Method::kGet, "/files/<name>", [has_ranges](http::Exchange& exchange) {
      const std::string& name = exchange.param(0);
      if (name != "a b" && name != "empty") return exchange.reply(404, {}, "no such file");
      const std::string content = name == "empty" ? "" : kFileContent;
      const std::string_view range = exchange.request().headers.first("Range");
      if (range.empty() || !has_ranges) return exchange.reply(200, {}, content);
      if (content.empty()) return exchange.reply(416, {{"Content-Range", "bytes */0"}}, "");
      const std::string part = range == "bytes=0-0" ? content.substr(0, 1) : content.substr(4);
      return exchange.reply(206, {{"Content-Range", fmt::format("bytes 0-0/{}", content.size())}}, part);
    });
    server_ = std::make_unique<http::Server>(loops_, pool_, std::move(router), http::Limits{}, nullptr, "files");
    ASSERT_TRUE(server_->listen("127.0.0.1", 0));
    backend_ = made(fmt::format("http://127.0.0.1:{}/files/%s?key=hidden", server_->port())).value();
  }
  static std::string yaml_of(const std::string& url) {
    return fmt::format(
        "[{{namespace: .*, backend: {{http: {{download_url: '{}', download_backoff: {{enabled: true}}}}}}}}]", url);
  }
  static config::Backend entry(const std::string& url) { return test::parse_entries(yaml_of(url)).value().at(0); }
  Result<std::unique_ptr<Backend>> made(const std::string& url) { return make_backend(entry(url), {client_, pool_}); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  Result<std::string> read(const std::string& key, std::uint64_t offset) {
    const auto all = [](Backend& backend, std::string name, std::uint64_t from) -> net::Task<std::string> {
      KR_CO_TRY(const auto download, co_await backend.open(std::move(name), from));
      std::string buffer(100, '\0');
      KR_CO_TRY(const std::size_t got, co_await download->read(buffer));
      co_return buffer.substr(0, got);
    };
    return run(all(*backend_, key, offset));
  }

  net::Loops loops_{1};
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  std::unique_ptr<http::Server> server_;
  std::unique_ptr<Backend> backend_;
};

TEST_F(HttpFilesTest, AFileIsReadFromAnyOffsetWhetherOrNotTheServerHasRanges) {
  for (const bool has_ranges : {true, false}) {
    serve(200, has_ranges);
    EXPECT_EQ(read("a b", 0).value(), kFileContent);
    EXPECT_EQ(read("a b", 4).value(), kFileContent.substr(4));
    EXPECT_EQ(read("other", 0).error().code, Code::kNotFound);
  }
}

TEST_F(HttpFilesTest, AGetDecidesWhereHeadSaysNothing) {
  for (const int head : {200, 404, 405, 501}) {
    for (const bool has_ranges : {true, false}) {
      serve(head, has_ranges);
      EXPECT_EQ(run(backend_->stat("a b")).value().bytes, kFileContent.size()) << head;
      if (head == 200) continue;
      EXPECT_EQ(run(backend_->stat("empty")).value().bytes, 0U) << head;
      const auto missing = run(backend_->stat("other"));
      EXPECT_EQ(missing.error().code, Code::kNotFound) << head;
      EXPECT_THAT(missing.error().detail, Not(HasSubstr("hidden")));
    }
  }
}

TEST_F(HttpFilesTest, ARedirectIsFollowed) {
  serve(200, true);
  const std::uint16_t files = server_->port();
  http::Router router;
  for (const http::Method method : {http::Method::kHead, http::Method::kGet}) {
    router.add(method, "/old/<name>", [files](http::Exchange& exchange) {
      const std::string location = fmt::format("http://127.0.0.1:{}/files/a%20b", files);
      return exchange.reply(302, {{"Location", location}}, "");
    });
  }
  http::Server moved(loops_, pool_, std::move(router), http::Limits{}, nullptr, "moved");
  ASSERT_TRUE(moved.listen("127.0.0.1", 0));
  backend_ = made(fmt::format("http://127.0.0.1:{}/old/%s", moved.port())).value();
  EXPECT_EQ(run(backend_->stat("a b")).value().bytes, kFileContent.size());
  EXPECT_EQ(read("a b", 4).value(), kFileContent.substr(4));
  moved.stop(std::chrono::milliseconds(10));
}

TEST_F(HttpFilesTest, ItIsOnlyReadAndKeepsBlobsAlone) {
  const config::Backend read = entry("https://files.example/%s?key=hidden");
  EXPECT_EQ(read.name, "http:files.example/%s");
  EXPECT_TRUE(read.keeps_blobs());
  EXPECT_FALSE(read.keeps_tags());
  const auto http = made("https://files.example/%s").value();
  const Traits traits = traits_of(entry("https://files.example/%s"));
  EXPECT_FALSE(traits.is_written);
  EXPECT_EQ(traits.layout.blob("x", Digest::of("")), Digest::of("").hex());
  EXPECT_EQ(run(http->put("a", "x")).error().code, Code::kUnsupported);
}

TEST_F(HttpFilesTest, AnAddressNeedsOnePlaceForTheDigest) {
  for (const char* url : {"", "http://h/", "http://h/%s/%s", "http://h/%20/%s", "http://h/%d", "h/%s", "ftp://h/%s",
                          "http://u:hidden@h/%s"}) {
    const std::string errors = test::errors_in_entries(yaml_of(url));
    EXPECT_NE(errors, "") << url;
    EXPECT_THAT(errors, Not(HasSubstr("hidden")));
  }
  for (const char* url : {"http://%s/x", "https://h:port/%s?key=hidden"}) {
    const auto refused = made(url);
    ASSERT_FALSE(refused) << url;
    EXPECT_THAT(refused.error().detail, Not(HasSubstr("hidden")));
  }
}

}  // namespace
}  // namespace kraken::backend
