#pragma once
// Who decides about a request before its route's handler sees it. A server without one answers whoever asks.
// Threads: any.

#include <optional>
#include <string>
#include <string_view>

#include "http/admission.h"
#include "http/headers.h"
#include "http/need.h"
#include "src/net/task.h"

namespace kraken::http {

/// A request's entry in the audit log. Threads: one at a time.
class AuditEntry {
 public:
  virtual ~AuditEntry() = default;
  /// Adds what only the handler knows.
  virtual void note(const std::string& field, std::string_view value) = 0;
  /// Precedes the request's first change, which must not happen if this fails. The guard calls it, except on routes
  /// that authenticate callers themselves.
  virtual net::Task<void> begin() = 0;
  /// Precedes the response.
  virtual net::Task<void> finish(int status, const Headers& headers) = 0;
};

class Guard {
 public:
  virtual ~Guard() = default;
  struct Verdict {
    std::optional<Answer> refusal = std::nullopt;  // nullopt: the request may go on
  };
  /// Who asks stays with `head`, for `may` and for the node that the request may be forwarded to.
  virtual net::Task<Verdict> judge(RequestHead& head, const Way& way, Need need) = 0;
  /// For a handler to which the path does not say all that is asked for. REQUIRES: judge() let `head` go on.
  virtual bool may(const RequestHead& head, Verb verb, std::string_view repository) const {
    return !head.permits || head.permits(verb, repository);
  }
};

}  // namespace kraken::http
