#pragma once
// A Hugging Face hub as a read-only backend, with the keys of an upstream registry (layout.h). A hub has no manifests
// and cannot serve by digest, so the cluster's catalog supplies both. Threads: any loop.

#include <atomic>

#include "src/core/names.h"
#include "storage/backend/huggingface/hub_client.h"

namespace kraken::backend {

class HubCatalog {
 public:
  struct Location {
    HubRevision revision;
    HubFile file;
  };
  virtual ~HubCatalog() = default;
  /// The manifest of the revision that the tag stands for. The cluster has it when this returns.
  virtual net::Task<Digest> resolve(HubClient& hub, QualifiedTag name) = 0;
  /// Whether the tag stands for a commit or a part of one, and so never moves.
  virtual bool names_commit(const TagName& tag) const = 0;
  /// Whether the hub has answered, and `resolve` is importing the commit that it named.
  virtual bool is_importing(const QualifiedTag& name) const = 0;
  /// kNotFound unless the blob is a file of one of the repository's imported revisions.
  virtual net::Task<Location> locate(HubClient& hub, Repository repository, Digest digest) = 0;
  /// The hub no longer has that commit, so `locate` should name another.
  virtual void avoid(const HubRevision& revision) = 0;
};

/// Backends are set up before the catalog. The CLI's have none, and find nothing.
struct HubLink {
  std::atomic<HubCatalog*> catalog = nullptr;
};

class HuggingFace final : public Backend {
 public:
  HuggingFace(HubClient hub, std::shared_ptr<const HubLink> link) : hub_(std::move(hub)), link_(std::move(link)) {}

  /// Generated manifests and configs are not found, which keeps them from being evicted.
  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  /// Of a tag: its manifest's digest.
  net::Task<std::string> read_small(std::string key, std::size_t bytes_max) override;
  /// Empty: only imported revisions are listed.
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<> ping(std::string) override { return hub_.ping(); }
  net::Task<> check_login() override { return hub_.check_token(); }
  HubClient* hub() override { return &hub_; }
  // kUnsupported.
  net::Task<> write(std::string key, File file) override;
  net::Task<> put(std::string key, std::string value) override;
  net::Task<> remove(std::string key) override;

 private:
  Result<HubCatalog*> catalog() const;
  net::Task<HubCatalog::Location> locate(std::string key);
  /// From any commit that still has the file.
  net::Task<http::ClientResponse> download(std::string key, std::string range);

  HubClient hub_;
  const std::shared_ptr<const HubLink> link_;
};

}  // namespace kraken::backend
