#include "src/hub/request.h"

#include <fmt/ranges.h>

#include <ranges>
#include <span>

#include "http/url.h"
#include "src/hub/names.h"
#include "src/registry/answers.h"

namespace kraken::hub {
namespace {

using Segments = std::span<const std::string>;

std::string joined(Segments segments) { return fmt::to_string(fmt::join(segments, "/")); }

/// `rest` is ID[/revision/REV] or ID/tree/REV[/DIR].
std::optional<Request> api_request(Segments prefix, bool is_dataset, Segments rest) {
  const auto is_verb = [&](std::size_t at) {
    return at + 1 < rest.size() && (rest[at] == "revision" || rest[at] == "tree");
  };
  const std::size_t id_size = is_verb(2) ? 2 : is_verb(1) ? 1 : rest.size();
  if (id_size > 2) return std::nullopt;
  Request request;
  request.id = joined(rest.first(id_size));
  request.name = joined(prefix) + (prefix.empty() ? "" : "/") + (is_dataset ? "datasets/" : "") + request.id;
  if (id_size == rest.size()) return request;
  if (rest[id_size] == "revision") {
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
  for (std::size_t at = 0; at + 2 < all.size(); ++at) {
    if (all[at] == "api" && (all[at + 1] == "models" || all[at + 1] == "datasets"))
      return api_request(all.first(at), all[at + 1] == "datasets", all.subspan(at + 2));
    if (at < 2 || all[at] != "resolve" || all[at + 1] == "resolve") continue;
    Request request;
    request.kind = Request::Kind::kFile;
    request.name = joined(all.first(at));
    request.revision = all[at + 1];
    request.path = joined(all.subspan(at + 2));
    return request;
  }
  return std::nullopt;
}

}  // namespace

std::optional<Request> parse_request(std::string_view path) {
  if (registry::is_registry_path(path) || (!path.contains("/api/") && !path.contains("/resolve/"))) return std::nullopt;
  std::vector<std::string> segments;
  for (const auto part : std::views::split(path.substr(1), '/')) {
    auto segment = http::path_unescape(std::string_view(part));
    if (!segment) return std::nullopt;
    if (!segment->empty()) segments.push_back(*std::move(segment));
  }
  auto request = any_request(segments);
  auto repository = repository_of(request ? request->name : "");
  if (!repository) return std::nullopt;
  request->repository = *std::move(repository);
  return request;
}

}  // namespace kraken::hub
