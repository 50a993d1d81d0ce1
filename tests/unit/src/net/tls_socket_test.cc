// Two ends of a TLS connection on one thread, so they share its buffers.

#include <gtest/gtest.h>
#include <sys/socket.h>

#include "src/base/rng.h"
#include "src/net/tls.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::net {
namespace {

class TlsRecords : public ::testing::Test {
 protected:
  /// With SOCK_SEQPACKET, each system call that writes is one packet.
  void connect(int type, int buffer_bytes) {
    std::array<int, 2> fds{};
    ASSERT_EQ(::socketpair(AF_UNIX, type | SOCK_NONBLOCK, 0, fds.data()), 0);
    fds_ = {UniqueFd(fds[0]), UniqueFd(fds[1])};
    ::setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes);
    writer_ = Tls::make(*client_, fds[0], "127.0.0.1").value();
    reader_ = Tls::make(*server_, fds[1], TlsVersions::kFrom13).value();
    for (int round = 0; round < 10; ++round) ASSERT_TRUE(writer_->handshake() && reader_->handshake());
    ASSERT_TRUE(writer_->is_certified());
  }

  kraken::test::TemporaryFolder folder_;
  const TlsFiles files_ = test::Authority(folder_.path()).sign("node", {"127.0.0.1"});
  const std::shared_ptr<const TlsClient> client_ = TlsClient::make(files_, false, "").value();
  const std::shared_ptr<const TlsServer> server_ = TlsServer::make(files_).value();
  std::array<UniqueFd, 2> fds_;
  std::unique_ptr<Tls> writer_, reader_;
};

TEST_F(TlsRecords, ManyShareASystemCall) {
  connect(SOCK_SEQPACKET, 200'000);
  std::string bytes(128 << 10, 'x');
  ASSERT_EQ(writer_->write(bytes.data(), bytes.size()).value().bytes, bytes.size());
  EXPECT_GT(::recv(fds_[1].get(), nullptr, 0, MSG_PEEK | MSG_TRUNC), std::ssize(bytes));
  EXPECT_EQ(reader_->read(bytes.data(), bytes.size()).value().bytes, bytes.size());
}

TEST_F(TlsRecords, SurviveFullSocketsAndReadsOfAnyLength) {
  Rng rng(1);
  std::string sent(3 << 20, '\0');
  for (char& byte : sent) byte = static_cast<char>(rng.next());
  for (const int buffer_bytes : {4096, 200'000}) {
    connect(SOCK_STREAM, buffer_bytes);
    std::string received(sent.size(), '\0');
    int waits = 0;
    for (std::size_t written = 0, read = 0; read < sent.size();) {
      for (auto turns = rng.below(4); turns > 0 && written < sent.size(); --turns) {
        const Tls::Step step = writer_->write(&sent[written], sent.size() - written).value();
        written += step.bytes;
        waits += step.wants == Tls::Wants::kWrite ? 1 : 0;
      }
      const std::size_t wanted = std::min<std::size_t>(1 + rng.below(2U << rng.below(18)), sent.size() - read);
      read += reader_->read(&received[read], wanted).value().bytes;
    }
    EXPECT_TRUE(received == sent);
    EXPECT_GT(waits, 0);
  }
}

TEST_F(TlsRecords, BytesComeBeforeTheEndThatFollowsThem) {
  for (const bool is_announced : {true, false}) {
    connect(SOCK_STREAM, 200'000);
    std::string bytes(1000, 'x');
    ASSERT_TRUE(writer_->write(bytes.data(), 10));
    if (is_announced) ASSERT_TRUE(writer_->end());
    ::shutdown(fds_[0].get(), SHUT_WR);
    EXPECT_EQ(reader_->read(bytes.data(), bytes.size()).value().bytes, 10U);
    const auto end = reader_->read(bytes.data(), bytes.size());
    EXPECT_TRUE(is_announced ? end.value().wants == Tls::Wants::kEnd : !end && end.error().code == Code::kClosed);
  }
}

}  // namespace
}  // namespace kraken::net
