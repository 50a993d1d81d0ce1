#include "src/registry/auth/review.h"

#include <algorithm>
#include <array>

#include "src/registry/auth/rules.h"
#include "src/registry/oci/answers.h"

namespace kraken::access {
namespace {

using http::Action;
using Who = http::Need::Who;

constexpr std::array kReviewedHeaders{"Authorization", "Host", "Accept"};

template <class Value>
using Named = std::pair<Value, std::string_view>;

// The last entry of each table stands for all that it lacks, and is the strictest.
constexpr std::array<Named<Who>, 5> kNeeds{{{Who::kAnybody, "none"},
                                            {Who::kLogin, "token"},
                                            {Who::kMonitor, "monitor"},
                                            {Who::kRight, "repository"},
                                            {Who::kNode, "admin"}}};
constexpr std::array<Named<Action>, 9> kActions{{{Action::kLogIn, "log_in"},
                                                 {Action::kShow, "show"},
                                                 {Action::kListRepositories, "list_repositories"},
                                                 {Action::kListReferrers, "list_referrers"},
                                                 {Action::kReadManifest, "read_manifest"},
                                                 {Action::kReadBlob, "read_blob"},
                                                 {Action::kPrefetch, "prefetch"},
                                                 {Action::kDeleteBlob, "delete_blob"},
                                                 {Action::kAdminister, "administer"}}};
constexpr std::array<Named<http::Api>, 3> kApis{
    {{http::Api::kOci, "oci"}, {http::Api::kHub, "hub"}, {http::Api::kUber, "uber"}}};

template <class Value, std::size_t kSize>
std::string wire_name(const std::array<Named<Value>, kSize>& table, Value value) {
  return std::string(std::ranges::find(table.begin(), table.end() - 1, value, &Named<Value>::first)->second);
}

template <class Value, std::size_t kSize>
Value value_named(const std::array<Named<Value>, kSize>& table, std::string_view name) {
  return std::ranges::find(table.begin(), table.end() - 1, name, &Named<Value>::second)->first;
}

http::Route route_of(const api::AccessReview& review) {
  http::Route route = http::kNoRoute;
  route.need = {.who = value_named(kNeeds, review.need), .verb = verb_of(review.verb).value_or(http::Verb::kAdmin)};
  route.action = value_named(kActions, review.action);
  route.api = value_named(kApis, review.api);
  if (!review.action.empty()) return route;
  // The agent has sent only the route's need.
  if (route.need.who == Who::kRight) route.action = Action::kShow;
  if (review.path.starts_with("/v2/_catalog")) route.action = Action::kListRepositories;
  if (registry::is_registry_path(review.path)) route.api = http::Api::kOci;
  return route;
}

}  // namespace

api::AccessReview Review::message() const {
  api::AccessReview review{.action = wire_name(kActions, head.route.action),
                           .api = wire_name(kApis, head.route.api),
                           .need = wire_name(kNeeds, head.route.need.who),
                           .verb = std::string(name_of(head.route.need.verb)),
                           .address = head.remote_address,
                           .method = head.method_name,
                           .path = head.path,
                           .query = head.query_string,
                           .repository = head.repository,
                           .certificate = certificate,
                           .form = form,
                           .local = is_local,
                           .secure = head.way.is_secure};
  for (const char* name : kReviewedHeaders)
    if (head.headers.has(name)) review.header_lines[name] = head.headers.first(name);
  return review;
}

Review Review::of(api::AccessReview message) {
  Review review{.head = {},
                .certificate = std::move(message.certificate),
                .form = std::move(message.form),
                .is_local = message.local};
  http::RequestHead& request = review.head;
  request.route = route_of(message);
  request.method = http::method_of(message.method);
  request.method_name = std::move(message.method);
  request.path = std::move(message.path);
  request.query_string = std::move(message.query);
  request.remote_address = std::move(message.address);
  request.repository = std::move(message.repository);
  request.way.is_secure = message.secure;
  for (const char* name : kReviewedHeaders)
    if (auto line = message.header_lines.extract(name)) request.headers.set(name, std::move(line.mapped()));
  return review;
}

api::AccessVerdict ReviewResult::message() const {
  if (!response) return {.allowed = true, .listable = listable};
  api::AccessVerdict verdict{.allowed = false, .status = response->status, .text = response->body};
  for (const http::Header& header : response->headers.all()) verdict.header_lines[header.name] = header.value;
  return verdict;
}

ReviewResult ReviewResult::of(api::AccessVerdict message) {
  if (message.allowed) return {.listable = std::move(message.listable)};
  http::Answer answer{.status = message.status, .headers = {}, .body = std::move(message.text)};
  for (const auto& [name, value] : message.header_lines) answer.headers.add(name, value);
  return {.response = std::move(answer)};
}

}  // namespace kraken::access
