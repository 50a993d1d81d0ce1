#pragma once
// Sends a source to an HTTP client, with sendfile where it is a file. After an error the response has no proper end.
// Threads: the exchange's loop.

#include "http/exchange.h"
#include "src/registry/content/source.h"

namespace kraken::content {

/// For what the source has selected now. Both references outlive it.
class Sender {
 public:
  Sender(http::Exchange& exchange, Source& source);

  /// Waits for the first bytes unless they are slow, so that a failure can still have a status.
  net::Task<> prepare();
  /// The whole response.
  net::Task<> reply(int status, http::Headers headers);
  /// Only the bytes, for a response that has started.
  net::Task<> write();

  /// False if `write` failed because of the client.
  bool has_client() const { return has_client_; }

 private:
  net::Task<> read();

  http::Exchange& exchange_;
  Source& source_;
  const std::size_t buffer_bytes_;
  const std::unique_ptr<char[]> buffer_;
  Slice unsent_;
  bool has_client_ = true;
};

}  // namespace kraken::content
