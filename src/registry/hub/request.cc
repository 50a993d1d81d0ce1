#include "src/registry/hub/request.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <span>

#include "http/url.h"
#include "src/registry/hub/names.h"
#include "src/registry/oci/answers.h"

namespace kraken::hub {
namespace {

using Segments = std::span<const std::string>;

std::string joined(Segments segments) { return fmt::to_string(fmt::join(segments, "/")); }

bool is_one_of(std::string_view text, std::initializer_list<std::string_view> words) {
  return std::ranges::contains(words, text);
}

Request unsupported() {
  Request request;
  request.kind = Request::Kind::kUnsupported;
  return request;
}

std::string name_below(Segments prefix, const std::string& rest) {
  return prefix.empty() ? rest : joined(prefix) + "/" + rest;
}

/// The `kernels` package asks whether the hub trusts a kernel's publisher.
Request owner_request(Segments prefix, const std::string& owner) {
  Request request;
  request.kind = Request::Kind::kOwner;
  request.id = owner;
  request.name = name_below(prefix, fmt::format("kernels/{}/{}", owner, kOverview));
  return request;
}

/// `rest` is ID[/VERB[/REV[/DIR]]].
Request api_request(Segments prefix, const std::string& type, Segments rest) {
  const auto is_verb = [&](std::size_t at) {
    if (at + 1 == rest.size()) return is_one_of(rest[at], {"refs", "auth-check"});
    return at < rest.size() && is_one_of(rest[at], {"revision", "tree", "paths-info"});
  };
  const std::size_t id_size = is_verb(2) ? 2 : is_verb(1) ? 1 : rest.size();
  if (id_size == 0 || id_size > 2) return unsupported();
  Request request;
  request.id = joined(rest.first(id_size));
  request.name = name_below(prefix, type == "models" ? request.id : type + "/" + request.id);
  if (id_size == rest.size()) return request;
  if (id_size + 1 == rest.size()) {
    request.kind = rest.back() == "refs" ? Request::Kind::kRefs : Request::Kind::kAuthCheck;
    return request;
  }
  if (rest[id_size] != "tree") {
    if (rest[id_size] == "paths-info") request.kind = Request::Kind::kPaths;
    request.revision = joined(rest.subspan(id_size + 1));
    return request;
  }
  request.kind = Request::Kind::kTree;
  request.revision = rest[id_size + 1];
  request.path = joined(rest.subspan(id_size + 2));
  if (request.path.ends_with('/')) request.path.pop_back();
  return request;
}

/// The first keyword decides, because a file's path may contain any of them.
std::optional<Request> any_request(Segments all) {
  for (std::size_t at = 0; at + 1 < all.size(); ++at) {
    if (all[at] == "api" && is_one_of(all[at + 1], {"models", "datasets", "kernels"}))
      return api_request(all.first(at), all[at + 1], all.subspan(at + 2));
    if (all[at] == "api" && all[at + 1] == "organizations" && at + 4 == all.size() && all.back() == kOverview)
      return owner_request(all.first(at), all[at + 2]);
    if (at < 2 || at + 2 == all.size() || !is_one_of(all[at], {"resolve", "raw"}) ||
        is_one_of(all[at + 1], {"resolve", "raw"}))
      continue;
    // An owner may be called "raw".
    if (all[at] == "raw" && all[at + 2] == "resolve") continue;
    if (at > 3 && all[at - 3] == "spaces") return unsupported();
    Request request;
    request.kind = all[at] == "raw" ? Request::Kind::kRaw : Request::Kind::kFile;
    request.name = joined(all.first(at));
    request.revision = all[at + 1];
    request.path = joined(all.subspan(at + 2));
    return request;
  }
  const auto is_other_api = [](const std::string& first, const std::string& second) {
    return first == "api" && is_one_of(second, {"whoami-v2", "spaces", "repos", "collections", "papers", "users",
                                                "organizations", "buckets", "jobs", "validate-yaml"});
  };
  return std::ranges::adjacent_find(all, is_other_api) == all.end() ? std::nullopt : std::optional(unsupported());
}

}  // namespace

std::optional<Request> parse_request(std::string_view path) {
  if (registry::is_registry_path(path) ||
      (!path.contains("/api/") && !path.contains("/resolve/") && !path.contains("/raw/")))
    return std::nullopt;
  std::vector<std::string> segments;
  for (const auto part : std::views::split(path.substr(1), '/')) {
    auto segment = http::path_unescape(std::string_view(part));
    if (!segment) return std::nullopt;
    if (!segment->empty()) segments.push_back(*std::move(segment));
  }
  auto request = any_request(segments);
  if (!request || request->kind == Request::Kind::kUnsupported) return request;
  if (request->revision == "HEAD") request->revision = "main";
  auto repository = repository_of(request->name);
  if (!repository) return std::nullopt;
  request->repository = *std::move(repository);
  return request;
}

}  // namespace kraken::hub
