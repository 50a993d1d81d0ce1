#include "storage/backend/registry/lent_secrets.h"

#include <algorithm>

namespace kraken::backend {

void LentSecrets::lend(const std::string& repository, const std::string& secret) {
  constexpr std::size_t kRepositoriesMax = 4096, kSecretsMax = 4;  // each request lends its secret again
  const std::scoped_lock lock(mutex_);
  Entry& entry = entries_[repository];
  entry.until = system_clock().monotonic() + kLentFor;
  std::erase(entry.secrets, secret);
  entry.secrets.insert(entry.secrets.begin(), secret);
  if (entry.secrets.size() > kSecretsMax) entry.secrets.pop_back();
  if (entries_.size() > kRepositoriesMax)
    entries_.erase(std::ranges::min_element(entries_, {}, [](const auto& one) { return one.second.until; }));
}

void LentSecrets::drop(const std::string& repository, const std::string& secret) {
  const std::scoped_lock lock(mutex_);
  if (const auto found = entries_.find(repository); found != entries_.end()) std::erase(found->second.secrets, secret);
}

LentSecrets::Secrets LentSecrets::of(const std::string& repository) const {
  const std::scoped_lock lock(mutex_);
  const auto found = entries_.find(repository);
  return found == entries_.end() ? Secrets() : found->second.secrets;
}

void LentSecrets::drop_expired() {
  const std::scoped_lock lock(mutex_);
  std::erase_if(entries_, [now = system_clock().monotonic()](const auto& one) { return one.second.until <= now; });
}

}  // namespace kraken::backend
