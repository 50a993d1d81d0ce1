// A name with several addresses, some of them dead. A dead host is a socket whose queue of connections is full: what
// else comes is dropped, as by a host that is gone.

#include "src/net/dial.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>

#include "src/net/congestion.h"
#include "src/net/deadline.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "src/net/resolver.h"

namespace kraken::net {
namespace {

using boost::asio::ip::tcp;
using std::chrono::milliseconds;
using std::chrono::seconds;

class DeadHost {
 public:
  DeadHost(const std::string& address, std::uint16_t port) {
    const tcp::endpoint where(boost::asio::ip::make_address(address), port);
    EXPECT_EQ(::bind(listener_, where.data(), static_cast<socklen_t>(where.size())), 0) << address << ":" << port;
    EXPECT_EQ(::listen(listener_, 0), 0);
    for (int& filler : fillers_) {
      filler = ::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
      (void)::connect(filler, where.data(), static_cast<socklen_t>(where.size()));
    }
  }
  DeadHost(const DeadHost&) = delete;
  DeadHost& operator=(const DeadHost&) = delete;
  ~DeadHost() {
    ::close(listener_);
    for (const int filler : fillers_) ::close(filler);
  }

 private:
  int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::array<int, 3> fillers_{};
};

class DialTest : public ::testing::Test {
 protected:
  void SetUp() override {
    auto listening = listen("127.0.0.1", 0);
    ASSERT_TRUE(listening);
    live = *std::move(listening);
  }
  /// A name with these addresses.
  static std::unique_ptr<Resolver> name_of(const std::vector<std::string>& addresses) {
    Resolver::Addresses all;
    for (const std::string& one : addresses) all.push_back(boost::asio::ip::make_address(one));
    return std::make_unique<Resolver>([all](const std::string&) { return all; });
  }
  Result<std::string> reached(const std::vector<std::string>& addresses, Duration timeout) {
    const auto names = name_of(addresses);
    auto socket = block_on(loop.executor(), dial(*names, "db", live.port(), timeout));
    if (!socket) return std::unexpected(std::move(socket).error());
    return socket->remote_endpoint().address().to_string();
  }
  /// With the few that the loop opens for its first socket.
  std::size_t descriptors() {
    EXPECT_EQ(reached({"127.0.0.1"}, seconds(60)), "127.0.0.1");
    return static_cast<std::size_t>(std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {}));
  }

  Loop loop;
  Acceptor live;
};

TEST_F(DialTest, AnAddressBehindADeadOneIsReachedAndTheOthersAreClosed) {
  const DeadHost dead("127.0.0.2", live.port());
  const std::size_t before = descriptors();
  EXPECT_EQ(reached({"127.0.0.2", "127.0.0.1"}, seconds(60)), "127.0.0.1");
  EXPECT_EQ(descriptors(), before);
}

TEST_F(DialTest, TheLastOfTenIsReachedWithinATimeThatIsTooShortForTenTimes250Milliseconds) {
  std::vector<std::unique_ptr<DeadHost>> dead;
  std::vector<std::string> addresses;
  for (int i = 2; i <= 10; ++i) {
    addresses.push_back(fmt::format("127.0.0.{}", i));
    dead.push_back(std::make_unique<DeadHost>(addresses.back(), live.port()));
  }
  addresses.emplace_back("127.0.0.1");
  // The last has 180 ms: on a busy machine not every try is one.
  Result<std::string> got = reached(addresses, seconds(2));
  for (int again = 0; again < 10 && !got; ++again) got = reached(addresses, seconds(2));
  EXPECT_EQ(got, "127.0.0.1");
}

std::string congestion_control(Socket& socket) {
  std::array<char, 32> name{};
  socklen_t bytes = name.size() - 1;
  EXPECT_EQ(::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_CONGESTION, name.data(), &bytes), 0);
  return name.data();
}

TEST_F(DialTest, NeitherEndIsPacedOverLoopbackAndOthersKeepTheHostsChoice) {
  Socket dialled = block_on(loop.executor(), dial("127.0.0.1", live.port(), seconds(60))).value();
  Socket accepted = block_on(loop.executor(), live.accept(loop.executor())).value();
  EXPECT_EQ(congestion_control(dialled), "reno");
  EXPECT_EQ(congestion_control(accepted), "reno");
  Socket unused(loop.executor(), tcp::v4());
  const std::string hosts = congestion_control(unused);
  choose_congestion_control(unused.native_handle(), boost::asio::ip::address_v4::any());
  EXPECT_EQ(congestion_control(unused), hosts);
}

TEST_F(DialTest, AddressesThatFailMakeRoomAtOnce) {
  // Without a route, and refused.
  EXPECT_EQ(reached({"255.255.255.255", "127.0.0.3", "127.0.0.1"}, seconds(60)), "127.0.0.1");
  const auto none = reached({"255.255.255.255", "127.0.0.3"}, seconds(60));
  ASSERT_FALSE(none);
  EXPECT_EQ(none.error().code, Code::kUnavailable);
  EXPECT_EQ(
      none.error().detail,
      fmt::format("dial db:{}: 255.255.255.255: Network is unreachable, 127.0.0.3: Connection refused", live.port()));
}

TEST_F(DialTest, EndsInTimeAndWhenItIsCancelled) {
  const DeadHost dead("127.0.0.2", live.port());
  const std::size_t before = descriptors();
  const auto late = reached({"127.0.0.2"}, milliseconds(50));
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, Code::kUnavailable);
  EXPECT_EQ(late.error().detail, fmt::format("dial db:{}: 127.0.0.2: timed out", live.port()));
  const auto names = name_of({"127.0.0.2", "127.0.0.2"});
  const auto cancelled =
      block_on(loop.executor(), with_deadline(milliseconds(50), dial(*names, "db", live.port(), seconds(600))));
  ASSERT_FALSE(cancelled);
  EXPECT_EQ(cancelled.error().code, Code::kDeadlineExceeded);
  EXPECT_EQ(descriptors(), before);
}

}  // namespace
}  // namespace kraken::net
