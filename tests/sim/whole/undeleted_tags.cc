#include "tests/sim/whole/undeleted_tags.h"

#include <fmt/format.h>

#include "src/core/manifest.h"
#include "src/node/catalog/catalog.h"
#include "src/node/catalog/undelete.h"
#include "tests/sim/whole/blobs.h"

namespace kraken::sim::whole {

using namespace metadata;

namespace {

constexpr uint64_t kUndeletedTags = 2;

Repository undeleted_repository() { return *Repository::parse("undeleted"); }

const Digest& config() {
  static const Digest digest = Digest::of("config of what is had back");
  return digest;
}

/// Every image here is the same but for its digest.
net::Task<std::string> read_image(Repository, Digest) {
  co_return fmt::format(R"({{"schemaVersion":2,"mediaType":"{}","config":{{"digest":"{}","size":100}},"layers":[]}})",
                        media_type::kOciManifest, config().str());
}

net::Task<void> push(Client& client, size_t node, TagName tag, Digest image) {
  for (const Digest& digest : {config(), image})
    KR_CO_CHECK(co_await push_blob(client, node, digest, metainfo_of(digest, 100, 100), undeleted_repository()));
  catalog::ManifestPush push;
  push.repository = undeleted_repository();
  push.manifest = image;
  push.media_type = media_type::kOciManifest;
  push.size = 100;
  push.references = {config()};
  push.tags = {std::move(tag)};
  catalog::Catalog catalog(client);
  KR_CO_CHECK(co_await catalog.put(std::move(push)));
  co_return Result<>();
}

Result<> unless_refused(const Error& error) {
  if (error.code == Code::kNotFound || error.code == Code::kConflict) return {};
  return std::unexpected(error);
}

}  // namespace

net::Task<void> change_undeleted(Client& client, size_t node, uint64_t number) {
  TagName tag = *TagName::parse(fmt::format("t{}", (number >> 8) % kUndeletedTags));
  if (number % 4 == 0)
    co_return co_await push(client, node, std::move(tag), Digest::of(fmt::format("image {}", number)));
  catalog::Catalog catalog(client, {read_image});
  if (number % 4 == 1) {
    const auto deleted = co_await catalog.delete_tag(undeleted_repository(), std::move(tag));
    co_return deleted ? Result<>() : unless_refused(deleted.error());
  }
  const auto back = co_await catalog::undelete(catalog, undeleted_repository(), std::move(tag));
  co_return back ? Result<>() : unless_refused(back.error());
}

void UndeletedTags::committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer,
                              bool first) {
  next_.committed(shard, index, envelope, answer, first);
  if (shard == kSystemShard || envelope.kind != group::Envelope::Kind::kCommand ||
      answer.verdict != group::Verdict::kApplied || !first)
    return;
  const auto command = state::decode_command(envelope.command);
  const auto outcome = state::decode_outcome(answer.result);
  if (!command || !outcome || !outcome->done()) return;
  if (const auto* put = std::get_if<state::PutManifest>(&*command); put && put->repository == undeleted_repository()) {
    for (const TagName& tag : put->tags) named(tag, put->manifest);
  } else if (const auto* retag = std::get_if<state::Retag>(&*command);
             retag && retag->repository == undeleted_repository()) {
    for (const TagName& tag : retag->tags) named(tag, retag->manifest);
  } else if (const auto* deleted = std::get_if<state::DeleteTag>(&*command);
             deleted && deleted->repository == undeleted_repository()) {
    tags_.erase(deleted->tag.str());
  }
}

void UndeletedTags::named(const TagName& tag, const Digest& manifest) {
  const bool is_undelete = !seen_.emplace(tag.str(), manifest).second;
  const auto [at, is_new] = tags_.try_emplace(tag.str(), manifest);
  if (is_undelete && !is_new)
    violated("26 undelete",
             fmt::format("{} was there, and named {}, when {} came back", tag.str(), at->second.str(), manifest.str()));
  at->second = manifest;
}

}  // namespace kraken::sim::whole
