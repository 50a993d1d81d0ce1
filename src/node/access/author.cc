#include "src/node/access/author.h"

#include "http/request_info.h"
#include "src/node/access/known_subjects.h"

namespace kraken::access {

policy::Author author_of(const Gate* gate, const http::Operation& operation) {
  policy::Author author{.subject = operation.subject.name.empty() ? "node" : operation.subject.name,
                        .actor = http::actor_of(operation),
                        .now = system_clock().wall(),
                        .has_logins = gate != nullptr};
  author.administers = [&operation](std::string_view pattern) {
    return http::may(operation, http::Verb::kAdmin, pattern);
  };
  if (gate == nullptr) return author;
  author.patterns_granted_to = std::bind_front(&Gate::patterns_granted_to, gate);
  author.check_subject = [issuers = gate->issuers()](std::string_view one) { return check_subject(one, issuers); };
  author.is_in_users_file = std::bind_front(&Gate::is_in_users_file, gate);
  return author;
}

}  // namespace kraken::access
