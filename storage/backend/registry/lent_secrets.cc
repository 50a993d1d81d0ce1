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
  constexpr std::size_t kSecretsMax = 4;  // each request lends its secret again
  const WallTime now = system_clock().wall();
  const std::scoped_lock lock(mutex_);
  Secrets secrets = of(repository);
  std::erase(secrets, secret);
  secrets.insert(secrets.begin(), secret);
  if (secrets.size() > kSecretsMax) secrets.pop_back();
  entries_.add(repository, Entry{std::move(secrets), now + kLentFor}, now + kLentFor, now);
}

void LentSecrets::drop(const std::string& repository, const std::string& secret) {
  if (on_rejected && !secret.empty()) on_rejected(repository, secret);
  const WallTime now = system_clock().wall();
  const std::scoped_lock lock(mutex_);
  auto entry = entries_.find(repository, now);
  if (entry && std::erase(entry->secrets, secret) > 0) entries_.add(repository, *entry, entry->until, now);
}

LentSecrets::Secrets LentSecrets::of(const std::string& repository) const {
  auto entry = entries_.find(repository, system_clock().wall());
  return entry ? std::move(entry->secrets) : Secrets();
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

}  // namespace kraken::backend
