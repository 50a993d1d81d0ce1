// Endpoints that hear of pulls: those that want it, many in a request, and no pull waits for one that hangs.

#include "src/node/replication/pull_events.h"

#include <algorithm>
#include <atomic>
#include <nlohmann/json.hpp>
#include <thread>

#include "http/router.h"
#include "src/base/metrics.h"
#include "tests/unit/src/node/policy/snapshots.h"
#include "tests/unit/src/registry/oci/http_harness.h"

namespace kraken::replication {
namespace {

using namespace std::chrono_literals;

Sender own_address() { return sender_of({}, "10.0.0.1", 15000, false); }

policy::Latest<Endpoints> latest_endpoints(std::vector<config::NotifiedEndpoint> settings) {
  config::NodeConfig node;
  node.notifications.endpoints = std::move(settings);
  return policy::fixed(Endpoints::from(policy::test::snapshot_of({}, node)));
}

class PullEventsTest : public ::testing::Test {
 protected:
  PullEventsTest() : http_(router()) {}

  http::Router router() {
    http::Router router;
    router.add(http::Method::kPost, "/<endpoint>", [this](http::Exchange& exchange) { return take(exchange); });
    return router;
  }
  net::Task<void> take(http::Exchange& exchange) {
    KR_CO_TRY(const std::string body, co_await exchange.read_all(1 << 20));
    if (hangs_) {
      KR_CO_CHECK(co_await net::sleep_for(60s));
      co_return fail(Code::kClosed, "it hung");
    }
    keep(exchange.param(0), nlohmann::json::parse(body)["events"]);
    co_return co_await exchange.reply(200);
  }
  /// Each once: an answer that came too late has the same events sent again.
  void keep(const std::string& endpoint, const nlohmann::json& events) {
    const std::scoped_lock lock(mutex_);
    together_ = std::max(together_, events.size());
    auto& told = told_[endpoint];
    for (const auto& event : events)
      if (std::ranges::find(told, event) == told.end()) told.push_back(event);
  }
  config::NotifiedEndpoint endpoint(const std::string& name) const {
    return {.name = name,
            .url = fmt::format("http://127.0.0.1:{}/{}", http_.port(), name),
            .headers = {},
            .backoff = 50ms,
            .pulls = true,
            .repositories = {},
            .ignored_media_types = {},
            .ignored_actions = {}};
  }
  std::vector<nlohmann::json> told(const std::string& name) {
    const std::scoped_lock lock(mutex_);
    return told_[name];
  }
  static Pull pull(const std::string& repository, const std::string& tag, std::string media_type = "image") {
    return {.repository = Repository::parse(repository).value(),
            .tag = tag.empty() ? std::nullopt : std::optional(TagName::parse(tag).value()),
            .digest = Digest::of(tag),
            .media_type = std::move(media_type),
            .size = 17};
  }
  /// Up to 10 s.
  static bool comes_true(const std::function<bool()>& condition) {
    for (int i = 0; i < 1000 && !condition(); ++i) std::this_thread::sleep_for(10ms);
    return condition();
  }
  static double count(const std::string& endpoint, const std::string& result) {
    return metrics::counter("kraken_notifications_total", "", {{"endpoint", endpoint}, {"result", result}}).value();
  }

  std::atomic<bool> hangs_ = false;
  std::mutex mutex_;
  std::size_t together_ = 0;                                 // by mutex_: most events in a request
  std::map<std::string, std::vector<nlohmann::json>> told_;  // by mutex_: by endpoint
  kraken::test::HttpHarness http_;
};

TEST(EventUrls, NameWhatAnotherHostCanReach) {
  const auto registry = [](const std::vector<std::string>& names, bool has_tls) {
    return sender_of(names, "fd00::1", 15000, has_tls).registry;
  };
  EXPECT_EQ(registry({}, true), "https://[fd00::1]:15000");
  EXPECT_EQ(registry({"localhost:5000", "127.0.0.1"}, false), "http://[fd00::1]:15000");
  EXPECT_EQ(registry({"localhost:5000", "registry.example.com:5000"}, false), "http://registry.example.com:5000");
  EXPECT_EQ(registry({"registry.example.com"}, false), "https://registry.example.com");

  const auto host_for = [](const std::string& asked) {
    Event event;
    event.request.host = asked;
    return nlohmann::json::parse(envelope_of({&event, 1}, own_address()))["events"][0]["request"]["host"]
        .get<std::string>();
  };
  EXPECT_EQ(host_for("localhost:5000"), "10.0.0.1:15000");
  EXPECT_EQ(host_for("registry.example.com"), "registry.example.com");
}

TEST_F(PullEventsTest, EachEndpointHearsWhatItWants) {
  auto none = endpoint("none");
  none.pulls = false;
  auto ignores = endpoint("ignores");
  ignores.ignored_actions = {"pull"};
  auto some = endpoint("some");
  some.repositories = {"team/**"};
  some.ignored_media_types = {"index"};
  const auto endpoints = latest_endpoints({none, ignores, some, endpoint("all")});
  net::Workers workers;
  PullEvents events({.sender = own_address, .interval = 20ms}, endpoints, http_.client(), workers, http_.loops().at(0));
  workers.start();
  events.add(pull("other", "v1"));
  events.add(pull("team/app", "v1", "index"));
  events.add(pull("team/app", "v1"));
  events.add(pull("team/app", ""));
  ASSERT_TRUE(comes_true([&] { return told("all").size() == 4 && told("some").size() == 2; }));
  workers.stop();
  EXPECT_TRUE(told("none").empty());
  EXPECT_TRUE(told("ignores").empty());
  const nlohmann::json event = told("some").at(0);
  EXPECT_EQ(event["action"], "pull");
  const std::string digest = Digest::of("v1").str();
  const nlohmann::json target{{"digest", digest},
                              {"repository", "team/app"},
                              {"tag", "v1"},
                              {"mediaType", "image"},
                              {"size", 17},
                              {"length", 17},
                              {"url", "http://10.0.0.1:15000/v2/team/app/manifests/" + digest}};
  EXPECT_EQ(event["target"], target);
  EXPECT_EQ(event["source"]["addr"], "10.0.0.1:15000");
  EXPECT_FALSE(told("some").at(1)["target"].contains("tag"));
  EXPECT_NE(event["id"], told("some").at(1)["id"]);
}

TEST_F(PullEventsTest, OneThatHangsDelaysNoPullAndHearsOfAsManyAsFit) {
  auto hangs = endpoint("hangs");
  hangs.timeout = 1s;
  const auto endpoints = latest_endpoints({hangs});
  net::Workers workers;
  PullEvents events({.sender = own_address, .interval = 5ms, .retry = 5ms, .together_max = 40, .waiting_max = 100},
                    endpoints, http_.client(), workers, http_.loops().at(0));
  hangs_ = true;
  workers.start();
  events.add(pull("app", "v0"));
  ASSERT_TRUE(comes_true([] { return count("hangs", "again") > 0; }));
  const auto began = std::chrono::steady_clock::now();
  for (int i = 1; i < 1000; ++i) events.add(pull("app", "v" + std::to_string(i)));
  EXPECT_LT(std::chrono::steady_clock::now() - began, 5s) << "each request takes a second";
  EXPECT_EQ(count("hangs", "dropped"), 900);
  hangs_ = false;
  ASSERT_TRUE(comes_true([] { return count("hangs", "told") == 100; }));
  workers.stop();
  for (std::size_t i = 0; i < 100; ++i) EXPECT_EQ(told("hangs").at(i)["target"]["tag"], "v" + std::to_string(i));
  EXPECT_EQ(together_, 40U);
}

// These bytes are stored in tasks.
TEST(Event, TheRequestHasGoldenBytes) {
  const RequestInfo request{"1f", "::1", "host:5000", "PUT", "a b&\n", "alice"};
  const std::string bytes = "\nid=1f&addr=%3A%3A1&host=host%3A5000&method=PUT&useragent=a+b%26%0A&actor=alice";
  EXPECT_EQ(encode_request(request), bytes);
  EXPECT_EQ(decode_request("notify/hook" + bytes + "&later=1"), request);
  EXPECT_EQ(encode_request({}), "");
  EXPECT_EQ(decode_request("notify/id=1"), RequestInfo());
}

}  // namespace
}  // namespace kraken::replication
