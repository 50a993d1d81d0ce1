#pragma once
// A robot token, as it is stored and listed. Threads: plain values.

#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/message.h"

namespace kraken::access {

struct RobotSecret {
  std::string hash{};  // SHA-256
  WallTime until{};
  void fields(this auto& s, auto each) { KR_REQUIRED(hash, until) }
};

struct Robot {
  std::string name{}, creator{};
  std::vector<std::string> may{}, on{};
  std::uint64_t ttl_s = 0;
  WallTime expires{};
  std::string last_used{};             // a day in UTC
  std::vector<RobotSecret> secrets{};  // the current one, then the one that it replaced
  bool has_given_secret = false;       // from its document
  // Only in listings:
  std::string source{};
  bool disabled = false;

  void fields(this auto& s, auto each) {
    KR_REQUIRED(name, creator, may, on, ttl_s, expires, last_used)
    KR_SPARSE(secrets, has_given_secret, source, disabled)
  }
};

}  // namespace kraken::access
