#include "src/teams/pull_secrets.h"

#include <nlohmann/json.hpp>

#include "src/access/tokens.h"
#include "src/base/rng.h"
#include "src/net/deadline.h"
#include "storage/backend/registry/secret_check.h"

namespace kraken::teams {
namespace {

using namespace std::chrono_literals;
using access::SecretVerdict;

constexpr Duration kCheckTimeout = 20s;
constexpr Duration kRecheckTimeout = 8s;  // the earlier approval is the fallback
constexpr Duration kRecheckAfter = 1min;  // during an outage

/// Clients choose the text, which must not lead to another repository.
std::string safe_object(const std::string& object) {
  const std::string reference = object.substr(object.find('/') + 1);
  const bool is_manifest = object.starts_with("manifests/");
  if (DigestName::parse(reference) ? is_manifest || object.starts_with("blobs/")
                                   : is_manifest && TagName::parse(reference))
    return object;
  return "tags/list?n=1";
}

}  // namespace

PullSecrets::PullSecrets(const backend::Backends* backends, const Clock& clock)
    : backends_(backends), clock_(clock), salt_(32, '\0') {
  random_bytes(std::as_writable_bytes(std::span(salt_)));
  for (const char* result : {"approved", "denied", "missing", "failed"})
    counters_[result] = &metrics::counter("kraken_pull_secret_checks_total",
                                          "Requests for private upstream images, by what became of their pull secret",
                                          {{"result", result}});
}

std::map<std::string, std::uint64_t> PullSecrets::counts() const {
  std::map<std::string, std::uint64_t> all;
  if (!is_on()) return all;
  for (const auto& [result, counter] : counters_) all[result] = static_cast<std::uint64_t>(counter->value());
  return all;
}

std::string PullSecrets::key_of(const Repository& repository, const std::string& secret) const {
  return hmac_sha256(salt_, repository.str() + " " + secret);
}

bool PullSecrets::is_private(std::string_view repository) const {
  if (!is_on()) return false;
  const auto name = Repository::parse(repository);
  if (!name) return repository.empty();
  if (backends_->passthrough_of(*name) == nullptr) return false;
  const auto known = known_.find(key_of(*name, ""), clock_.wall());
  return !known || known->verdict.status != 200 || known->fresh_until + 5s <= clock_.wall();  // a request in progress
}

net::Task<> PullSecrets::check_public(Repository repository, std::string object) {
  const backend::Place* const place = is_on() ? backends_->passthrough_of(repository) : nullptr;
  if (place == nullptr) co_return Result<>();
  KR_CO_TRY(const SecretVerdict verdict, co_await judge(*place, repository, std::move(object), ""));
  if (verdict.status == 200) co_return Result<>();
  if (verdict.status > 403)
    co_return fail(verdict.status == 404 ? Code::kNotFound : Code::kUnavailable, "{}", verdict.message);
  co_return std::unexpected(Error{
      Code::kDenied,
      repository.str() + " is private at its upstream; pull it with a pull secret, through an agent of 0.5.0 or later",
      Refused::kObject});
}

net::Task<SecretVerdict> PullSecrets::review(access::SecretReview request) {
  const SecretVerdict not_needed{.outage_s = kOutageLasts / 1s};
  const backend::Place* const place = is_on() ? backends_->passthrough_of(request.repository) : nullptr;
  if (place == nullptr) co_return not_needed;
  KR_CO_TRY(SecretVerdict verdict, co_await judge(*place, request.repository, request.object, ""));
  if (verdict.status == 200) co_return SecretVerdict{.outage_s = verdict.outage_s};
  if (request.names_other_registry) {
    verdict = {.status = 403, .message = request.repository.str() + " is private; pull it by its upstream's name"};
  } else if (!request.secret.empty()) {
    KR_CO_TRY(verdict, co_await judge(*place, request.repository, request.object, request.secret));
  }
  const char* const refusal = verdict.status == 503 ? "failed" : request.secret.empty() ? "missing" : "denied";
  counters_.at(verdict.status == 200 ? "approved" : refusal)->add();
  co_return verdict;
}

net::Task<SecretVerdict> PullSecrets::judge(const backend::Place& place, Repository repository, std::string object,
                                            std::string secret) {
  if (!place.secret_check)
    co_return SecretVerdict{.status = 503, .message = place.title() + ": " + place.secret_check.error().detail};
  const std::string key = key_of(repository, secret);
  auto known = known_.find(key, clock_.wall());
  if (!known || known->fresh_until <= clock_.wall()) {
    KR_CO_TRY(known, co_await checks_.run(key + object, ask_upstream(place, repository, safe_object(object), secret)));
  }
  if (known->verdict.status == 200) (*place.secret_check)->lend(place.layout.upstream_name(repository.str()), secret);
  known->verdict.outage_s = (known->given + kOutageLasts - clock_.wall()) / 1s;
  co_return known->verdict;
}

net::Task<PullSecrets::Known> PullSecrets::ask_upstream(const backend::Place& place, Repository repository,
                                                        std::string object, std::string secret) {
  const std::string key = key_of(repository, secret);
  auto earlier = known_.find(key, clock_.wall());
  backends_->on_upstream_request(repository.str());
  auto asking = (*place.secret_check)->run(place.layout.upstream_name(repository.str()), object, secret);
  const auto outcome = co_await net::with_deadline(earlier ? kRecheckTimeout : kCheckTimeout, std::move(asking));
  if (!outcome && outcome.error().code == Code::kCancelled) co_return std::unexpected(outcome.error());
  const WallTime now = clock_.wall();
  if (earlier && (!outcome || outcome->status == 429)) {
    earlier->fresh_until = now + kRecheckAfter;
    known_.add(key, *earlier, earlier->given + kOutageLasts, now);
    co_return *earlier;
  }
  if (!outcome)
    co_return Known{
        {.status = 503, .message = place.title() + " cannot check the pull secret: " + outcome.error().detail},
        now,
        now};

  const std::string message = fmt::format("{} returned HTTP {} for {} {} pull secret", place.title(), outcome->status,
                                          repository.str(), secret.empty() ? "without a" : "with this");
  Known known{{outcome->status, outcome->challenge, message}, now, now + kApprovalLasts};
  // An expired token could not fetch the layers, so its client must be challenged again.
  if (const auto expiry = access::time_at(access::unverified_claims(secret), "exp"))
    known.fresh_until = std::min(known.fresh_until, *expiry);
  const bool is_kept = outcome->status == 200 || (secret.empty() && outcome->status == 401 && outcome->is_certain);
  if (is_kept || earlier) known_.add(key, known, is_kept ? now + kOutageLasts : now, now);
  co_return known;
}

}  // namespace kraken::teams
