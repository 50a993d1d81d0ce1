#include "src/agent/cluster/hosts.h"

#include <gtest/gtest.h>

#include <condition_variable>
#include <thread>

#include "src/core/digest.h"
#include "src/net/loop.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

/// One name, whose server can be silenced.
struct Dns {
  std::mutex mutex;
  std::condition_variable changed;
  bool silent = false;
  bool asked_in_vain = false;
  std::string address = "10.0.0.1";
};

std::vector<std::string> in_order(net::Loop& loop, Hosts& hosts) {
  std::vector<std::string> out;
  for (const net::HostPort& one : net::block_on(loop.executor(), hosts.in_order(0)).value())
    out.push_back(fmt::format("{}:{}", one.host, one.port));
  return out;
}

TEST(HostsByName, ThoseThatAreKnownServeAtOnceWhileDnsIsSilent) {
  const auto dns = std::make_shared<Dns>();
  net::Resolver names([dns](const std::string&) -> Result<net::Resolver::Addresses> {
    std::unique_lock lock(dns->mutex);
    dns->asked_in_vain |= dns->silent;
    dns->changed.notify_all();
    dns->changed.wait(lock, [&] { return !dns->silent; });
    return net::Resolver::Addresses{boost::asio::ip::make_address(dns->address)};
  });
  net::Loop loop;
  Hosts hosts("cluster", 15003, names, std::chrono::milliseconds(1));
  EXPECT_FALSE(hosts.empty());
  const std::vector<std::string> first{"10.0.0.1:15003"}, later{"10.0.0.2:15003"};
  EXPECT_EQ(in_order(loop, hosts), first);
  const auto speaks = [&](bool silent) {
    const std::scoped_lock lock(dns->mutex);
    dns->silent = silent;
    dns->address = "10.0.0.2";
    dns->changed.notify_all();
  };
  const auto in_vain = [&] {
    const std::scoped_lock lock(dns->mutex);
    return dns->asked_in_vain;
  };
  speaks(true);
  while (!in_vain()) EXPECT_EQ(in_order(loop, hosts), first);
  // Each of these would wait for DNS: 2,000 s in all.
  for (int i = 0; i < 1000; ++i) ASSERT_EQ(in_order(loop, hosts), first);
  speaks(false);
  while (in_order(loop, hosts) != later) std::this_thread::yield();
}

TEST(TrackerChoice, IsThatOfUberKrakensAgent) {
  Hosts trackers(std::vector<net::HostPort>{{"127.82.24.3", 15003}, {"127.82.24.1", 15003}, {"127.82.24.2", 15003}});
  trackers.use_rendezvous_hashing();
  net::Loops loops(1);
  std::string chosen;
  for (int i = 0; i < 12; ++i)
    chosen += net::block_on(loops.at(0).executor(), trackers.in_order(Digest::of(fmt::format("blob {}", i)).prefix()))
                  ->front()
                  .host.back();
  loops.stop();
  EXPECT_EQ(chosen, "212213122132");  // recorded from that agent
}

}  // namespace
}  // namespace kraken::agent
