#pragma once
// Starts a job on a node and follows its output. Threads: one at a time.

#include <functional>

#include "tools/admin_session.h"

namespace kraken::tools {

/// Returns the JSON line that has the key `end`, and passes each line before it to `each`. It reconnects for a minute
/// after a lost connection. Ctrl-C cancels the job.
Result<std::string> follow_job(const AdminSession& cluster, const api::Call<api::JobOutput>& start,
                               const std::string& end, const std::function<void(const std::string& line)>& each);

/// The line itself is the JSON of this value. It is also the text, unless it is a `Line`.
template <class Line>
Value job_line(const std::string& line, std::string (*text_of_line)(const Line&)) {
  const Result<Line> parsed = parse_message<Line>(line);
  return {parsed ? text_of_line(*parsed) : line + "\n", line};
}

}  // namespace kraken::tools
