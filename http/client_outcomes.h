#pragma once
// The one place where nodes and agents count what their clients experience. A route's Need says whether it pulls or
// pushes, so new routes are counted without being listed here. Threads: any.

#include "http/headers.h"
#include "src/base/metrics.h"
#include "src/base/outcomes.h"

namespace kraken::http {

struct RequestEnd {
  bool was_authorized = false;
  bool client_failed = false;    // it hung up, stalled or sent a malformed body
  bool was_aborted = false;      // after the response had started
  std::uint64_t body_bytes = 0;  // of the response, as far as it was written
  std::string error{};           // the body of an error response, or why the response was aborted
};

class ClientOutcomes {
 public:
  void record(const http::Operation& request, int status, const RequestEnd& end);
  Traffic recent() const { return {.pulls = pulls_.window.recent(), .pushes = pushes_.window.recent()}; }

 private:
  struct Operation {
    explicit Operation(const char* name);
    OutcomeWindow window;
    metrics::Counter &ok, &failed, &client_error;
  };
  Operation pulls_{"pull"};
  Operation pushes_{"push"};
  metrics::Counter& pulled_bytes_ =
      metrics::counter("kraken_client_pulled_bytes_total", "Bytes of blobs and manifests that were sent to clients");
  metrics::Counter& passed_on_ = metrics::counter(
      "kraken_mirror_passed_on_total",
      "Requests for a manifest of another registry that were refused, so that the runtime asks that registry");
};

}  // namespace kraken::http
