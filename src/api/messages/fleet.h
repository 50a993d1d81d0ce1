#pragma once
// The running agents, as nodes list them for each other. Threads: plain values.

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/message.h"

namespace kraken::admin {

struct FleetAgent {
  std::string name{}, address{};
  std::string identity{};  // the label in its certificate
  std::string policy{};    // the version of the AgentPolicy that it enforces
  std::uint16_t port = 0;
  double heard_s = 0;
  bool can_encrypt = false;  // as in AgentHealth
  std::string title() const { return name + " (" + address + ")"; }
  void fields(this auto& s, auto each) {
    KR_REQUIRED(name, address, identity, policy, port, heard_s) KR_SPARSE(can_encrypt)
  }
};

struct Fleet {
  std::vector<FleetAgent> agents{};
  std::vector<std::string> unanswered{};  // nodes, with their errors
  void fields(this auto& s, auto each) { KR_REQUIRED(agents) }
};

}  // namespace kraken::admin

namespace kraken::api {

/// Where an agent's API listens.
struct AgentAddress {
  std::string host{};
  std::uint16_t port = 0;  // 0: it has not reported one
  void fields(this auto& s, auto each) { KR_SPARSE(host, port) }
};

/// Travels as an array.
struct AgentAddresses {
  std::vector<AgentAddress> agents{};
  std::vector<AgentAddress> wire() const { return agents; }
  static Result<AgentAddresses> from_wire(std::vector<AgentAddress> all) { return AgentAddresses{std::move(all)}; }
};

}  // namespace kraken::api
