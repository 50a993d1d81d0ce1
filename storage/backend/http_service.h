#pragma once
// An HTTP service that a backend speaks to: requests with the times that backends have, and what its answers mean as
// errors (backend.h). Threads: any loop.

#include <memory>
#include <string>

#include "http/client.h"
#include "src/net/dial.h"
#include "storage/backend/backend.h"

namespace kraken::backend {

/// How much of a service's own error message ours quotes.
inline constexpr std::size_t kMessageShown = 200;

/// Adds what the response refuses, if anything, and for how long. Only the caller can tell whether a 401 is about its
/// credentials, so that counts as a refusal of the object.
Error as_refusal(Error error, const http::ClientResponse& response);

/// The answer, if it is 2xx; any other is an error that says what `host` answered.
net::Task<http::ClientResponse> accepted(http::ClientResponse response, std::string host);
/// Reads a short body, so that the connection can be reused. Fails only if it is cancelled.
net::Task<void> discard_body(http::ClientResponse& response);
/// As Client::send, but tries a GET or HEAD up to three times after a reset or a server error without Retry-After.
/// The pauses add up to at most 150 ms, so they end before an agent turns to another node.
net::Task<http::ClientResponse> send_with_retries(http::Client& client, http::ClientRequest request);
/// Its body, without the first `skipped` bytes.
net::Task<std::unique_ptr<Download>> body_of(http::ClientResponse response, std::uint64_t skipped);
/// The value of a Range header, and the body of its response. kUnsupported: that starts elsewhere.
std::string range_header(std::uint64_t offset, std::uint64_t length);
net::Task<std::unique_ptr<Download>> range_of(http::ClientResponse response, std::uint64_t offset);

struct WholeAnswer {
  int status = 0;
  http::Headers headers;
  std::string text;
};
/// What a request that changes something came to, with all of its answer: where that did not come, it may have
/// happened.
net::Task<WholeAnswer> answer_to_change(Result<http::ClientResponse> response, std::size_t bytes_max);

/// Whether the same request may succeed later.
bool may_pass(const Error& error);
/// The backoff before a request that has failed `tries` times is repeated.
net::Task<void> wait_after(int tries);

class HttpService {
 public:
  /// `client` outlives it.
  HttpService(http::Client& client, net::HostPort address) : client_(client), address_(std::move(address)) {}

  /// An answer of 2xx; any other is an error. `request` needs neither host nor port nor times.
  net::Task<http::ClientResponse> ask(http::ClientRequest request, bool retries = true) const;
  /// Sends a write, and drops the response's body. If no response arrives, the write may still have happened.
  net::Task<void> change(http::ClientRequest request) const;
  /// The answer's body, without its first `skipped` bytes.
  net::Task<std::unique_ptr<Download>> download(http::ClientRequest request, std::uint64_t skipped) const;

 private:
  http::Client& client_;
  const net::HostPort address_;
};

}  // namespace kraken::backend
