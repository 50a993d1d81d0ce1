#include "src/node/replication/referrers_tag.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/json.h"
#include "src/core/manifest.h"
#include "storage/backend/http_service.h"

namespace kraken::replication {
namespace {

std::string referrers_tag(const DigestName& subject) {
  constexpr std::size_t kLength = std::string_view("sha256-").size() + 64;  // a SHA-512 is truncated
  std::string tag = subject.str().substr(0, kLength);
  std::ranges::replace(tag, ':', '-');
  return tag;
}

nlohmann::json descriptor_of(const Manifest& manifest, const DigestName& name, std::size_t size) {
  nlohmann::json descriptor{{"mediaType", manifest.media_type}, {"digest", name.str()}, {"size", size}};
  if (!manifest.artifact_type.empty()) descriptor["artifactType"] = manifest.artifact_type;
  if (auto annotations = json_or_null(manifest.annotations); annotations.is_object())
    descriptor["annotations"] = std::move(annotations);
  return descriptor;
}

}  // namespace

net::Task<void> ReferrersTags::add(Repository repository, DigestName name, std::string body) {
  return update(std::move(repository), name, std::move(body), true);
}

net::Task<void> ReferrersTags::remove(Repository repository, DigestName name) {
  KR_CO_TRY(auto manifest, co_await fetch(repository, name.str()));
  if (!manifest) co_return Result<>();
  co_return co_await update(std::move(repository), name, std::move(manifest->body), false);
}

net::Task<std::optional<ReferrersTags::Fetched>> ReferrersTags::fetch(Repository repository, std::string reference) {
  auto request = request_of(http::Method::kGet, server_.path(repository, "manifests/" + reference));
  request.headers = backend::accepting_manifests();
  auto response = co_await server_.ask_well(std::move(request), repository.str());
  if (!response && response.error().code == Code::kNotFound) co_return std::nullopt;
  if (!response) co_return std::unexpected(std::move(response).error());
  KR_CO_TRY(std::string body, co_await response->read_all(kManifestBytesMax));
  co_return Fetched{std::move(body), std::string(response->headers.first("ETag"))};
}

net::Task<bool> ReferrersTags::has_api(Repository repository, DigestName subject) {
  auto request = request_of(http::Method::kGet, server_.path(repository, "referrers/" + subject.str()));
  auto response = co_await server_.ask_well(std::move(request), repository.str());
  if (!response && (backend::may_pass(response.error()) || response.error().code == Code::kCancelled))
    co_return std::unexpected(std::move(response).error());
  if (!response) co_return false;
  KR_CO_CHECK(co_await backend::discard_body(*response));
  co_return response->headers.first("Content-Type").starts_with(media_type::kOciIndex);
}

net::Task<void> ReferrersTags::update(Repository repository, DigestName name, std::string body, bool is_listed) {
  const auto manifest = Manifest::parse(body, "");
  if (!manifest || !manifest->subject) co_return Result<>();
  const DigestName subject = manifest->subject->sha512.value_or(DigestName(manifest->subject->digest));
  KR_CO_TRY(const bool is_indexed, co_await has_api(repository, subject));
  if (is_indexed) co_return Result<>();

  KR_CO_TRY(const auto permit, co_await updating_.acquire(std::chrono::minutes(1)));
  const std::string tag = referrers_tag(subject);
  KR_CO_TRY(const auto current, co_await fetch(repository, tag));
  nlohmann::json index{{"schemaVersion", 2}, {"mediaType", media_type::kOciIndex}};
  if (current) {
    const auto parsed = Manifest::parse(current->body, "");
    index = parsed && parsed->is_index ? json_or_null(current->body) : nlohmann::json();
    if (!index.is_object())
      co_return fail(Code::kConflict, "tag {} at {} is not an index, so it cannot list referrers; delete it there", tag,
                     server_.host());
  }
  nlohmann::json& entries = index["manifests"];
  if (!entries.is_array()) entries = nlohmann::json::array();
  const auto entry = std::find_if(entries.begin(), entries.end(), [&](const auto& one) {
    return one.contains("digest") && one.at("digest") == name.str();
  });
  if ((entry != entries.end()) == is_listed) co_return Result<>();
  if (is_listed) {
    entries.push_back(descriptor_of(*manifest, name, body.size()));
  } else {
    entries.erase(entry);
  }

  auto request = request_of(http::Method::kPut, server_.path(repository, "manifests/" + tag));
  request.headers.set("Content-Type", std::string(media_type::kOciIndex));
  if (current && current->etag.starts_with('"')) request.headers.set("If-Match", current->etag);
  request.body = index.dump();
  KR_CO_TRY(auto response, co_await server_.ask_well(std::move(request), repository.str()));
  co_return co_await backend::discard_body(response);
}

}  // namespace kraken::replication
