#include "src/node/replication/pulls.h"

#include <algorithm>
#include <map>

namespace kraken::replication {

Pulls::Pulls(Deps deps, net::Workers& workers, net::Loop& loop)
    : deps_(std::move(deps)),
      dropped_(
          metrics::counter("kraken_pull_events_dropped_total",
                           "Pulls that reached neither the audit log nor webhooks, because too many were waiting")),
      scope_(workers, loop.executor()) {
  scope_.add({.name = "pulls", .step = [this] { return pass_on(); }, .every = std::chrono::seconds(1)});
  scope_.finish_with([this] { return pass_on(); });
}

void Pulls::pulled(const Pull& pull) {
  constexpr std::size_t kWaitingMax = 100'000;
  checked(pull);
  access::TimedPull timed{pull, system_clock().wall()};
  const std::scoped_lock lock(mutex_);
  if (waiting_.size() == kWaitingMax) return dropped_.add();
  waiting_.push_back(std::move(timed));
}

void Pulls::checked(const Pull& pull) {
  const auto is_sender = [&](const std::string& name) {
    return !name.empty() && (name == pull.request.actor || pull.request.user_agent.starts_with(name + "/") ||
                             name == pull.request.user_agent);
  };
  if (std::ranges::any_of(deps_.scanners, is_sender)) return;
  deps_.record.add(pull);
  if (pull.tag) {
    deps_.notes.add(pull.repository, *pull.tag);
  } else {
    deps_.notes.add(pull.repository, pull.digest);
  }
}

net::Task<void> Pulls::pass_on() {
  std::vector<access::TimedPull> pulls;
  {
    const std::scoped_lock lock(mutex_);
    pulls.swap(waiting_);
  }
  if (pulls.empty()) co_return Result<>();
  if (deps_.gate != nullptr) std::ignore = co_await deps_.gate->audit_pulls(pulls);  // it reports failures
  if (deps_.metadata.pauses().outbound) co_return Result<>();
  // The lookup of a tag does not read its manifest. If that cannot be read now, the event lacks its type and size.
  std::map<std::pair<Repository, Digest>, std::optional<metadata::ManifestRow>> manifests;
  for (auto& [pull, time] : pulls) {
    if (pull.media_type.empty() && deps_.events.are_wanted()) {
      const auto [known, is_new] = manifests.try_emplace({pull.repository, pull.digest});
      if (is_new) {
        const auto found = co_await deps_.metadata.manifests.get(pull.repository, pull.digest, metadata::Read::kLocal);
        if (found) known->second = found->row;
      }
      if (known->second)
        std::tie(pull.media_type, pull.size) = std::tie(known->second->media_type, known->second->size);
    }
    deps_.events.add(pull, time);
  }
  co_return Result<>();
}

}  // namespace kraken::replication
