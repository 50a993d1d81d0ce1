#include "src/registry/auth/review.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "src/node/access/decision.h"
#include "src/registry/oci/answers.h"

namespace kraken::access {
namespace {

using nlohmann::json;
using Who = http::Need::Who;

constexpr std::array kReviewedHeaders{"Authorization", "Host", "Accept"};
using NamedNeed = std::pair<Who, std::string_view>;
constexpr std::array<NamedNeed, 5> kNeeds{{{Who::kAnybody, "none"},
                                           {Who::kLogin, "token"},
                                           {Who::kMonitor, "monitor"},
                                           {Who::kRight, "repository"},
                                           {Who::kNode, "admin"}}};

/// Anything unknown requires an administrator.
const NamedNeed& find_need(const auto& value, auto member) {
  return *std::ranges::find(kNeeds.begin(), kNeeds.end() - 1, value, member);
}

/// Agents send a route's need. Its API and action must be inferred, since the agent may run another release.
http::Route route_of(const json& review) {
  const std::string path = review.value("path", "");
  http::Route route = http::kNoRoute;
  route.need = {.who = find_need(review.value("need", ""), &NamedNeed::second).first,
                .verb = verb_of(review.value("verb", "")).value_or(http::Verb::kAdmin)};
  route.action = route.need.who == Who::kRight ? http::Action::kShow : http::Action::kAdminister;
  if (path.starts_with("/v2/_catalog")) route.action = http::Action::kListRepositories;
  if (registry::is_registry_path(path)) route.api = http::Api::kOci;
  return route;
}

std::string serialized(const json& value) { return value.dump(-1, ' ', false, json::error_handler_t::replace); }

}  // namespace

std::string Review::encode() const {
  json headers = json::object();
  for (const char* name : kReviewedHeaders)
    if (head.headers.has(name)) headers[name] = head.headers.first(name);
  json review{{"method", head.method_name},
              {"path", head.path},
              {"query", head.query_string},
              {"address", head.remote_address},
              {"headers", std::move(headers)},
              {"need", find_need(head.route.need.who, &NamedNeed::first).second},
              {"verb", name_of(head.route.need.verb)},
              {"repository", head.repository},
              {"secure", head.way.is_secure},
              {"certificate", certificate},
              {"form", form}};
  if (is_local) review["local"] = true;
  return serialized(review);
}

Result<Review> Review::decode(std::string_view text) try {
  const json in = json::parse(text);
  Review out{.head = {}, .certificate = in.value("certificate", ""), .form = in.value("form", "")};
  out.is_local = in.value("local", false);
  out.head.method_name = in.value("method", "");
  out.head.method = http::method_of(out.head.method_name);
  out.head.path = in.value("path", "");
  out.head.route = route_of(in);
  out.head.way.is_secure = in.value("secure", false);
  out.head.query_string = in.value("query", "");
  out.head.remote_address = in.value("address", "");
  out.head.repository = in.value("repository", "");
  for (const char* name : kReviewedHeaders)
    if (in.at("headers").contains(name)) out.head.headers.set(name, in.at("headers").value(name, ""));
  return out;
} catch (const json::exception&) {
  return fail(Code::kInvalidArgument, "malformed access review");
}

std::string ReviewResult::encode() const {
  if (!response) return serialized({{"allowed", true}, {"listable", listable}});
  json headers = json::object();
  for (const http::Header& header : response->headers.all()) headers[header.name] = header.value;
  return serialized(
      {{"allowed", false}, {"status", response->status}, {"headers", std::move(headers)}, {"body", response->body}});
}

Result<ReviewResult> ReviewResult::decode(std::string_view text) try {
  const json in = json::parse(text);
  if (in.at("allowed").get<bool>()) return ReviewResult{.listable = in.at("listable").get<std::vector<std::string>>()};
  if (!in.at("status").is_number_integer()) return fail(Code::kInvalidArgument, "malformed access review status");
  http::Answer answer{.status = in.at("status").get<int>(), .headers = {}, .body = in.value("body", "")};
  for (const auto& header : in.at("headers").items())
    answer.headers.add(header.key(), header.value().get<std::string>());
  return ReviewResult{.response = std::move(answer)};
} catch (const json::exception&) {
  return fail(Code::kInvalidArgument, "malformed access review result");
}

std::string TrustUpdate::encode() const {
  return serialized({{"keys", revocations.keys}, {"names", revocations.names}, {"nodes", nodes}});
}

Result<TrustUpdate> TrustUpdate::decode(std::string_view text) try {
  const json in = json::parse(text);
  TrustUpdate out;
  in.at("keys").get_to(out.revocations.keys);
  in.at("nodes").get_to(out.nodes);
  for (const auto& name : in.at("names").items())
    out.revocations.names[name.key()] = name.value().is_number_integer() ? name.value().get<std::int64_t>() : INT64_MAX;
  return out;
} catch (const json::exception&) {
  return fail(Code::kInvalidArgument, "malformed revocation list");
}

}  // namespace kraken::access
