// A whole agent whose download limit makes each piece take twelve seconds, on the manual clock.

#include <gmock/gmock.h>

#include "src/net/manual_clock.h"
#include "tests/unit/src/agent/fake_cluster.h"

namespace kraken::agent::testing {
namespace {

class SlowPieces : public ::testing::Test {
 protected:
  static constexpr std::size_t kPieceBytes = 12 << 20;

  struct Received {
    std::string body;
    std::vector<std::size_t> sizes;  // of the body, after each read
    Duration longest_pause{};        // before the headers or a read
  };

  static config::AgentConfig limited() {
    config::AgentConfig config;
    config.scheduler.conn.bandwidth.enable = true;
    config.scheduler.conn.bandwidth.torrent_ingress_bits_per_sec = 8'000'000;
    return config;
  }

  Result<Received> pull(const std::string& blob, std::size_t offset) {
    http::ClientRequest request;
    request.host = "127.0.0.1";
    request.port = agent_.agent->ports().registry;
    request.target = "/v2/r/x/blobs/" + cluster_.put(blob).str();
    if (offset > 0) request.headers.add("Range", fmt::format("bytes={}-", offset));
    return clock_.run(agent_.loops.at(0).executor(), receive(std::move(request)));
  }

  net::Task<Received> receive(http::ClientRequest request) {
    const Duration began = clock_.elapsed();
    KR_CO_TRY(auto response, co_await agent_.client.send(std::move(request)));
    Duration last_read = clock_.elapsed();
    Received received;
    received.longest_pause = last_read - began;
    std::vector<char> buffer(1 << 20);
    for (;;) {
      KR_CO_TRY(const std::size_t count, co_await response.read(buffer));
      if (count == 0) co_return received;
      received.sizes.push_back(received.body.append(buffer.data(), count).size());
      received.longest_pause = std::max(received.longest_pause, clock_.elapsed() - last_read);
      last_read = clock_.elapsed();
    }
  }

  net::ManualClock clock_;
  FakeCluster cluster_{kPieceBytes};
  TestAgent agent_{cluster_.hosts(), {}, 32 * 1024, 0, 0, "strict", limited()};
};

TEST_F(SlowPieces, AClientGetsAWithheldByteEveryFiveSeconds) {
  const std::string blob = p2p::testing::random_blob(2 * kPieceBytes, 2);
  const auto received = pull(blob, 0);
  ASSERT_TRUE(received) << received.error().to_string();
  EXPECT_TRUE(received->body == blob);
  EXPECT_THAT(received->sizes, ::testing::Contains(kPieceBytes - 63));
  EXPECT_THAT(received->sizes, ::testing::Not(::testing::Contains(kPieceBytes - 51)));
  EXPECT_EQ(received->longest_pause, 5s);
}

TEST_F(SlowPieces, AClientGetsBytesBeforeItsFirstPiece) {
  for (const unsigned offset : {0U, (3U << 20) + 5}) {
    const std::string blob = p2p::testing::random_blob(kPieceBytes, offset);
    const auto received = pull(blob, offset);
    ASSERT_TRUE(received) << received.error().to_string();
    ASSERT_TRUE(received->body == blob.substr(offset));
    EXPECT_EQ(received->sizes.front(), 1U);
    EXPECT_THAT(received->sizes, ::testing::Not(::testing::Contains(13U)));
    EXPECT_EQ(received->longest_pause, 5s);
  }
}

}  // namespace
}  // namespace kraken::agent::testing
