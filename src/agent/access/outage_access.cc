#include "src/agent/access/outage_access.h"

#include "src/base/log.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr std::size_t kRepositoriesMax = 32;
constexpr Duration kRenewEvery = 10min;
constexpr Duration kRetryAfter = 1min;

}  // namespace

void OutageAccess::note_pull(const std::string& repository) {
  const std::scoped_lock lock(mutex_);
  const bool is_new = std::erase(repositories_, repository) == 0;
  repositories_.push_front(repository);
  if (repositories_.size() > kRepositoriesMax) repositories_.pop_back();
  if (is_new && !capabilities_.contains("")) lacks_one_.notify();
}

std::string OutageAccess::capability(const std::string& repository) {
  const std::scoped_lock lock(mutex_);
  const auto found = capabilities_.find(capabilities_.contains(repository) ? repository : "");
  return found == capabilities_.end() ? "" : found->second;
}

net::Task<bool> OutageAccess::honours(std::string repository, Digest digest) {
  if (!repository.empty() && !names_.was_confirmed(repository, digest)) co_return false;
  co_return co_await cluster_.is_down();
}

net::Task<void> OutageAccess::renew(PeerInfo self) {
  api::OutageRequest request{.peer = {std::move(self)}};
  {
    const std::scoped_lock lock(mutex_);
    for (const std::string& repository : repositories_)
      if (auto ns = Namespace::parse(repository)) request.namespaces.push_back(*std::move(ns));
  }
  if (request.namespaces.empty()) co_return Result<>{};
  KR_CO_TRY(auto granted, co_await cluster_.call(api::kTracker.capabilities({}, request)));
  const std::scoped_lock lock(mutex_);
  capabilities_ = std::move(granted.by_repository);
  co_return Result<>{};
}

/// A cluster that refuses capabilities, or has none, is no failure of the worker.
net::Task<void> OutageAccess::keep_fresh(PeerInfo self) {
  const auto renewed = co_await renew(std::move(self));
  if (!renewed) log::debug("agent.no_outage_capability", "error={}", renewed.error().to_string());
  is_retrying_ = !renewed && renewed.error().code == Code::kUnavailable;
  co_return is_retrying_ ? renewed : Result<>();
}

net::Worker OutageAccess::worker(std::function<PeerInfo()> self) {
  return {.name = "agent.outage_access",
          .step = [this, self = std::move(self)] { return keep_fresh(self()); },
          .pause = [this] { return is_retrying_ ? kRetryAfter : kRenewEvery; },
          .woken_by = &lacks_one_};
}

}  // namespace kraken::agent
