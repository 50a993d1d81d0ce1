#pragma once
// The client's side of one resumable OCI blob upload. It knows the requests, and follows the session's location and
// offset. Its owner decides on the size of chunks and on retries. Threads: one owner, and one call at a time.

#include <functional>
#include <string>

#include "http/client.h"
#include "http/url.h"
#include "src/core/digest_name.h"

namespace kraken::backend {

class UploadSession {
 public:
  /// Sends a request through a RegistryClient. Any status but 2xx is an error.
  using Send = std::function<net::Task<http::ClientResponse>(http::ClientRequest)>;

  /// `location` is a repository's "/v2/<name>/blobs/uploads/" for `start` and `mount`, or that of an earlier session
  /// for `refresh`.
  UploadSession(Send send, http::Url registry, std::string location)
      : send_(std::move(send)), registry_(std::move(registry)), location_(std::move(location)) {}

  const std::string& location() const { return location_; }
  /// How many bytes the registry is known to have.
  std::uint64_t offset() const { return offset_; }

  net::Task<> start(DigestName name);
  /// Returns true if the registry took the blob from its repository `from`. Otherwise the session has started.
  net::Task<bool> mount(DigestName name, std::string from);
  /// Sends the whole blob, and returns true if the registry has stored it. Otherwise the session has started, empty.
  net::Task<bool> start_with(DigestName name, http::BodySource whole);
  /// Asks how many bytes have arrived, as after a broken request.
  net::Task<> refresh();
  /// Sends the bytes that follow `offset()`. REQUIRES: `chunk` has a length, here and below.
  net::Task<> append(http::BodySource chunk);
  /// Sends the bytes from `offset()` to the end, and commits the blob.
  net::Task<> finish(DigestName name, http::BodySource rest);
  /// Commits the blob with a rest that is in memory, and so can be sent again after a challenge or a redirect.
  net::Task<> finish(DigestName name, std::string rest = "");
  net::Task<> cancel();

 private:
  http::ClientRequest request(http::Method method, std::string_view query = {}) const;
  net::Task<bool> store_or_start(http::ClientRequest post);
  net::Task<> commit(DigestName name, decltype(http::ClientRequest::body) rest, std::uint64_t bytes);
  /// Also reads the response's body, so that its connection can be used again.
  net::Task<http::ClientResponse> call(http::ClientRequest request);
  /// Every response may move the session. kProtocol.
  Result<> follow_location(const http::ClientResponse& response);

  Send send_;
  http::Url registry_;
  std::string location_;
  std::uint64_t offset_ = 0;
};

}  // namespace kraken::backend
