#include "http/request_info.h"

namespace kraken::http {
namespace {

std::string bounded_field(std::string_view text) { return std::string(text.substr(0, 256)); }

}  // namespace

bool is_sent_by_node(const Operation& head) {
  if (head.is_from_node || head.route.action == Action::kCoordinate) return true;
  return head.subject.kind == Subject::Kind::kUnchecked && head.headers.has(kUserHeader);
}

std::string_view user_of(const Operation& head) {
  const std::string_view named = is_sent_by_node(head) ? head.headers.first(kUserHeader) : std::string_view();
  if (!named.empty()) return named;
  return head.subject.name.empty() ? head.remote_address : head.subject.name;
}

std::string actor_of(const Operation& head) {
  const auto& [kind, name] = head.subject;
  return bounded_field(kind == Subject::Kind::kUser ? name.substr(name.find(':') + 1) : name);
}

bool may(const Operation& head, Verb verb, std::string_view repository) {
  return !head.permits || head.permits(verb, repository);
}

Result<> check_admin(const Operation& head, std::string_view repositories) {
  if (may(head, Verb::kAdmin, repositories)) return {};
  return fail(Code::kDenied, "{} does not have admin permission on {:.255}", head.subject.name, repositories);
}

RequestInfo info_of(const RequestHead& head, TagAction action) {
  return {.id = head.trace_id,
          .address = head.remote_address,
          .host = bounded_field(head.headers.first("Host")),
          .method = head.method_name,
          .user_agent = bounded_field(head.headers.first("User-Agent")),
          .actor = actor_of(head),
          .action = action};
}

}  // namespace kraken::http
