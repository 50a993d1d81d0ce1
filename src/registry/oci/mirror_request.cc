#include "src/registry/oci/mirror_request.h"

#include "src/base/text.h"

namespace kraken::registry {
namespace {

constexpr std::string_view kMirrorPath = "kraken--mirror/";
constexpr std::string_view kDigestsPath = "kraken--digests/";
constexpr std::string_view kPortSeparator = "__";

bool has_mirror_path(std::string_view name) { return name.starts_with(kMirrorPath) || name.starts_with(kDigestsPath); }

std::string_view named_host(const http::Operation& request) {
  return request.registry.empty() ? request.headers.first(kRegistryHeader) : std::string_view(request.registry);
}

bool is_for_docker_hub(const http::Operation& request) {
  return request.headers.first("Host").starts_with(kDockerHubMirrorHost);
}

}  // namespace

std::string mirror_path(std::string host, bool resolves_tags) {
  if (const auto colon = host.rfind(':'); colon != std::string::npos) host.replace(colon, 1, kPortSeparator);
  host = lower_case(host);
  return std::string(resolves_tags ? kMirrorPath : kDigestsPath) + (Repository::parse(host) ? host : "any");
}

bool names_registry(const http::Operation& request) {
  return request.route.api == http::Api::kOci && request.is_read() && !request.repository.empty() &&
         (!named_host(request).empty() || has_mirror_path(request.repository) || is_for_docker_hub(request));
}

net::Task<std::optional<Repository>> resolve_mirror(Mirrors& mirrors, const http::Operation& request) {
  std::string name = request.repository;
  std::string host(named_host(request));
  const bool is_upstream_only =
      has_mirror_path(name) || is_for_docker_hub(request) || request.headers.has(kUpstreamOnlyHeader);
  if (name.starts_with(kDigestsPath) && !request.object.contains(':'))
    co_return fail(Code::kNotFound, "this path serves only digests");
  if (has_mirror_path(name)) {
    name.erase(0, name.find('/') + 1);
    const std::size_t slash = name.find('/');
    if (slash == std::string::npos) co_return fail(Code::kNotFound, "the path names no repository");
    if (host.empty()) host = name.substr(0, slash);
    if (const auto port = host.rfind(kPortSeparator); port != std::string::npos)
      host.replace(port, kPortSeparator.size(), ":");
    name.erase(0, slash + 1);
  } else if (host.empty()) {
    host = "docker.io";
  }
  KR_CO_TRY(Repository repository, Repository::parse(name));
  auto found = co_await mirrors.find(host, std::move(repository));
  // Unlike a tag, a digest means the same in every registry.
  if (!found && found.error().code == Code::kUnavailable && request.object.contains(':')) {
    KR_CO_TRY(const bool may_be_own, co_await mirrors.may_be_own(host));
    if (may_be_own) found = std::optional<Repository>();
  }
  KR_CO_TRY(auto local, std::move(found));
  if (local ? has_mirror_path(local->str()) : is_upstream_only)
    co_return fail(Code::kNotFound, "this registry is not mirrored");
  co_return local;
}

}  // namespace kraken::registry
