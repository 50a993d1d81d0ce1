// Writes of other clusters. They are the registry's usual ones, with headers that say who replicates and which version
// a tag has there (src/core/tag_version.h).

#include "src/registry/oci/endpoint.h"
#include "src/registry/oci/handlers.h"

namespace kraken::registry {

net::Task<> Handlers::version(http::Exchange& exchange) {
  auto headers = base_headers();
  headers.add("Content-Type", "application/json");
  const std::string cluster = interfaces_.replicas == nullptr ? "" : interfaces_.replicas->cluster();
  if (!cluster.empty()) headers.add(std::string(kClusterHeader), cluster);
  return exchange.reply(200, std::move(headers), "{}");
}

Result<std::optional<Replicated>> parse_replicated(const http::RequestHead& request) {
  const std::string_view from = request.headers.first(kClusterHeader);
  if (from.empty()) return std::optional<Replicated>();
  if (!is_cluster_id(from))
    return fail(Code::kInvalidArgument, "invalid {}: expected a cluster ID of 32 hexadecimal digits", kClusterHeader);
  Replicated told{.from = std::string(from), .version = std::nullopt};
  if (const std::string_view text = request.headers.first(kTagVersionHeader); !text.empty()) {
    KR_TRY(told.version, TagVersion::parse(text));
  }
  return std::optional(std::move(told));
}

/// 201: the tag names this now. 200: it has a later value, which the answer names.
net::Task<> Handlers::take_tag(http::Exchange& exchange, Repository repository, TagName tag,
                               std::optional<Digest> manifest, Replicated told) {
  const auto stands =
      co_await interfaces_.replicas->take(repository, tag, manifest, std::move(told.from), *std::move(told.version));
  if (!stands) co_return co_await send(exchange, answer_of(stands.error(), kManifestErrors));
  if (const auto name = sha512_in(exchange); name && manifest)
    KR_CO_CHECK(co_await interfaces_.replicas->name(repository, tag, *manifest, *name));
  auto headers = base_headers();
  if (*stands) headers.add("Docker-Content-Digest", (*stands)->digest.str());
  const std::optional<Digest> named = *stands ? std::optional((*stands)->digest) : std::nullopt;
  const int done = manifest ? 201 : 202;
  co_return co_await exchange.reply(named == manifest ? done : 200, std::move(headers), "");
}

net::Task<> Handlers::take_delete(http::Exchange& exchange, Repository repository, Reference reference,
                                  Replicated told) {
  if (auto* tag = std::get_if<TagName>(&reference)) {
    if (told.version)
      co_return co_await take_tag(exchange, std::move(repository), std::move(*tag), std::nullopt, std::move(told));
    co_return co_await send(exchange,
                            refuse(400, "UNSUPPORTED", "a replicated tag deletion requires the tag's version"));
  }
  const auto dropped =
      co_await interfaces_.replicas->drop(std::move(repository), std::get<Digest>(reference), std::move(told));
  if (!dropped) co_return co_await send(exchange, answer_of(dropped.error(), kManifestErrors));
  co_return co_await exchange.reply(202, base_headers(), "");
}

net::Task<> Handlers::check_offer(http::Exchange& exchange, Repository repository, Reference reference,
                                  PushStamp push) {
  KR_CO_TRY(const bool is_late, co_await interfaces_.replicas->was_deleted_after(
                                    std::move(repository), std::move(reference), std::move(push)));
  co_return co_await exchange.reply(is_late ? 410 : 204, base_headers(), "");
}

}  // namespace kraken::registry
