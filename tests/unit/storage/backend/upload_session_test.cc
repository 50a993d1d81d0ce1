#include "storage/backend/registry/upload_session.h"

#include <gtest/gtest.h>

#include "http/server.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"

namespace kraken::backend {
namespace {

/// A registry that records each request, and responds as the test has prepared.
class UploadSessionTest : public ::testing::Test {
 protected:
  UploadSessionTest() {
    http::Router router;
    using enum http::Method;
    for (const http::Method method : {kPost, kGet, kPatch, kPut}) {
      router.add(method, "/up/here", [this](http::Exchange& exchange) {
        const std::scoped_lock lock(mutex_);
        return exchange.reply(status_, headers_, std::string());
      });
    }
    server_.emplace(loops_, pool_, std::move(router), http::Limits{}, nullptr, "upload_session");
    EXPECT_TRUE(server_->listen("127.0.0.1", 0));
  }
  ~UploadSessionTest() override {
    server_->stop(std::chrono::milliseconds(10));
    loops_.stop();
  }

  UploadSession new_session() {
    return {std::bind_front(&UploadSessionTest::send, this), {"https", "registry.example", 443, "/"}, "/up/here"};
  }

  template <class T>
  Result<T> run(net::Task<T> task, int status, http::Headers headers = {}) {
    {
      const std::scoped_lock lock(mutex_);
      status_ = status;
      headers_ = std::move(headers);
    }
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }

  const Digest digest_ = Digest::of("0123456789");
  std::string last_request_;  // method, target and Content-Range

 private:
  net::Task<http::ClientResponse> send(http::ClientRequest request) {
    last_request_ =
        fmt::format("{} {} {}", http::name_of(request.method), request.target, request.headers.first("Content-Range"));
    request.host = "127.0.0.1";
    request.port = server_->port();
    request.target = "/up/here";
    request.body = std::string();
    return client_.send(std::move(request));
  }

  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  std::mutex mutex_;
  int status_ = 0;
  http::Headers headers_;
  std::optional<http::Server> server_;
};

TEST_F(UploadSessionTest, FollowsTheLocationAndResumesWhereTheRegistrySays) {
  UploadSession session = new_session();
  ASSERT_TRUE(run(session.start(digest_), 202, {{"Location", "one?state=a"}}));
  EXPECT_EQ(last_request_, "POST /up/here ");

  ASSERT_TRUE(run(session.append(http::BodySource{nullptr, 4}), 202, {{"Location", "/up/two?state=b"}}));
  EXPECT_EQ(last_request_, "PATCH https://registry.example:443/up/one?state=a 0-3");
  EXPECT_EQ(session.offset(), 4U);

  ASSERT_TRUE(run(session.refresh(), 204, {{"Range", "0-6"}}));
  ASSERT_TRUE(run(session.finish(digest_, std::string("789")), 201));
  EXPECT_EQ(last_request_, "PUT https://registry.example:443/up/two?state=b&digest=sha256%3A" + digest_.hex() + " 7-9");
}

TEST_F(UploadSessionTest, ARangeThatSaysNothingMeansNoBytes) {
  for (const char* range : {"0-0", "", "0-", "0-x"}) {
    UploadSession session = new_session();
    ASSERT_TRUE(run(session.refresh(), 204, {{"Range", range}}));
    EXPECT_EQ(session.offset(), 0U) << range;
  }
}

TEST_F(UploadSessionTest, OnlyAMountCanEndWithoutASession) {
  UploadSession session = new_session();
  EXPECT_TRUE(run(session.mount(digest_, "team/app"), 201).value());
  EXPECT_EQ(last_request_, "POST /up/here?mount=" + digest_.str() + "&from=team%2Fapp ");
  EXPECT_EQ(run(session.start(digest_), 201).error().code, Code::kProtocol);
  EXPECT_FALSE(run(session.mount(digest_, "team/app"), 202, {{"Location", "/up/one"}}).value());
  EXPECT_EQ(session.location(), "https://registry.example:443/up/one");
}

TEST_F(UploadSessionTest, AWholeBlobThatTheRegistryIgnoresLeavesAnEmptySession) {
  UploadSession session = new_session();
  EXPECT_TRUE(run(session.start_with(digest_, {nullptr, 10}), 201).value());
  EXPECT_EQ(last_request_, "POST /up/here?digest=sha256%3A" + digest_.hex() + " ");
  EXPECT_FALSE(run(session.start_with(digest_, {nullptr, 10}), 202, {{"Location", "/up/one"}}).value());
  EXPECT_EQ(session.location(), "https://registry.example:443/up/one");
  EXPECT_EQ(session.offset(), 0U);
}

}  // namespace
}  // namespace kraken::backend
