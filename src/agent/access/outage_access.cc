#include "src/agent/access/outage_access.h"

#include <nlohmann/json.hpp>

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
  nlohmann::ordered_json request{{"peer", self.json()}};
  {
    const std::scoped_lock lock(mutex_);
    if (repositories_.empty()) co_return Result<>{};
    request["namespaces"] = repositories_;
  }
  KR_CO_TRY(const std::string body, co_await cluster_.post_tracker("/capabilities", request.dump()));
  const auto response = nlohmann::json::parse(body, nullptr, false);
  if (!response.is_object()) co_return fail(Code::kProtocol, "the response is not a JSON object");
  const std::scoped_lock lock(mutex_);
  capabilities_.clear();
  for (const auto& [repository, capability] : response.items())
    if (capability.is_string()) capabilities_[repository] = capability.get<std::string>();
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
