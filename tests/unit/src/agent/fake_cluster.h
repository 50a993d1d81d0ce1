#pragma once
// A cluster in one process for the agent's tests: tracker, build-index and origin over HTTP, and an origin's peer that
// holds the blobs. Plus a small HTTP client side.

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include <nlohmann/json.hpp>

#include "http/client.h"
#include "http/range.h"
#include "http/router.h"
#include "http/server.h"
#include "src/agent/agent.h"
#include "src/agent/cluster/cluster.h"
#include "src/agent/sources/first_bytes.h"
#include "src/registry/oci/answers.h"
#include "tests/unit/src/p2p/test_peers.h"

namespace kraken::agent::testing {

using namespace std::chrono_literals;
using p2p::testing::TemporaryFolder;

struct FakeCluster {
  explicit FakeCluster(std::uint64_t piece = 64 * 1024) : piece_length(piece), origin(nullptr) {
    http::Router router;
    using enum http::Method;
    router.add(kGet, "/readiness", [this](http::Exchange& exchange) { return readiness(exchange); });
    router.add(kGet, "/tags/<tag>", [this](http::Exchange& exchange) { return get_tag(exchange); });
    router.add(kGet, "/repositories/<repo>/tags", [this](http::Exchange& exchange) {
      last_list = exchange.request().target;
      const bool known = exchange.param(0) == "library/app";
      return exchange.reply(200, {}, fmt::format(R"({{"Links":{{"next":"","self":""}},"size":2,"result":{}}})", known ? R"(["v2","v1","v3"])" : "null"));
    });
    router.add(kGet, "/v2/<name...>/tags/list", [this](http::Exchange& exchange) {
      return exchange.reply(exchange.param(0) == "library/untagged" ? 200 : 404, is_stock ? http::Headers{} : registry::base_headers(), "");
    });
    router.add(kGet, "/v2/_catalog", [this](http::Exchange& exchange) {
      if (is_stock) return exchange.reply(404);
      const http::Headers link{{"Link", "</v2/_catalog?n=2&last=b>; rel=\"next\""}};
      return exchange.reply(200, link, R"({"repositories":["a","b"]})");
    });
    router.add(kHead, "/v2/<name...>/manifests/<digest>", [this](http::Exchange& exchange) {
      ++type_reads;
      return exchange.reply(200, {{"Content-Type", std::string(media_type::kDockerManifest)}}, "");
    });
    router.add(kGet, "/namespace/<ns>/blobs/<digest>/metainfo", [this](http::Exchange& exchange) { return get_metainfo(exchange); });
    router.add(kGet, "/namespace/<ns>/blobs/<digest>", [this](http::Exchange& exchange) { return get_blob(exchange); });
    router.add(kPost, "/announce/<infohash>", [this](http::Exchange& exchange) { return announce(exchange); });
    router.add(kPost, "/agents", [this](http::Exchange& exchange) {
      return exchange.reply(200, {}, asks_who_comes ? R"({"p2p":{"access":"off"}})" : "{}");
    });
    routes = router;
    server = std::make_unique<http::Server>(loops, pool, std::move(router), http::Limits{}, nullptr, "fake_cluster");
    if (!server->listen("127.0.0.1", 0)) std::abort();
  }
  ~FakeCluster() { server->stop(0ms); }

  Digest put(const std::string& bytes) {
    const MetaInfo metainfo = make_metainfo(bytes, piece_length);
    origin.store.put(metainfo, bytes);
    std::scoped_lock lock(mutex);
    blobs[metainfo.digest] = bytes;
    metainfos[metainfo.digest] = metainfo;
    return metainfo.digest;
  }
  void tag(const std::string& name, const Digest& digest) {
    std::scoped_lock lock(mutex);
    tags[name] = digest;
  }
  net::HostPort address() const { return {"127.0.0.1", server->port()}; }
  /// `before`: hosts that are asked first, for instance dead ones.
  ClusterHosts hosts(bool with_origins = true, std::vector<net::HostPort> before = {}) const {
    auto list = before;
    list.push_back(address());
    ClusterHosts made;
    made.trackers = std::make_unique<Hosts>(list);
    made.build_indexes = std::make_unique<Hosts>(list);
    made.origins = std::make_unique<Hosts>(with_origins ? list : std::vector<net::HostPort>{});
    return made;
  }

  /// While `frozen`, tags and readiness are not answered.
  std::atomic<bool> frozen{false};
  std::atomic<Duration> latency{};  // of the same requests
  net::Task<void> thaw() const {
    KR_CO_CHECK(co_await net::sleep_for(latency));
    while (frozen) KR_CO_CHECK(co_await net::sleep_for(10ms));
    co_return Result<>{};
  }
  net::Task<void> readiness(http::Exchange& exchange) {
    KR_CO_CHECK(co_await thaw());
    co_return co_await exchange.reply(200, {}, "OK\n");
  }

  std::atomic<bool> no_quorum{false};
  std::atomic<bool> is_replica_asked_first{false};  // only strict reads find a quorum
  std::atomic<bool> is_protected{false};    // every tag
  std::atomic<bool> is_unconfirmed{false};  // by its upstream
  std::string enclosed;                      // with every tag; guarded by `mutex`
  std::vector<std::string> known_manifests;  // what each request for a tag said; the same
  net::Task<void> get_tag(http::Exchange& exchange) {
    KR_CO_CHECK(co_await thaw());
    std::string found;
    {
      std::scoped_lock lock(mutex);
      if (const auto entry = tags.find(exchange.param(0)); entry != tags.end()) found = entry->second.str();
      known_manifests.emplace_back(exchange.request().headers.first("Kraken-Known-Manifest"));
      if (!found.empty() && !enclosed.empty()) found += "\n" + enclosed;
    }
    const bool without = exchange.request().headers.first("Kraken-Tags") == "stale_without_quorum";
    const bool stale = exchange.request().query("stale") == "true" || ((no_quorum || is_replica_asked_first) && without);
    if (no_quorum && !stale) co_return co_await exchange.reply(503);
    http::Headers headers;
    if (stale) headers = {{"Kraken-Stale", "age=12.500, index=7"}, {"Warning", "299 - \"stale\""}};
    if (is_unconfirmed) registry::add_stale_headers(headers, content::Staleness::of_backend({}));
    if (is_protected) headers.add("Kraken-Tag-Traits", "immutable");
    co_return co_await exchange.reply(found.empty() ? 404 : 200, std::move(headers), found);
  }
  net::Task<void> get_metainfo(http::Exchange& exchange) {
    ++metainfo_reads;
    KR_CO_CHECK(co_await net::sleep_for(metainfo_latency));
    if (pending > 0) {
      --pending;
      co_return co_await exchange.reply(202);
    }
    std::string json;
    {
      std::scoped_lock lock(mutex);
      auto digest = Digest::parse(exchange.param(1));
      if (const auto entry = metainfos.find(digest.value_or(Digest())); entry != metainfos.end()) json = entry->second.json();
    }
    if (json.empty()) co_return co_await exchange.reply(404, {}, "origin: ");
    co_return co_await exchange.reply(200, {}, json);
  }
  net::Task<void> get_blob(http::Exchange& exchange) {
    if (!exchange.request().headers.has("Range")) ++blob_reads;
    std::string bytes;
    bool found = false;
    {
      std::scoped_lock lock(mutex);
      auto digest = Digest::parse(exchange.param(1));
      if (const auto entry = blobs.find(digest.value_or(Digest())); entry != blobs.end()) {
        bytes = entry->second;
        found = true;
      }
    }
    if (lost) co_return co_await exchange.reply(503, {}, "its holders do not answer");
    if (pending > 0) co_return co_await exchange.reply(202);
    if (!found) co_return co_await exchange.reply(404);
    if (const auto header = exchange.request().headers.get("Range")) {
      const auto range = http::parse_range(*header, bytes.size());
      if (!range || !*range) co_return co_await exchange.reply(416);
      if ((*range)->length > FirstBytes::Options{}.bytes_max) ++blob_reads;
      co_return co_await exchange.reply(206, {}, bytes.substr((*range)->offset, (*range)->length));
    }
    co_return co_await exchange.reply(200, {}, bytes);
  }
  net::Task<void> announce(http::Exchange& exchange) {
    KR_CO_TRY(const auto body, co_await exchange.read_all(1 << 20));
    nlohmann::json reply;
    reply["interval"] = 1000000000;
    {
      std::scoped_lock lock(mutex);
      announced.push_back(body);
      const auto parsed = nlohmann::json::parse(body, nullptr, false);
      const auto self = parse_message<PeerInfo>(parsed.at("peer").dump());
      if (parsed.value("capability", false)) reply["capability"] = "granted for " + parsed.value("namespace", "");
      auto& known = peers[exchange.param(0)];
      if (self) known[self->peer_id] = *self;
      reply["peers"] = nlohmann::json::array();
      auto holder = origin.info(true);
      holder.origin = true;
      if (origin_is_a_peer) reply["peers"].emplace_back(nlohmann::json::parse(message_text(holder)));
      for (const auto& [id, peer] : known)
        if (self && id != self->peer_id) reply["peers"].emplace_back(nlohmann::json::parse(message_text(peer)));
    }
    co_return co_await exchange.reply(200, {}, reply.dump());
  }

  std::uint64_t piece_length;
  net::Loops loops{1, "fake"};
  net::FilePool pool{1, 64};
  p2p::testing::Peer origin;
  std::mutex mutex;
  std::map<Digest, std::string> blobs;
  std::map<Digest, MetaInfo> metainfos;
  std::map<std::string, Digest> tags;
  std::map<std::string, std::map<PeerId, PeerInfo>> peers;
  std::vector<std::string> announced;
  std::atomic<int> metainfo_reads{0};
  std::atomic<Duration> metainfo_latency{};
  std::atomic<int> blob_reads{0};  // without the first bytes, which a slow machine may ask for
  std::atomic<int> type_reads{0};
  std::atomic<bool> lost{false};  // the nodes have records of blobs, and the files are gone
  std::string last_list;          // the request for tags
  std::atomic<bool> is_stock{false};  // Uber Kraken's build-index, which answers nothing of the registry's
  std::atomic<int> pending{0};
  std::atomic<bool> origin_is_a_peer{true};
  std::atomic<bool> asks_who_comes{false};
  http::Router routes;  // for further nodes
  std::unique_ptr<http::Server> server;
};

struct Reply {
  int status = 0;
  http::Headers headers;
  std::string body;
};

/// One agent with its own threads and folder, and requests to it.
struct TestAgent {
  explicit TestAgent(ClusterHosts hosts, std::filesystem::path folder = {}, std::uint64_t direct_max = 32 * 1024,
                     std::uint64_t reserve = 0, std::uint64_t size = 0, std::string tags = "strict",
                     config::AgentConfig settings = {})
      : config(std::move(settings)) {
    config.agent.tags = std::move(tags);
    config.agent.registry_port = config.agent.peer_port = config.agent.server_port = 0;
    config.agent.direct_max = direct_max;
    config.store.path = (folder.empty() ? own.path() : folder).string();
    config.store.reserve = {.bytes = reserve};
    config.store.size = size;
    config.http.drain = 0ms;
    auto opened = Agent::open(config, std::move(hosts), loops, pool);
    if (!opened) throw std::runtime_error(opened.error().to_string());
    agent = *std::move(opened);
    auto started = agent->start();
    if (!started) throw std::runtime_error(started.error().to_string());
  }
  ~TestAgent() { agent->stop(); }

  Reply ask(http::Method method, std::uint16_t port, std::string target, http::Headers headers = {}, std::string body = {}) {
    auto reply = net::block_on(loops.at(0).executor(), send(method, port, std::move(target), std::move(headers), std::move(body)));
    if (!reply) return {0, {}, reply.error().to_string()};
    return *std::move(reply);
  }
  Reply api(http::Method method, std::string target, std::string body = {}) { return ask(method, agent->ports().server, std::move(target), {}, std::move(body)); }
  Reply registry(http::Method method, std::string target, http::Headers headers = {}) {
    return ask(method, agent->ports().registry, std::move(target), std::move(headers));
  }
  net::Task<Reply> send(http::Method method, std::uint16_t port, std::string target, http::Headers headers, std::string body) {
    http::ClientRequest request;
    request.method = method;
    request.host = "127.0.0.1";
    request.port = port;
    request.target = std::move(target);
    request.headers = std::move(headers);
    request.body = std::move(body);
    KR_CO_TRY(auto response, co_await client.send(std::move(request)));
    Reply reply{response.status, response.headers, {}};
    KR_CO_TRY(reply.body, co_await response.read_all(64u << 20));
    co_return reply;
  }

  TemporaryFolder own;
  config::AgentConfig config;
  net::Loops loops{2, "agent"};
  net::FilePool pool{2, 256};
  http::Client client{pool};
  std::unique_ptr<Agent> agent;
};

}  // namespace kraken::agent::testing
