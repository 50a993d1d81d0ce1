#include "src/registry/oci/rules.h"

#include "http/request_info.h"
#include "src/registry/oci/handlers.h"
#include "src/registry/oci/mirror_request.h"

namespace kraken::registry {
namespace {

using http::Operation;

net::Task<http::Refusal> select_mirror(Mirrors& mirrors, Operation& operation) {
  KR_CO_TRY(const auto local, co_await resolve_mirror(mirrors, operation));
  operation.mirror = local ? Operation::Mirror::kUpstream : Operation::Mirror::kOtherRegistry;
  if (local) operation.repository = local->str();
  co_return std::nullopt;
}

net::Task<http::Refusal> deny_mirror(const Operation& operation) {
  co_return fail(Code::kDenied, "this request needs the pull permission on {}", operation.repository);
}

net::Task<http::Refusal> find_alias(Aliases& aliases, Operation& operation) {
  const auto content = co_await aliases.find(DigestName::parse(operation.object).value());
  const bool is_blob = operation.route.names_blob();
  if (content) {
    operation.content = *content;
    co_return std::nullopt;
  }
  if (content.error().code != Code::kNotFound)
    co_return answer_of(content.error(), is_blob ? kBlobErrors : kManifestErrors);
  co_return is_blob ? refuse(404, "BLOB_UNKNOWN", "blob not found: " + operation.object)
                    : manifest_unknown(operation.repository, operation.object);
}

}  // namespace

http::Rule mirror_rule(Mirrors& mirrors) {
  return {
      [](const Operation& operation) { return names_registry(operation) && Repository::parse(operation.repository); },
      std::bind_front(select_mirror, std::ref(mirrors))};
}

http::Rule mirror_permission_rule() {
  return {[](const Operation& operation) {
            return operation.mirror == Operation::Mirror::kUpstream &&
                   !may(operation, http::Verb::kPull, operation.repository);
          },
          deny_mirror};
}

http::Rule alias_rule(Aliases& aliases) {
  return {[](const Operation& operation) {
            using enum http::Action;
            return operation.route.api == http::Api::kOci && operation.object.starts_with("sha512:") &&
                   http::Actions(kReadBlob, kReadManifest, kDeleteBlob, kDeleteManifest).has(operation.route.action) &&
                   DigestName::parse(operation.object);
          },
          std::bind_front(find_alias, std::ref(aliases))};
}

}  // namespace kraken::registry
