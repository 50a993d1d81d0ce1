#pragma once
// Backend: a service beside the cluster that keeps bytes under keys, and has some of the cluster's content too. One
// file a type; backends.h says which is asked for what.
//
// Errors mean the same for every type: kNotFound, there is no such object. kDenied, a login, a right or room is
// missing, and somebody has to give it. kUnsupported, the type cannot do it. kDigestMismatch, what the service has is
// not what was sent. kOutcomeUnknown, of what changes something: it may happen yet. Any other: it may succeed later.
// An upstream that gives no content has answered with kNotFound or with Error::is_withheld, or else is unavailable.
// Threads: any loop. What is passed by pointer or descriptor is the caller's until the call returns.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/core/digest.h"
#include "src/net/scope.h"
#include "src/net/task.h"

namespace kraken::backend {

/// What a service says of an object without its bytes.
struct Object {
  std::uint64_t bytes = 0;
  std::optional<Digest> digest;  // as the service keeps it beside the object: proof of what is in it
};

/// An object's bytes on their way here.
class Download {
 public:
  virtual ~Download() = default;
  std::optional<std::uint64_t> bytes;     // that will come, where the service says so
  std::optional<WallTime> reopens_until;  // after that, its credentials may not open another connection
  std::uint64_t bytes_after = 0;          // of the object, after the range that the service has chosen to send
  /// 0 only after the object's last byte.
  virtual net::Task<std::size_t> read(std::span<char> into) = 0;
  /// Allows further connections, whose tasks run in `scope` on the reader's loop. It is stopped after the last read.
  virtual void read_ahead(net::Scope& /*scope*/) {}
};

/// A whole blob in an open file.
struct File {
  int fd = -1;
  std::uint64_t bytes = 0;
  Digest digest;
};

class HubClient;
class Registry;

class Backend {
 public:
  virtual ~Backend() = default;
  virtual net::Task<Object> stat(std::string key) = 0;
  /// From `offset` on.
  virtual net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) = 0;
  /// The same. If transfers have to wait, it takes the turn of this repository.
  virtual net::Task<std::unique_ptr<Download>> open_for(std::string repository, std::string key, std::uint64_t offset);
  /// The same, if only `length` bytes will be read; more may follow. Does not wait for large downloads.
  virtual net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length);
  /// The whole of a small object, which waits for none of the large ones. kTooLarge beyond.
  virtual net::Task<std::string> read_small(std::string key, std::size_t bytes_max);
  /// Keys that begin with `prefix`, which is "" or ends in '/': at most `limit`, in no order.
  virtual net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) = 0;
  /// What follows `prefix` in the keys, up to their next slash: each name once, in byte order, from the one after
  /// `after` on. Fewer than `limit` are the last ones. `prefix` is "", or ends in '/' or ':'. Without a way of its own
  /// a type lists all that is below the prefix's folder; kTooLarge, where that is too much.
  virtual net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit);
  using EachSize = std::function<void(std::string_view key, std::uint64_t bytes)>;
  /// The objects below `prefix`, as far as the service lists them with their sizes. By default none.
  virtual net::Task<void> list_sizes(std::string prefix, EachSize each);
  /// Over whatever was there. Returns once the service has these very bytes: it compared them itself, or they were read
  /// back.
  virtual net::Task<void> write(std::string key, File file) = 0;
  /// A value of a few bytes, over whatever was there.
  virtual net::Task<void> put(std::string key, std::string value) = 0;
  /// Also where there is none.
  virtual net::Task<void> remove(std::string key) = 0;
  /// The cheapest request that shows whether the service responds. By default a `stat`, which may find nothing.
  virtual net::Task<void> ping(std::string absent_key);
  /// Tries the credentials, for types where a lookup cannot tell wrong ones from a missing object.
  virtual net::Task<void> check_login();
  struct Requests {
    std::uint64_t succeeded = 0, failed = 0;
  };
  /// Since the start. Only the outermost layer counts them.
  virtual Requests requests() const { return {}; }
  /// Null unless it is a Hugging Face hub.
  virtual HubClient* hub() { return nullptr; }
  /// Null unless it is an upstream registry.
  virtual Registry* registry() { return nullptr; }
};

/// Sets Error::blame on a failure of a request to a backend.
Error blamed(Error error);

/// Whether a server gave no answer to a request that failed after `waited`. Callers often give up before a timeout.
bool was_silent(const Error& error, Duration waited);
/// What a request that changes something failed with: where no answer came, it may have happened.
Error of_change(Error error);
/// What is left of a small object. kTooLarge beyond.
net::Task<std::string> read_small(std::unique_ptr<Download> download, std::size_t bytes_max);
/// All that begins with `prefix`, which ends in '/'.
net::Task<void> remove_below(Backend& backend, std::string prefix);
/// Reads the object from its beginning and compares. kDigestMismatch.
net::Task<void> check_stored(Backend& backend, std::string key, std::uint64_t bytes, Digest digest);

}  // namespace kraken::backend
