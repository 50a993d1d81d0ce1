#include "src/node/blobs/runs.h"

namespace kraken::blobs {

net::Task<void> Runs::join(net::Scope& scope, std::string name, Work work, Duration patience) {
  const std::shared_ptr<Run> joined = start(scope, name, std::move(work));
  const MonotonicTime deadline = system_clock().monotonic() + patience;
  for (;;) {
    const std::uint64_t seen = joined->changed.version();
    if (joined->ended) co_return joined->result;
    KR_CO_CHECK(joined->check_progress(name));
    const Duration left = deadline - system_clock().monotonic();
    if (left <= Duration::zero()) co_return fail(Code::kPending, "{} is still in progress", name);
    const auto waited = co_await joined->changed.wait(seen, left);
    if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  }
}

}  // namespace kraken::blobs
