#pragma once
// A transport whose other nodes are texts, so that nothing is sent. Threads: one loop, and the test while that is idle.

#include "src/net/file_pool.h"
#include "src/node/peers/nodes.h"

namespace kraken::peers::test {

struct UnusedClient {
  net::FilePool pool{1, 16};
  http::Client client{pool};
};

/// This node has the label "self".
class ScriptedNodes final : private UnusedClient, public Nodes {
 public:
  ScriptedNodes() : Nodes({.self = "self", .client = client, .members = [this] { return ring; }}) {}

  std::vector<Member> ring{{.label = "self", .host = {}}};
  std::map<std::string, std::string> bodies;             // by label; a node without one is down
  mutable std::map<std::string, api::Request> requests;  // the last to each label

  void add(const std::string& label) { ring.push_back({.label = label, .host = {}}); }

 protected:
  net::Task<http::Answer> fetch(std::string label, api::Request request) const override {
    requests.insert_or_assign(label, std::move(request));
    if (!bodies.contains(label)) co_return fail(Code::kUnavailable, "connection refused");
    co_return http::Answer{200, {}, bodies.at(label)};
  }
};

}  // namespace kraken::peers::test
