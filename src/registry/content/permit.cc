#include "src/registry/content/permit.h"

#include "http/request_info.h"

namespace kraken::content {

Result<Permit> Permit::for_request(const http::RequestHead& head, const Name& name) {
  std::string text = std::visit([](const auto& one) { return one.str(); }, name);
  // Uber Kraken's clients may use REPOSITORY:TAG as a namespace.
  if (!http::may(head, http::Verb::kPull, std::string_view(text).substr(0, text.find(':'))))
    return fail(Code::kDenied, "no pull permission on {}", text);
  const Scope scope = std::holds_alternative<Repository>(name) ? Scope::kRepository : Scope::kNamespace;
  return Permit(std::move(text), scope, head.prepares_delete);
}

Result<Repository> Permit::repository() const {
  if (auto repository = Repository::parse(name_)) return repository;
  return fail(Code::kNotFound, "repository {:.128} not found", name_);
}

}  // namespace kraken::content
