#include "src/node/catalog/backends/upstream_tags.h"

#include <algorithm>

namespace kraken::catalog {

struct UpstreamTags::Round : blobs::Run {
  MonotonicTime begins{};  // its request is sent no earlier
  // Read once it has ended.
  Answer answer;
  bool was_late = false;
};

std::shared_ptr<UpstreamTags::Round> UpstreamTags::join(const std::string& name, const Request& request) {
  // In this order, because a round records the next turn before it ends.
  std::shared_ptr<blobs::Run> run = rounds_.find(name);
  if (run == nullptr) {
    const MonotonicTime now = system_clock().monotonic();
    const auto fresh = std::make_shared<Round>();
    fresh->begins = std::max(now, turns_.find(name, system_clock().wall()).value_or(now));
    blobs::Runs::Work work = [this, name, request, fresh](const std::shared_ptr<blobs::Run>&) {
      return send(name, request, fresh);
    };
    run = rounds_.start(scope_, name, std::move(work), fresh);
  }
  return std::static_pointer_cast<Round>(run);
}

net::Task<> UpstreamTags::send(std::string name, Request request, std::shared_ptr<Round> round) {
  // A request that must connect first reaches the upstream later than the next one would.
  constexpr Duration kConnecting = std::chrono::milliseconds(100);
  if (const Duration wait = round->begins - system_clock().monotonic(); wait > Duration::zero())
    KR_CO_CHECK(co_await net::sleep_for(wait));
  const MonotonicTime began = system_clock().monotonic();
  const auto answer = co_await request(round);
  const MonotonicTime ended = system_clock().monotonic();
  const MonotonicTime next = std::min(ended, began + kConnecting) + kInterval;
  const WallTime wall = system_clock().wall();
  turns_.add(std::move(name), next, wall + (next - ended), wall);
  round->was_late = ended - round->begins >= kLateAfter;
  KR_CO_TRY(round->answer, answer);
  co_return Result<>();
}

net::Task<UpstreamTags::Answer> UpstreamTags::ask(std::string name, bool is_cached, Request request) {
  const MonotonicTime arrived = system_clock().monotonic();
  for (;;) {
    const auto round = join(name, request);
    const MonotonicTime deadline =
        is_cached ? round->begins + kLateAfter : std::max(round->begins, arrived) + kFirstPatience;
    for (std::uint64_t seen = round->changed.version(); !round->ended; seen = round->changed.version()) {
      const Duration left = deadline - system_clock().monotonic();
      if (left <= Duration::zero() || round->stalled)
        co_return fail(Code::kDeadlineExceeded, "the lookup of {} timed out", name);
      const auto woken = co_await round->changed.wait(seen, left);
      if (!woken && woken.error().code == Code::kCancelled) co_return std::unexpected(woken.error());
    }
    const bool is_current = round->begins >= arrived;
    if (!is_current && (is_cached || !round->was_late)) continue;
    KR_CO_CHECK(round->result);
    co_return Answer{round->answer.digest, is_current && round->answer.is_current};
  }
}

}  // namespace kraken::catalog
