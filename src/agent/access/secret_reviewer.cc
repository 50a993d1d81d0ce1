#include "src/agent/access/secret_reviewer.h"

#include "src/base/rng.h"

namespace kraken::agent {

SecretReviewer::SecretReviewer(Cluster& cluster) : cluster_(cluster), salt_(32, '\0') {
  random_bytes(std::as_writable_bytes(std::span(salt_)));
}

net::Task<access::SecretVerdict> SecretReviewer::review(access::SecretReview request, std::string address) {
  using access::SecretVerdict;
  constexpr std::chrono::minutes kNotNeededLasts{1};
  const WallTime now = system_clock().wall();
  const std::string& for_all = request.repository.str();
  const auto open = known_.find(for_all, now);
  if (open && now < open->given + kNotNeededLasts) co_return open->verdict;

  const std::string key = hmac_sha256(salt_, fmt::format("{} {} {}", for_all, request.names_upstream, request.secret));
  const auto earlier = open ? open : known_.find(key, now);
  const auto verdict = co_await cluster_.call(api::kTracker.review_secret({}, request));
  if (verdict ? verdict->status == 503 : verdict.error().code == Code::kUnavailable) {
    const MonotonicTime moment = system_clock().monotonic();
    const bool is_guess = !open && !request.secret.empty();
    if (is_guess && !guesses_.is_clear(address, key, moment)) co_return verdict;
    if (earlier) co_return earlier->verdict;
    if (is_guess) guesses_.was_wrong(address, key, moment);
    co_return verdict;
  }
  KR_CO_CHECK(verdict);
  const bool is_open = verdict->status == SecretVerdict::kNotNeeded;
  // Challenges are kept too: without one, a client never sends its secret.
  const bool is_kept = verdict->status == 200 || (verdict->status == 401 && request.secret.empty());
  const WallTime until = now + std::chrono::seconds(verdict->outage_s);
  if (is_open || open) known_.add(for_all, {*verdict, now}, is_open ? until : now, now);
  if (is_kept || earlier) known_.add(key, {*verdict, now}, is_kept ? until : now, now);
  co_return verdict;
}

}  // namespace kraken::agent
