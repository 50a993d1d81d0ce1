#include "storage/backend/registry/lent_secrets.h"

#include <algorithm>

#include "http/headers.h"
#include "src/base/json_fields.h"
#include "src/core/base64.h"

namespace kraken::backend {
namespace {

struct LentClaims {
  std::uint64_t exp = 0;
  void fields(this auto& s, auto each) { KR_SPARSE(exp) }
};

}  // namespace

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
  if (on_rejected && !secret.empty()) on_rejected(repository, secret);
  const std::scoped_lock lock(mutex_);
  if (const auto found = entries_.find(repository); found != entries_.end()) std::erase(found->second.secrets, secret);
}

LentSecrets::Secrets LentSecrets::of(const std::string& repository) const {
  const std::scoped_lock lock(mutex_);
  const auto found = entries_.find(repository);
  return found == entries_.end() ? Secrets() : found->second.secrets;
}

std::optional<WallTime> LentSecrets::valid_until(const std::string& repository) const {
  std::optional<WallTime> latest;
  for (const std::string& secret : of(repository)) {
    if (!http::equal_ignoring_case(secret.substr(0, secret.find(' ')), "Bearer")) return std::nullopt;
    const std::string rest = secret.substr(secret.find('.') + 1);
    const auto claims = parse_message<LentClaims>(from_base64url(rest.substr(0, rest.find('.'))).value_or(""));
    const std::chrono::seconds end(claims ? std::min<std::uint64_t>(claims->exp, UINT32_MAX) : 0);
    latest = std::max(latest.value_or(WallTime()), WallTime(end));
  }
  return latest;
}

void LentSecrets::drop_expired() {
  const std::scoped_lock lock(mutex_);
  std::erase_if(entries_, [now = system_clock().monotonic()](const auto& one) { return one.second.until <= now; });
}

}  // namespace kraken::backend
