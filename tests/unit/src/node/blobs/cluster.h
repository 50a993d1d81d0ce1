#pragma once
// Several nodes' blob services in one process: stores in a temporary folder, real HTTP between them on 127.0.0.1, and one
// metadata state machine without a log (fake_port.h). A node can be taken off the network, and its store be damaged.

#include <fcntl.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <mutex>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "http/client.h"
#include "http/server.h"
#include "src/api/nodes.h"
#include "src/api/uber.h"
#include "src/base/file.h"
#include "src/node/blobs/endpoints.h"
#include "src/node/blobs/backends/reader.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/blobs/service.h"
#include "src/node/blobs/upkeep/placement.h"
#include "src/node/metadata/client.h"
#include "src/node/peers/nodes.h"
#include "src/node/peers/relay.h"
#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "tests/unit/src/node/metadata/fake_port.h"
#include "tests/unit/src/registry/oci/memory_blobs.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::blobs::test {

using ring::Address;

/// A node's transport, from which other nodes can be cut off.
class Wire final : public peers::Nodes {
 public:
  Wire(http::Client& client, ring::Addresses origins) : Nodes({.self = {}, .client = client, .origin = std::move(origins)}) {}

  mutable std::mutex mutex;
  std::set<std::string> down;  // guarded by mutex
  bool is_cut_off(const std::string& label) const {
    const std::scoped_lock lock(mutex);
    return down.contains(label);
  }
  mutable std::atomic<int> refuse_next{0};  // so many calls find nobody listening
  std::map<std::string, Duration> describe_delays;  // by label; set before the first request

  net::Task<http::ClientResponse> send(std::string label, api::Request request, Nodes::Body body) const override {
    if (request.target.contains("/hashes?") && describe_delays.contains(label)) KR_CO_CHECK(co_await net::sleep_for(describe_delays.at(label)));
    if (is_cut_off(label)) co_return fail(Code::kUnavailable, "{} is down", label);
    if (refuse_next.fetch_sub(1) > 0) co_return fail(Code::kUnavailable, "{} does not listen yet", label);
    co_return co_await Nodes::send(std::move(label), std::move(request), std::move(body));
  }
};

struct Node {
  std::string label;
  std::filesystem::path folder;
  std::unique_ptr<blob::Store> store;
  std::unique_ptr<Wire> wire;
  std::unique_ptr<Peers> peers;
  std::unique_ptr<Service> service;
  std::unique_ptr<content::Store> content;
  std::unique_ptr<http::Server> server;
};

inline std::string pattern(std::size_t size, char seed = 0) {
  std::string made(size, '\0');
  for (std::size_t i = 0; i < size; ++i) made[i] = static_cast<char>(static_cast<char>(i % 251) ^ seed);
  return made;
}

class Cluster {
 public:
  using AddRoutes = std::function<void(http::Router&, Node&)>;

  /// `labels`: of the nodes, where the ring's order matters.
  explicit Cluster(std::size_t count, std::size_t max_replica = 3, AddRoutes more = {}, std::uint64_t piece_length = 256 * 1024,
                   std::vector<std::string> labels = {}, Options options = {}, bool members_only = false)
      : client_(port_, port_.shards(), port_.blocks, {.random = {}, .members_only = members_only}) {
    std::vector<ring::Member> members;
    for (std::size_t i = 0; i < count; ++i) {
      const std::string label = labels.empty() ? "node" + std::to_string(i) : labels[i];
      members.push_back({.host = "127.0.0." + std::to_string(i + 1), .label = label, .weight = 100});
    }
    ring_.set(ring::Ring::make(members).value());
    http_ = std::make_unique<http::Client>(pool_);
    max_replica_ = max_replica;
    piece_length_ = piece_length;
    more_ = std::move(more);
    options_ = std::move(options);
    for (std::size_t i = 0; i < count; ++i) {
      auto node = std::make_unique<Node>();
      node->label = members[i].label;
      node->folder = temporary_.path() / node->label;
      node->wire = std::make_unique<Wire>(*http_, [this, own = node->label](const std::string& label) -> std::optional<Address> {
        const std::scoped_lock lock(addresses_mutex_);
        const auto third = thirds_.find(std::minmax(own, label));
        const auto found = addresses_.find(third == thirds_.end() ? label : third->second);
        if (found == addresses_.end()) return std::nullopt;
        return Address{.host = found->second.host, .port = found->second.port, .by_way = third != thirds_.end()};
      });
      node->peers = std::make_unique<Peers>(*node->wire);
      open(*node);
      nodes_.push_back(std::move(node));
    }
  }
  ~Cluster() {
    for (auto& node : nodes_) node->server->stop(std::chrono::seconds(1));
    for (auto& node : nodes_) node->service->stop();
    loops_.stop();
    for (auto& node : nodes_) {
      node->server.reset();
      node->service.reset();
      node->peers.reset();
      node->wire.reset();
      node->store.reset();
    }
    http_.reset();
  }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }

  /// The node's process ends, and begins again with an empty disk. REQUIRES: nothing runs on it.
  void replace_disk(std::size_t index) {
    Node& node = *nodes_[index];
    node.server->stop(std::chrono::seconds(1));
    node.service->stop();
    node.server.reset();
    node.service.reset();
    node.store.reset();
    std::filesystem::remove_all(node.folder);
    open(node);
  }

  /// Nobody reaches the node, and it reaches nobody.
  void set_down(std::size_t index, bool down) {
    for (auto& node : nodes_) {
      const std::scoped_lock lock(node->wire->mutex);
      if (down) {
        node->wire->down.insert(nodes_[index]->label);
      } else {
        node->wire->down.erase(nodes_[index]->label);
      }
    }
  }

  /// What these two ask of each other goes by way of a third.
  void cut_link(std::size_t one, std::size_t other, std::size_t third) {
    const std::scoped_lock lock(addresses_mutex_);
    thirds_[std::minmax(nodes_[one]->label, nodes_[other]->label)] = nodes_[third]->label;
  }

  static http::BodyReader body(std::string content) {
    auto left = std::make_shared<std::string>(std::move(content));
    auto at = std::make_shared<std::size_t>(0);
    return [left, at](std::span<char> into) -> net::Task<std::size_t> { return read(left, at, into); };
  }

  /// A whole push through node `index`.
  Result<bool> push(std::size_t index, const std::string& content, bool named = false, std::optional<Repository> repository = {}) {
    Service& service = *nodes_[index]->service;
    UploadHints hints;
    if (named) hints = {.digest = Digest::of(content), .bytes = content.size(), .reserve = blob::Reserve::kKept};
    hints.repository = std::move(repository);
    KR_TRY(const UploadId id, run(service.uploads.start_upload(hints)));
    KR_TRY(const std::uint64_t bytes, run(service.uploads.append(id, 0, content.size(), body(content))));
    EXPECT_EQ(bytes, content.size());
    return run(service.uploads.commit(id, Digest::of(content)));
  }

  Result<std::string> read(std::size_t index, Digest digest, std::uint64_t offset = 0,
                           std::optional<std::uint64_t> length = std::nullopt) {
    return run(read_all(*nodes_[index]->content, digest, offset, length));
  }

  std::vector<std::size_t> owners(const Digest& digest) const {
    std::vector<std::size_t> found;
    for (const std::string& label : nodes_[0]->service->placement.owners(digest)) found.push_back(index_of(label));
    return found;
  }
  std::size_t index_of(const std::string& label) const {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (nodes_[i]->label == label) return i;
    }
    std::abort();
  }
  metadata::BlobFound record(const Digest& digest) { return run(client_.blobs.get(digest, true)).value(); }
  bool holds(std::size_t index, const Digest& digest) const { return nodes_[index]->store->has(digest); }
  void flip(std::size_t index, const Digest& digest, std::uint64_t offset) {
    const auto fd = file::open(nodes_[index]->store->path_of(digest), O_RDWR);
    char byte = 0;
    ASSERT_TRUE(file::read_at(fd->get(), {&byte, 1}, offset));
    byte = static_cast<char>(byte ^ 1);
    ASSERT_TRUE(file::write_at(fd->get(), {&byte, 1}, offset));
  }
  std::size_t leftovers(std::size_t index) const {
    return static_cast<std::size_t>(std::distance(std::filesystem::directory_iterator(nodes_[index]->folder / "uploads"), {}));
  }
  /// Without the midstates that an upload gets after its first megabyte.
  std::size_t uploads(std::size_t index) const {
    const auto is_upload = [](const auto& file) { return file.path().extension() != blob::MidstateLog::kSuffix; };
    return static_cast<std::size_t>(std::ranges::count_if(std::filesystem::directory_iterator(nodes_[index]->folder / "uploads"), is_upload));
  }
  /// Until it holds; false after 20 s.
  static bool eventually(const std::function<bool()>& holds) {
    for (int i = 0; i < 4000; ++i) {
      if (holds()) return true;
      ::usleep(5000);
    }
    return false;
  }

  Node& node(std::size_t index) { return *nodes_[index]; }
  Service& service(std::size_t index) { return *nodes_[index]->service; }
  metadata::test::FakePort& port() { return port_; }
  ring::CurrentRing& ring() { return ring_; }
  /// Lets a day pass and runs the blob's collection task once, which removes the marks of its pushes.
  bool outlast_hold(const Digest& digest) {
    port_.advance(std::chrono::hours(25));
    const metadata::state::ListTasks query{.runnable = false, .kind = metadata::state::TaskKind::kCollect, .after = {}};
    const auto page = run(client_.tasks.list(port_.shards().of(digest), query, metadata::Read::kLinearizable)).value();
    for (const metadata::state::Task& task : page.tasks)
      if (task.row.digest == digest) return run(client_.blobs.collect(task)).has_value();
    return false;
  }
  metadata::Client& metadata() { return client_; }
  net::Loops& loops() { return loops_; }
  http::Client& http() { return *http_; }
  std::size_t size() const { return nodes_.size(); }

 private:
  void open(Node& node) {
    node.store = blob::Store::open({.path = node.folder / "blobs", .uploads_path = node.folder / "uploads"}).value();
    Options options = options_;
    options.self = node.label;
    options.max_replica = max_replica_;
    options.piece_lengths = PieceLengths::make({{0, piece_length_}}).value();
    options.have_timeout = std::chrono::seconds(10);
    options.place_grace = std::chrono::seconds(10);  // so that a slow machine changes no test's outcome
    options.buffer_bytes = 64 * 1024;
    node.service = std::make_unique<Service>(options, ring_, *node.store, client_, *node.peers, loops_);
    node.content = std::make_unique<content::Store>(port_.blocks, node.service->reader, no_manifests_);
    http::Router router;
    add_internal_routes(router, *node.service);
    peers::add_passing_on(router, api::kBetweenNodes.relay, *http_, [this](const std::string& label) { return address_of(label); });
    if (more_) more_(router, node);
    node.server = std::make_unique<http::Server>(loops_, pool_, std::move(router), http::Limits{}, nullptr, "origin");
    if (!node.server->listen("127.0.0.1", 0)) std::abort();
    const std::scoped_lock lock(addresses_mutex_);
    addresses_[node.label] = {.host = "127.0.0.1", .port = node.server->port()};
  }
  std::optional<Address> address_of(const std::string& label) {
    const std::scoped_lock lock(addresses_mutex_);
    const auto found = addresses_.find(label);
    if (found == addresses_.end()) return std::nullopt;
    return found->second;
  }

  static net::Task<std::size_t> read(std::shared_ptr<std::string> content, std::shared_ptr<std::size_t> at,
                                     std::span<char> into) {
    const std::size_t count = std::min(into.size(), content->size() - *at);
    std::copy_n(content->data() + *at, count, into.data());
    *at += count;
    co_return count;
  }
  static net::Task<std::string> read_all(const content::Store& store, Digest digest, std::uint64_t offset,
                                         std::optional<std::uint64_t> length) {
    KR_CO_TRY(auto source, co_await store.open(content::Permit::for_replication(), digest, {.from = content::ReadOptions::From::kStored}));
    KR_CO_TRY(const http::Range range, content::range_within(source->size(), offset, length));
    KR_CO_CHECK(source->select(range));
    co_return co_await content::read_all(*source, SIZE_MAX);
  }

  const kraken::test::TemporaryFolder temporary_;
  ring::CurrentRing ring_;
  std::size_t max_replica_ = 3;
  std::uint64_t piece_length_ = 0;
  AddRoutes more_;
  Options options_;
  std::mutex addresses_mutex_;
  std::map<std::string, Address> addresses_;
  std::map<std::pair<std::string, std::string>, std::string> thirds_;
  metadata::test::FakePort port_;
  metadata::Client client_;
  registry::test::ScriptedManifests no_manifests_;
  net::Loops loops_{2};
  net::FilePool pool_{2, 1024};
  std::unique_ptr<http::Client> http_;
  std::vector<std::unique_ptr<Node>> nodes_;
};

}  // namespace kraken::blobs::test
