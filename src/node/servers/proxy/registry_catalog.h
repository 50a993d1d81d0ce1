#pragma once
// Presents the catalog through the interfaces of the OCI API, which agents implement too. It translates types and has
// no rule of its own. Threads: any loop. The catalog outlives it.

#include "src/node/catalog/catalog.h"

namespace kraken::proxy {

class RegistryCatalog final : public content::Manifests,
                              public registry::ManifestWriter,
                              public registry::Tags,
                              public registry::Referrers,
                              public registry::Aliases,
                              public registry::Replicas {
 public:
  explicit RegistryCatalog(catalog::Catalog& catalog) : catalog_(catalog) {}

  /// Returns all interfaces except those for pulls and mirrors.
  registry::Interfaces interfaces(const content::Store& store, registry::BlobWriter& writer) {
    return {&store, &writer, this, this, this, this, this};
  }

  net::Task<registry::PutOutcome> put(registry::ManifestPut put) override;
  net::Task<registry::RemoveOutcome> remove(Repository repository, registry::Reference reference,
                                            registry::Precondition precondition, RequestInfo request) override {
    return catalog_.remove(std::move(repository), std::move(reference), std::move(precondition), std::move(request));
  }
  net::Task<> keep(Repository repository, Digest manifest, RequestInfo request) override;
  net::Task<registry::Page> list(Repository repository, std::string after, std::size_t count) override;
  net::Task<registry::Page> catalog(std::string after, std::size_t count) override;
  net::Task<registry::ReferrersPage> list(Repository repository, DigestName subject,
                                          std::optional<DigestName> after) override {
    return catalog_.referrers(std::move(repository), std::move(subject), std::move(after));
  }
  net::Task<Digest> find(DigestName name) override;

  std::string cluster() const override { return catalog_.cluster_id(); }
  net::Task<std::optional<registry::TagValue>> take(Repository repository, TagName tag, std::optional<Digest> manifest,
                                                    std::string from, TagVersion version) override;
  net::Task<> drop(Repository repository, Digest manifest, registry::Replicated told) override;
  net::Task<Digest> tags_checksum(Repository repository, std::string after, std::uint32_t count) override;
  net::Task<bool> was_deleted_after(Repository repository, registry::Reference reference, PushStamp push) override;
  net::Task<> name(Repository repository, TagName tag, Digest manifest, DigestName name) override;

 private:
  net::Task<registry::ManifestContent> read(const content::Permit& permit, registry::Reference reference,
                                            content::Consistency consistency);
  net::Task<registry::ManifestContent> get(content::Permit permit, registry::Reference reference) override {
    return read(permit, std::move(reference), content::Consistency::kConfigured);
  }
  net::Task<registry::ManifestContent> get_stale(content::Permit permit, TagName tag) override {
    return read(permit, std::move(tag), content::Consistency::kStale);
  }
  net::Task<registry::ManifestContent> get_upstream(content::Permit permit, TagName tag) override {
    return read(permit, std::move(tag), content::Consistency::kUpstream);
  }
  net::Task<bool> is_absent_locally(content::Permit permit, registry::Reference reference) override;
  bool has_upstream(const Repository& repository) const override { return catalog_.has_upstream(repository); }

  catalog::Catalog& catalog_;
};

}  // namespace kraken::proxy
