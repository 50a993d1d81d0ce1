#include "src/registry/oci/pull_report.h"

#include <algorithm>

#include "http/request_info.h"
#include "http/url.h"

namespace kraken::registry {
namespace {

/// As in a heartbeat. The text reaches terminals, logs and keys.
bool is_plain_name(std::string_view text) {
  return !text.empty() && text.size() <= 255 && std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

}  // namespace

RequestInfo puller_of(const http::RequestHead& head) {
  using enum http::Subject::Kind;
  RequestInfo request = http::info_of(head);
  // These two would describe the report, and not the pull.
  if (head.route.api == http::Api::kUber || head.headers.has(kPullHeader)) request.host = request.method = "";
  const auto& [kind, subject] = head.subject;
  request.subject = subject;
  if (kind != kAgent && kind != kUnchecked) return request;
  if (kind == kAgent) request.agent = subject.substr(subject.find(':') + 1);
  for (const auto& [key, value] : http::parse_query(head.headers.first(kAgentHeader))) {
    if (!is_plain_name(value)) continue;
    if (key == "name") request.agent = value;
    if (key == "address" && !value.contains(' ')) request.address = value;
  }
  return request;
}

}  // namespace kraken::registry
