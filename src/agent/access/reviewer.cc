#include "src/agent/access/reviewer.h"

#include <span>

#include "src/base/rng.h"
#include "src/core/digest.h"

namespace kraken::agent {
namespace {

constexpr std::chrono::hours kApprovalLasts{12};

}  // namespace

Reviewer::Reviewer(Cluster& cluster) : cluster_(cluster), node_(random_seed()), secret_(32, '\0') {
  random_bytes(std::as_writable_bytes(std::span(secret_)));
}

std::string Reviewer::key_of(const access::Review& request) const {
  api::AccessReview message = request.message();
  message.header_lines.erase("Accept");
  if (request.head.route.names_repository())
    message.method = message.path = message.query = message.action = message.api = "";
  return hmac_sha256(secret_, message_text(message));
}

net::Task<access::ReviewResult> Reviewer::review(access::Review request) {
  const std::string key = key_of(request);
  const WallTime now = system_clock().wall();
  auto approved = approved_.find(key, now);
  const bool has_credentials = request.head.headers.has("Authorization") || !request.form.empty();
  auto call = api::kTracker.review({}, request.message());
  // The time must not depend on whether the credentials were approved, and a node may have to hash a password.
  if (has_credentials) call.limits.pace = api::Pace::kHeld;
  const auto response = co_await cluster_.call(std::move(call), node_);

  if (!response && response.error().code == Code::kUnavailable) {
    const std::string& address = request.head.remote_address;
    const MonotonicTime moment = system_clock().monotonic();
    if (!has_credentials || guesses_.is_clear(address, key, moment)) {
      if (approved) co_return *std::move(approved);
      if (has_credentials) guesses_.was_wrong(address, key, moment);
    }
    co_return std::unexpected(response.error().within("no node can check the request's permissions"));
  }

  auto result =
      response ? Result<access::ReviewResult>(access::ReviewResult::of(*response)) : std::unexpected(response.error());
  // Challenges are kept too: without one, a client never sends its credentials.
  const bool keeps = result && (!result->response || result->response->status == 200 || !has_credentials);
  if (keeps || approved)
    approved_.add(key, keeps ? *result : access::ReviewResult{}, keeps ? now + kApprovalLasts : now, now);
  co_return result;
}

}  // namespace kraken::agent
