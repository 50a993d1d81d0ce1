#pragma once
// A backend's refusal, on its way from the node that met it to the other nodes. Threads: a plain value.

#include <cstdint>
#include <string>

#include "src/base/message.h"

namespace kraken {

struct BackendPause {
  std::string key;
  std::uint32_t milliseconds = 0;
  std::uint32_t refusals = 0;  // 0: a request was accepted again
  std::uint32_t code = 0;
  std::string detail;
  void fields(this auto& s, auto each) { KR_REQUIRED(key, milliseconds, refusals, code, detail) }
};

}  // namespace kraken
