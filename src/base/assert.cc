#include "src/base/assert.h"

#include <dlfcn.h>

#include <cstdio>
#include <cstdlib>
#include <stacktrace>

namespace kraken {

void assertion_failed(const char* expression, const char* file, int line) noexcept {
  std::fprintf(stderr, "kraken: assertion failed: %s at %s:%d\n", expression, file, line);
  abort_with_stack_trace();
}

void abort_with_stack_trace() noexcept {
  // A stripped program has only addresses in its trace. To look one up with addr2line, subtract the load address.
  Dl_info program{};
  ::dladdr(reinterpret_cast<void*>(&abort_with_stack_trace), &program);
  std::fprintf(stderr, "Stack trace (the program is loaded at %p):\n%s", program.dli_fbase,
               std::to_string(std::stacktrace::current()).c_str());
  std::fflush(stderr);
  std::abort();
}

}  // namespace kraken
