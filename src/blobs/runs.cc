#include "src/blobs/runs.h"

namespace kraken::blobs {

std::shared_ptr<Run> Runs::begin(net::Scope& scope, std::string name, Work work) {
  std::shared_ptr<Run> begun;
  {
    const std::scoped_lock lock(mutex_);
    auto& slot = runs_[name];
    if (slot != nullptr) return slot;
    slot = std::make_shared<Run>();
    begun = slot;
  }
  scope.spawn("blobs.run", run(std::move(name), begun, std::move(work)));
  return begun;
}

std::shared_ptr<Run> Runs::find(const std::string& name) {
  const std::scoped_lock lock(mutex_);
  const auto found = runs_.find(name);
  return found == runs_.end() ? nullptr : found->second;
}

net::Task<void> Runs::join(net::Scope& scope, std::string name, Work work, Duration patience) {
  const std::shared_ptr<Run> joined = begin(scope, name, std::move(work));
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

net::Task<void> Runs::run(std::string name, std::shared_ptr<Run> run, Work work) {
  run->result = co_await work(run);
  {
    const std::scoped_lock lock(mutex_);
    runs_.erase(name);
  }
  run->ended = true;
  run->changed.notify();
  co_return Result<>();
}

}  // namespace kraken::blobs
