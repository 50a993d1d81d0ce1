#include "config/notifications.h"

#include <algorithm>

#include "config/address.h"
#include "config/as.h"
#include "config/expression.h"
#include "config/plaintext.h"

namespace kraken::config {
namespace {

Result<> check_endpoint_name(const std::string& name) {
  if (name.contains('\n')) return fail(Code::kInvalidArgument, "must be a single line");
  return {};
}

Result<> check_endpoint_url(const std::string& url) {
  if (url.starts_with("http://") || url.starts_with("https://")) return check_web_address(url);
  return fail(Code::kInvalidArgument, "must start with http:// or https://");
}

/// Docker's registry writes each header's value as a list of one.
Binding headers_binding(std::map<std::string, std::string>& headers) {
  as::NamedTrees printed;
  for (const auto& header : headers) printed.emplace_back(header.first, Tree::text("***"));
  const auto read = [&headers](const std::string& name, const Tree& tree, const ErrorScope& scope) -> Result<> {
    const Tree& value = tree.list.size() == 1 ? tree.list.front() : tree;
    if (name.empty() || (name + value.scalar).find_first_of("\r\n") != std::string::npos)
      return fail(Code::kInvalidArgument, "an HTTP header has a name, and is a single line");
    scope.accept(value, as::secret(headers[name]).read(value, scope));
    return {};
  };
  const Shape one_value{
      .kind = Kind::kText, .item = std::make_shared<const Shape>(Shape{.kind = Kind::kText}), .items_max = 1};
  return as::map(one_value, std::move(printed), "of names to values", read);
}

Fields ignore_fields(NotifiedEndpoint& endpoint) {
  return {
      {"mediatypes", as::separated(as::list(endpoint.ignored_media_types)), "Media types of manifests."},
      {"actions", as::choices(endpoint.ignored_actions, "action", {"push", "pull", "mount", "delete"}), "Actions."},
  };
}

Result<> check_endpoint(NotifiedEndpoint& endpoint, const std::vector<NotifiedEndpoint>& earlier) {
  if (endpoint.name.empty() || endpoint.url.empty()) return fail(Code::kInvalidArgument, "needs a name and a url");
  if (std::ranges::contains(earlier, endpoint.name, &NotifiedEndpoint::name))
    return fail(Code::kInvalidArgument, "is the second one named {}; rename one", endpoint.name);
  endpoint.threshold = std::max<std::uint32_t>(endpoint.threshold, 1);
  return check_plaintext(endpoint);
}

}  // namespace

Fields fields(NotifiedEndpoint& endpoint) {
  constexpr std::chrono::milliseconds kShortest(1);
  return {
      {"name", as::text(endpoint.name, check_endpoint_name), "Identifier in tasks, metrics and logs."},
      {"url", as::text(endpoint.url, check_endpoint_url), "Where events are sent."},
      {"headers", headers_binding(endpoint.headers), "Additional request headers."},
      {"timeout", as::duration(endpoint.timeout, kShortest), "Response timeout."},
      {"threshold", as::number(endpoint.threshold, {0, 1000}), "Consecutive failures after which `backoff` applies."},
      {"backoff", as::duration(endpoint.backoff, kShortest), "Pause between further attempts."},
      tls_field(endpoint.tls),
      plaintext_field(endpoint.plaintext),
      {"pulls", as::flag(endpoint.pulls), "Also send pull events."},
      {"repositories", as::list(endpoint.repositories, check_repository_pattern),
       "Repository patterns. If empty, all."},
      {"ignore", as::section(ignore_fields(endpoint)), "Events that are not sent."},
  };
}

Binding binding_of(std::vector<NotifiedEndpoint>& endpoints, std::uint64_t count_max) {
  return as::entries(endpoints, {.name = "webhook_endpoint",
                                 .subject = "an endpoint",
                                 .declare = fields,
                                 .check = check_endpoint,
                                 .count_max = count_max});
}

std::string without_secrets(std::string url) {
  const std::size_t host = url.find("//") + 2, path = url.find_first_of("/?#", host);
  if (path != url.npos && url.substr(path) != "/") url.replace(path, url.npos, "/***");
  return url;
}

}  // namespace kraken::config
