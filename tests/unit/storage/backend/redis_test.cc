// What Redis does beyond the contract of all backends: parts, logins, no room, and slots that move.

#include "storage/backend/redis/redis.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>

#include "src/base/file.h"
#include "tests/unit/storage/backend/redis_servers.h"

namespace kraken::backend {
namespace {

using test::RedisServers;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using Kind = RedisServers::Kind;

constexpr std::uint64_t kRedisPart = 1 << 20;
constexpr Redis::Options kRedisOptions{.part_bytes = kRedisPart};

/// No two parts are alike.
std::string value_of_size(std::size_t size) {
  std::string made(size, '\0');
  for (std::size_t i = 0; i < size; ++i) made[i] = static_cast<char>((i >> 12) + i % 251);
  return made;
}

class RedisTest : public ::testing::Test {
 protected:
  ~RedisTest() override { loops_.stop(); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  Result<> write(Redis& redis, const std::string& key, const std::string& content) {
    return write(redis, key, content, Digest::of(content));
  }
  Result<> write(Redis& redis, const std::string& key, const std::string& content, Digest digest) {
    const std::filesystem::path path = folder_.path() / "file";
    EXPECT_TRUE(file::replace(path, content));
    const auto fd = file::open(path, O_RDONLY).value();
    return run(redis.write(key, {.fd = fd.get(), .bytes = content.size(), .digest = digest}));
  }
  Result<> check(Redis& redis, const std::string& key, const std::string& content) {
    return run(check_stored(redis, key, content.size(), Digest::of(content)));
  }

  const kraken::test::TemporaryFolder folder_;
  net::Loops loops_{1};
  const std::string blob_ = value_of_size(2 * kRedisPart + 1000);  // of three parts
};

TEST_F(RedisTest, ALargeBlobIsPartsWithAnIndexThatProvesThem) {
  const auto servers = RedisServers::empty(Kind::kOne);
  Redis redis(servers->options(), kRedisOptions);
  ASSERT_TRUE(write(redis, "x/blob", blob_));
  EXPECT_EQ(servers->say(0, {"TYPE", "x/blob"}).text, "hash");
  EXPECT_EQ(servers->say(0, {"HGET", "x/blob", "sha256"}).text, Digest::of(blob_).hex());
  EXPECT_EQ(servers->say(0, {"GET", "x/blob:1048576:1"}).text, blob_.substr(kRedisPart, kRedisPart));
  EXPECT_EQ(servers->say(0, {"STRLEN", "x/blob:1048576:2"}).number, 1000);
  EXPECT_EQ(servers->keys(), 4);
  EXPECT_EQ(run(redis.stat("x/blob")).value().digest, Digest::of(blob_));
  EXPECT_THAT(run(redis.list("x/", 10)).value(), ElementsAre("x/blob"));

  ASSERT_TRUE(write(redis, "x/small", "small"));
  EXPECT_EQ(run(redis.stat("x/small")).value().digest, std::nullopt) << "nothing there proves a string's bytes";
  ASSERT_TRUE(run(redis.remove("x/blob")));
  EXPECT_EQ(servers->keys(), 1);
}

TEST_F(RedisTest, ABlobWithoutOneOfItsPartsIsNotThereAndTheRestGoes) {
  const auto servers = RedisServers::empty(Kind::kOne);
  Redis redis(servers->options(), kRedisOptions);
  ASSERT_TRUE(write(redis, "blob", blob_));
  servers->say(0, {"DEL", "blob:1048576:1"});
  EXPECT_EQ(run(redis.stat("blob")).error().code, Code::kNotFound);
  EXPECT_EQ(servers->keys(), 0);

  ASSERT_TRUE(write(redis, "blob", blob_));
  const auto download = run(redis.open("blob", kRedisPart - 10)).value();
  std::vector<char> buffer(1000);
  EXPECT_EQ(run(download->read(buffer)).value(), 10U);
  servers->say(0, {"SET", "blob:1048576:1", "cut"});
  EXPECT_EQ(run(download->read(buffer)).error().code, Code::kNotFound);
  EXPECT_EQ(servers->keys(), 0);
}

TEST_F(RedisTest, NothingDamagedOrCutStaysThere) {
  const auto servers = RedisServers::empty(Kind::kOne);
  Redis redis(servers->options(), kRedisOptions);
  for (const std::string& content : {blob_, std::string("small")}) {
    EXPECT_EQ(write(redis, "blob", content, Digest::of("meant")).error().code, Code::kDigestMismatch);
    EXPECT_EQ(servers->keys(), 0);
  }
}

TEST_F(RedisTest, WithoutRoomSomebodyHasToAct) {
  for (const char* policy : {"noeviction", "allkeys-lru"}) {
    RedisServers servers(Kind::kOne, {"--maxmemory", "3mb", "--maxmemory-policy", policy});
    Redis redis(servers.options(), kRedisOptions);
    const auto written = write(redis, "blob", value_of_size(5 * kRedisPart));
    ASSERT_FALSE(written) << policy;
    EXPECT_EQ(written.error().code, Code::kDenied) << written.error().detail;
    EXPECT_THAT(written.error().detail, HasSubstr("maxmemory")) << policy;
    EXPECT_EQ(servers.keys(), 0) << policy;
  }
}

TEST_F(RedisTest, ATtlIsThatOfAllKeys) {
  const auto servers = RedisServers::empty(Kind::kOne);
  Redis redis(servers->options(), {.part_bytes = kRedisPart, .ttl = std::chrono::hours(1)});
  ASSERT_TRUE(write(redis, "blob", blob_));
  ASSERT_TRUE(run(redis.put("tag", "value")));
  for (const char* key : {"blob", "blob:1048576:0", "blob:1048576:2", "tag"}) {
    const std::int64_t seconds = servers->say(0, {"TTL", key}).number;
    EXPECT_TRUE(seconds > 3000 && seconds <= 3600) << key << " " << seconds;
  }
}

TEST_F(RedisTest, APrefixIsNoPattern) {
  const auto servers = RedisServers::empty(Kind::kOne);
  Redis redis(servers->options(), kRedisOptions);
  for (const char* key : {"a*[b]/1", "axb/2", "a*[b]/repository:7"}) ASSERT_TRUE(run(redis.put(key, "x")));
  EXPECT_THAT(run(redis.list("a*[b]/", 10)).value(), ElementsAre("a*[b]/1", "a*[b]/repository:7"));
}

TEST_F(RedisTest, ALoginIsNeededAndNeverShown) {
  const RedisServers servers(Kind::kOne, {"--requirepass", "right-word"});
  const auto put = [&](const RedisLogin& login) {
    RedisCluster::Options options = servers.options();
    options.login = login;
    Redis redis(std::move(options), kRedisOptions);
    return run(redis.put("a", "x"));
  };
  EXPECT_TRUE(put({.username = "", .password = "right-word"}));
  EXPECT_TRUE(put({.username = "default", .password = "right-word"}));
  EXPECT_EQ(put({}).error().code, Code::kDenied);
  const Error wrong = put({.username = "", .password = "wrong-word"}).error();
  EXPECT_EQ(wrong.code, Code::kDenied);
  EXPECT_THAT(wrong.detail, HasSubstr("WRONGPASS"));
  EXPECT_THAT(wrong.detail, Not(HasSubstr("-word")));
}

TEST_F(RedisTest, AServerThatRepeatsThePasswordIsNotQuoted) {
  RedisServers servers(Kind::kOne, {"--rename-command", "AUTH", "LOGIN"});
  ASSERT_THAT(servers.say(0, {"AUTH", "secret-word"}).text, HasSubstr("secret-word"));
  RedisCluster::Options options = servers.options();
  options.login.password = "secret-word";
  Redis redis(std::move(options), kRedisOptions);
  const auto put = run(redis.put("a", "x"));
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().code, Code::kDenied);
  EXPECT_THAT(put.error().detail, Not(HasSubstr("secret-word")));
}

TEST_F(RedisTest, AKeptConnectionThatTheServerClosedIsReplaced) {
  const auto servers = RedisServers::empty(Kind::kOne);
  Redis redis(servers->options(), kRedisOptions);
  ASSERT_TRUE(run(redis.put("a", "x")));
  servers->say(0, {"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"});
  EXPECT_EQ(run(redis.stat("a")).value().bytes, 1U);
}

/// A cluster with one slot that goes from its node to another.
class MovingSlot {
 public:
  explicit MovingSlot(RedisServers& servers, std::string_view key)
      : servers_(servers), slot_(std::to_string(redis_slot(key))) {
    const auto map = SlotMap::parse(servers.say(0, {"CLUSTER", "SLOTS"}), {}).value();
    const auto& addresses = servers.options().addresses;
    while (addresses[from_].port != map.owner(redis_slot(key))->port) ++from_;
    to_ = (from_ + 1) % addresses.size();
    from_id_ = servers.say(from_, {"CLUSTER", "MYID"}).text;
    to_id_ = servers.say(to_, {"CLUSTER", "MYID"}).text;
  }
  void begin() {
    EXPECT_EQ(servers_.say(to_, {"CLUSTER", "SETSLOT", slot_, "IMPORTING", from_id_}).text, "OK");
    EXPECT_EQ(servers_.say(from_, {"CLUSTER", "SETSLOT", slot_, "MIGRATING", to_id_}).text, "OK");
  }
  void end() {
    EXPECT_EQ(servers_.say(to_, {"CLUSTER", "SETSLOT", slot_, "NODE", to_id_}).text, "OK");
    EXPECT_EQ(servers_.say(from_, {"CLUSTER", "SETSLOT", slot_, "NODE", to_id_}).text, "OK");
  }
  /// For a moment nobody has it.
  void drop() { EXPECT_EQ(servers_.say(from_, {"CLUSTER", "DELSLOTS", slot_}).text, "OK"); }
  void take_back() { EXPECT_EQ(servers_.say(from_, {"CLUSTER", "ADDSLOTS", slot_}).text, "OK"); }
  std::int64_t keys_there() { return servers_.say(to_, {"CLUSTER", "COUNTKEYSINSLOT", slot_}).number; }

 private:
  RedisServers& servers_;
  const std::string slot_;
  std::size_t from_ = 0;
  std::size_t to_ = 0;
  std::string from_id_;
  std::string to_id_;
};

TEST_F(RedisTest, ASlotThatIsBeingMovedIsReadAndWrittenWhereItGoes) {
  const auto servers = RedisServers::empty(Kind::kCluster);
  Redis redis(servers->options(), kRedisOptions);
  MovingSlot slot(*servers, "blob:1048576:1");
  slot.begin();
  ASSERT_TRUE(write(redis, "blob", blob_));
  EXPECT_EQ(slot.keys_there(), 1);
  EXPECT_TRUE(check(redis, "blob", blob_));
  slot.end();
  EXPECT_TRUE(check(redis, "blob", blob_));
}

TEST_F(RedisTest, ASlotThatHasMovedIsFoundAgain) {
  const auto servers = RedisServers::empty(Kind::kCluster);
  Redis redis(servers->options(), kRedisOptions);
  ASSERT_TRUE(run(redis.put("tag", "x")));  // from here on it has a map
  MovingSlot slot(*servers, "blob:1048576:2");
  slot.begin();
  slot.end();
  ASSERT_TRUE(write(redis, "blob", blob_));
  EXPECT_EQ(slot.keys_there(), 1);
  EXPECT_TRUE(check(redis, "blob", blob_));
}

TEST_F(RedisTest, ASlotThatNobodyHasIsWaitedFor) {
  const auto servers = RedisServers::empty(Kind::kCluster);
  const auto serve_the_rest = [&](const char* value) {
    for (std::size_t i = 0; i < 3; ++i) servers->say(i, {"CONFIG", "SET", "cluster-require-full-coverage", value});
  };
  serve_the_rest("no");
  Redis redis(servers->options(), kRedisOptions);
  MovingSlot slot(*servers, "foo");
  slot.drop();
  EXPECT_THAT(run(redis.put("foo", "x")).error().detail, HasSubstr("CLUSTERDOWN"));
  std::jthread later([&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(300));
    slot.take_back();
  });
  EXPECT_TRUE(run(redis.put("foo", "x")));
  later.join();
  serve_the_rest("yes");
}

TEST_F(RedisTest, SomeOfAClustersAddressesMayBeDown) {
  const auto servers = RedisServers::empty(Kind::kCluster);
  RedisCluster::Options options = servers->options();
  options.addresses = {{"127.0.0.1", test::free_port()}, options.addresses[1]};
  Redis redis(std::move(options), kRedisOptions);
  EXPECT_TRUE(write(redis, "blob", blob_));
}

TEST_F(RedisTest, AServerUnderTheOthersNameIsToldSo) {
  const auto stat = [&](RedisCluster::Options options) {
    options.is_cluster = !options.is_cluster;
    Redis redis(std::move(options), kRedisOptions);
    return run(redis.stat("foo")).error();
  };
  const Error one = stat(RedisServers::empty(Kind::kOne)->options());
  EXPECT_EQ(one.code, Code::kDenied);
  EXPECT_THAT(one.detail, HasSubstr("cluster support disabled"));
  const Error cluster = stat(RedisServers::empty(Kind::kCluster)->options());
  EXPECT_EQ(cluster.code, Code::kDenied);
  EXPECT_THAT(cluster.detail, HasSubstr("redis_cluster"));
}

TEST(RedisSlots, AreThoseOfTheSpecification) {
  EXPECT_EQ(redis_slot("foo"), 12182);
  EXPECT_EQ(redis_slot("123456789"), 0x31c3 % kRedisSlots);  // the check value of CRC-16/XMODEM
  EXPECT_EQ(redis_slot("{user1000}.following"), redis_slot("user1000"));
  EXPECT_EQ(redis_slot("foo{}{bar}"), redis_slot("foo{}{bar}"));
  EXPECT_NE(redis_slot("foo{}{bar}"), redis_slot("bar"));
}

TEST(RedisRedirects, NameANodeOrTheSameHost) {
  const net::HostPort asked{"10.0.0.1", 7000};
  EXPECT_EQ(Redirect::parse("MOVED 3999 10.0.0.2:6381", asked)->to.host, "10.0.0.2");
  EXPECT_EQ(Redirect::parse("ASK 3999 ::1:6381", asked)->to.host, "::1");
  EXPECT_EQ(Redirect::parse("MOVED 3999 :6381", asked)->to.host, "10.0.0.1");
  for (const char* text :
       {"MOVED", "MOVED 1", "MOVED x a:1", "MOVED 16384 a:1", "MOVED 1 a:", "MOVED 1 a:0", "MOVED 1 a:70000"})
    EXPECT_EQ(Redirect::parse(text, asked).error().code, Code::kProtocol) << text;
}

}  // namespace
}  // namespace kraken::backend
