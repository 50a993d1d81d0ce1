#pragma once
// Requests to one bucket of S3 or of what speaks like it: signed, and what its answers mean as errors (backend.h).
//
// Two mistakes of a configuration are corrected by what the service says, told in the log, and remembered: the bucket's
// region, and a clock that is off by more than S3 forgives. One redirect is followed, to a host of the same domain: a
// new bucket's name takes a while to reach every server. Threads: any loop.

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <variant>

#include "http/client.h"
#include "src/base/clock.h"
#include "storage/backend/http_service.h"
#include "storage/backend/redirect.h"
#include "storage/backend/s3/s3_bucket.h"
#include "storage/backend/s3/s3_login.h"
#include "storage/backend/s3/sigv4.h"
#include "storage/backend/slots.h"

namespace kraken::backend {

struct S3Access {
  S3Bucket bucket;
  S3Login::Who who;
  std::shared_ptr<const net::TlsClient> tls;  // null: plain
  Elsewhere elsewhere = {};                   // where it redirects, and whoever gives credentials
  std::shared_ptr<Slots> slots = std::make_shared<Slots>();
  bool plaintext = false;  // a session token may go to another host without TLS
};

struct S3Request {
  http::Method method = http::Method::kGet;
  std::string key = {};  // the bucket itself
  sigv4::Query query = {};
  http::Headers headers = {};
  std::variant<std::string, http::FileBody> body = {};
  Digest payload = Digest::of("");  // the body's; the service refuses any other
  Duration silence = std::chrono::seconds(30);
};

class S3Service {
 public:
  /// `client`, `files` and `clock` outlive it.
  S3Service(http::Client& client, net::FilePool& files, S3Access access, const Clock& clock);

  /// An answer of 2xx; any other is an error.
  net::Task<http::ClientResponse> ask(S3Request request);
  /// Sends a write, and returns its whole response. If none arrives, the write may still have happened.
  net::Task<WholeAnswer> change(S3Request request);
  /// What the service said no with. `text` is the answer's body.
  Error refusal(const S3Request& request, int status, std::string_view text) const;
  /// Those of the backend. Whoever writes a blob has one; parts that are sent beside need their own.
  Slots& slots() const { return *access_.slots; }

 private:
  /// What a signature depends on besides the request and the credentials.
  struct Terms {
    std::string region;
    Duration clock_behind{};  // ours, seen from the service
  };

  /// Who is asked.
  struct Server {
    std::string host;
    std::uint16_t port = 0;
  };

  Terms terms();
  net::Task<sigv4::Credentials> credentials_now();
  http::ClientRequest signed_request(const S3Request& request, const sigv4::Credentials& credentials,
                                     const Terms& terms, const Server& server) const;
  /// Where a redirect leads.
  Result<Server> follow(std::string_view location, const std::string& from) const;
  /// Whether the answer says what was wrong with the terms; they are right then.
  bool correct(const http::ClientResponse& response, const Terms& used);

  http::Client& client_;
  net::FilePool& files_;
  const S3Access access_;
  const Clock& clock_;
  S3Login login_;
  std::atomic<bool> needs_md5_ = false;  // Object Lock does; other buckets are spared the extra pass over each blob
  std::mutex mutex_;
  Terms terms_;  // by mutex_
};

}  // namespace kraken::backend
