// KR_RAFT_ASSERT stays on in release: a Raft replica that has broken its own invariant must stop before it speaks.
// For our own bugs only; what comes from peers or from the driver is answered, never asserted on.
#pragma once

#include <cstdio>

#include "src/base/assert.h"

namespace kraken::raft {

/// Only the simulators define it (tests/sim/hooks.cc). It throws, so that they can print the failing seed.
[[gnu::weak, gnu::visibility("hidden")]] void before_abort(const char* file, int line, const char* text);

[[noreturn]] inline void assertion_failed(const char* file, int line, const char* text) {
  if (&before_abort != nullptr) before_abort(file, line, text);
  std::fprintf(stderr, "%s:%d: Raft invariant broken: %s\n", file, line, text);
  abort_with_stack_trace();
}

}  // namespace kraken::raft

#define KR_RAFT_ASSERT(cond)                                                                \
  do {                                                                                      \
    if (!(cond)) [[unlikely]] ::kraken::raft::assertion_failed(__FILE__, __LINE__, #cond);  \
  } while (false)
