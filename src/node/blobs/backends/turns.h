#pragma once
// The nodes take turns at work that needs a backend, so that a sick node fails no request that a dead one would not.
// Every failure of a node passes the turn on. Only what all nodes would repeat ends the turns (Error::blame).

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::blobs {

/// The nodes that recently had no access to a backend while another node had. Threads: any.
class Outsiders {
 public:
  static constexpr Duration kRememberFor = std::chrono::seconds(30);

  void add(const std::string& backend, const std::string& label);
  /// Moves them to the end of `labels`, and otherwise keeps the order.
  void put_last(const std::string& backend, std::vector<std::string>& labels);

 private:
  std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, MonotonicTime> until_;  // by backend and label; guarded by mutex_
};

/// The turns of one request. Threads: one at a time.
///
///   while (const auto label = turns.next())
///     if (auto result = co_await ask(*label); turns.take(result)) co_return result;
///   co_return turns.failure();
class Turns {
 public:
  /// A client that has waited so long for a silent backend gets its error, and can use another registry.
  static constexpr Duration kSilenceMax = std::chrono::seconds(2);

  /// `labels` has the best node first. `backend` is empty if this node knows none for the request.
  Turns(std::vector<std::string> labels, std::string backend, Outsiders& outsiders);

  /// Returns the node whose turn it is, or none if the request has failed.
  std::optional<std::string> next();
  /// Takes the result of that node, and returns whether it is a success.
  template <class T>
  bool take(const Result<T>& result) {
    result ? succeeded() : failed(result.error());
    return result.has_value();
  }
  /// Returns the error that ended the turns. If they ran out, a full disk is preferred, because the blob can still be
  /// passed through. Next is the error of a backend, and then the first.
  std::unexpected<Error> failure() const { return std::unexpected(failure_); }

 private:
  void succeeded();
  void failed(Error error);
  bool is_final(const Error& error) const;

  std::vector<std::string> labels_;
  const std::string backend_;
  Outsiders& outsiders_;
  std::size_t taken_ = 0;
  MonotonicTime turn_began_{};
  std::vector<std::string> without_access_;
  bool has_ended_ = false;
  Error failure_{Code::kUnavailable, "no node can be asked for the blob"};
};

/// Whether the error is a failure of the node that gave it, rather than an answer or the failure of a backend.
bool is_failure_of_node(const Error& error);

}  // namespace kraken::blobs
