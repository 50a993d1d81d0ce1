#pragma once
// Rules decide on a request before its handler runs. A server has one ordered list of them, and the first refusal or
// error is the response. A rule sees the Operation, and so never a path. Threads: any loop.

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/headers.h"
#include "src/net/task.h"

namespace kraken::http {

/// None: the request goes on.
using Refusal = std::optional<Answer>;

struct Rule {
  /// Runs for every request, so it must be cheap.
  std::function<bool(const Operation&)> applies;
  /// May complete the operation for the rules that follow.
  std::function<net::Task<Refusal>(Operation&)> decide;

  /// The place in the list where a request counts as authorized, and waits if the server is busy (seats.h,
  /// work_queue.h). The default is the end.
  static Rule wait_for_turn() { return {}; }
};
using Rules = std::vector<Rule>;

/// A request's entry in the audit log. Threads: one at a time.
class AuditEntry {
 public:
  virtual ~AuditEntry() = default;
  /// Adds what only the handler knows.
  virtual void note(const std::string& field, std::string_view value) = 0;
  /// Precedes the request's first change, which must not happen if this fails. The permission rule calls it, except on
  /// routes that authenticate callers themselves.
  virtual net::Task<void> begin() = 0;
  /// Precedes the response.
  virtual net::Task<void> finish(int status, const Headers& headers) = 0;
};

}  // namespace kraken::http
