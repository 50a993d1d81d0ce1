#pragma once
// What other clusters say of tags here, for the registry (src/node/metadata/replicated.h). Threads: any. What is passed
// to the constructor outlives it.

#include "src/node/metadata/aliases.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/replicated.h"
#include "src/registry/oci/registry.h"

namespace kraken::proxy {

class ClusterReplicas final : public registry::Replicas {
 public:
  explicit ClusterReplicas(metadata::Client& metadata) : metadata_(metadata) {}

  std::string cluster() const override { return metadata_.here().cluster; }
  net::Task<std::optional<registry::TagValue>> take(Repository repository, TagName tag, std::optional<Digest> manifest,
                                                    std::string from, TagVersion version) override {
    metadata::Told told{.repository = std::move(repository),
                        .tag = std::move(tag),
                        .manifest = manifest,
                        .version = std::move(version),
                        .from = std::move(from)};
    KR_CO_TRY(const auto row, co_await metadata::take_tag(metadata_, std::move(told)));
    if (!row) co_return std::nullopt;
    co_return registry::TagValue{row->digest, row->revision};
  }
  net::Task<Digest> tags_checksum(Repository repository, std::string after, std::uint32_t count) override {
    KR_CO_TRY(const auto page, co_await metadata_.list_tags(std::move(repository), std::move(after), count));
    co_return metadata::checksum_of(page.tags);
  }
  net::Task<> drop(Repository repository, Digest manifest, registry::Replicated told) override {
    const auto time_ms = told.version ? std::optional(told.version->push.time_ms) : std::nullopt;
    return metadata::drop_untagged(metadata_, std::move(repository), manifest, std::move(told.from), time_ms);
  }

  net::Task<bool> was_deleted_after(Repository repository, registry::Reference reference, PushStamp push) override {
    return metadata::was_deleted_after(metadata_, std::move(repository), std::move(reference), std::move(push));
  }

  net::Task<> name(Repository repository, TagName tag, Digest manifest, DigestName name) override {
    return metadata::name_pushed(metadata_, std::move(repository), manifest, {std::move(tag)}, std::move(name));
  }

 private:
  metadata::Client& metadata_;
};

}  // namespace kraken::proxy
