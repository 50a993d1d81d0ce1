#include "src/node/health/problem_history.h"

#include "src/base/events.h"
#include "src/base/human.h"
#include "src/base/log.h"

namespace kraken::health {

void ProblemHistory::update(std::vector<Problem>& current) {
  constexpr Duration kNotable = std::chrono::seconds(3);  // longer than an election
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = system_clock().monotonic();
  auto ended = std::exchange(onsets_, {});
  for (Problem& problem : current) {
    const std::pair key(problem.code, problem.subject);
    onsets_.insert(ended.extract(key));
    Onset& onset = onsets_.try_emplace(key, Onset{problem.since.value_or(system_clock().wall()), now}).first->second;
    problem.since = onset.since;
    if (now - onset.first_seen < kNotable || std::exchange(onset.is_recorded, true)) continue;
    events::record(problem.code, problem.subject, problem.text);
    log::info("problem.raised", "code={} subject=\"{}\"", problem.code, problem.subject);
  }
  for (const auto& [key, onset] : ended) {
    if (!onset.is_recorded) continue;
    events::record("resolved", key.second,
                   fmt::format("{} ended after {}", key.first, human_duration(in_seconds(now - onset.first_seen))));
    log::info("problem.resolved", "code={} subject=\"{}\"", key.first, key.second);
  }
}

}  // namespace kraken::health
