#pragma once
// Imports tags, manifests, referrers and SHA-512 names from backends into the catalog (src/node/metadata/catalog.h).
//
// An imported tag follows its backend, and is still served during an outage. Each node checks a writable backend at
// most once a minute, and an upstream at each read (upstream_tags.h) unless `upstream_ttl` is set.
// Threads: any loop. Lifetime: the Workers stop before the references go.

#include "src/base/ttl_cache.h"
#include "src/net/workers.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/upstream_lists.h"
#include "src/node/blobs/backends/upstream_tags.h"
#include "src/node/blobs/runs.h"
#include "src/node/blobs/service.h"
#include "src/node/metadata/catalog.h"
#include "src/node/metadata/manifest_push.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

class BackendImporter final : public metadata::Importer {
 public:
  BackendImporter(const backend::Backends& backends, metadata::Client& metadata, Service& blobs, UpstreamLists& lists,
                  const backend::HubCatalog& hub, metadata::ManifestReader read, net::Workers& workers, net::Loop& loop,
                  Duration upstream_ttl)
      : backends_(backends),
        metadata_(metadata),
        blobs_(blobs),
        lists_(lists),
        hub_(hub),
        read_(std::move(read)),
        upstream_ttl_(upstream_ttl),
        scope_(workers, loop.executor(), net::StopStage::kLast) {}

  net::Task<metadata::TagFound> tag(Repository repository, TagName tag, metadata::TagFound known,
                                    metadata::Intent intent) override;
  net::Task<Digest> upstream_tag(QualifiedTag name) override;
  bool is_mirrored(const QualifiedTag& name) const override;
  Result<> check_writable(const Repository& repository) const override { return backends_.check_writable(repository); }
  net::Task<metadata::ManifestRow> manifest(Repository repository, Digest digest, metadata::Intent intent,
                                            bool is_listed) override;
  bool has_upstream(const Repository& repository) const override;
  net::Task<metadata::ImportedList> referrers(Repository repository, DigestName subject) override;
  net::Task<> history(QualifiedTag name) override;
  net::Task<> tags(Repository repository) override;
  net::Task<> manifests(Repository repository) override;
  net::Task<> blob(Repository repository, Digest digest) override {
    return blobs_.cache.restore(repository.str(), digest);
  }
  net::Task<Digest> alias(DigestName name) override;
  /// Looks an absent or imported tag up now, and commits its value. kNotFound leaves the tag as it is.
  net::Task<> refresh(QualifiedTag name);
  /// Asks the upstream whether it still has a cached image, under each of its names.
  net::Task<bool> can_fetch(metadata::state::ManifestUse image);

 private:
  using Work = std::function<net::Task<>()>;
  using Visitor = std::function<net::Task<>(std::string name)>;
  /// Runs `work` once for all concurrent callers. kPending after `patience`; it then continues, up to `timeout`.
  net::Task<> share(std::string key, Work work, Duration patience, Duration timeout);
  /// Visits each name below `prefix`, unless that succeeded recently.
  net::Task<> scan(const backend::Place& place, std::string prefix, Visitor visit);
  net::Task<> scan_now(const backend::Place& place, std::string prefix, Visitor visit);
  net::Task<> visit_tag(Repository repository, std::string name);
  net::Task<> visit_manifest(Repository repository, std::string hex);
  net::Task<> import_all(Repository repository, std::vector<std::string> hexes);
  net::Task<bool> can_fetch_model(const backend::Place& hub, metadata::state::ManifestUse model);

  // Tags of a writable backend.
  net::Task<metadata::TagFound> follow_writable(const backend::Place& place, QualifiedTag name,
                                                metadata::TagFound known, metadata::Intent intent);
  struct Lookup {
    Result<Digest> digest;
    bool is_late = false;  // its first caller had given up, so it also answers later ones
  };
  /// The backend's value. Concurrent callers share one request, which continues after they time out.
  net::Task<Digest> look_up(const backend::Place& place, QualifiedTag name, std::optional<Digest> current,
                            metadata::Intent intent);
  net::Task<> look_up_now(const backend::Place& place, QualifiedTag name, std::string key, std::shared_ptr<Run> run);
  /// What the tag should be now. `current` is what the catalog has.
  net::Task<std::optional<Digest>> resolve(const backend::Place& place, QualifiedTag name,
                                           std::optional<Digest> current, metadata::Intent intent);

  // Tags of an upstream.
  net::Task<metadata::TagFound> follow_upstream(const backend::Place& place, QualifiedTag name,
                                                metadata::TagFound known, metadata::Intent intent);
  net::Task<UpstreamTags::Answer> ask_upstream(const backend::Place& place, QualifiedTag name,
                                               metadata::TagFound known);
  /// Also takes a late answer, for which nobody may be waiting.
  net::Task<UpstreamTags::Answer> ask_upstream_now(const backend::Place& place, QualifiedTag name,
                                                   metadata::TagFound known, std::shared_ptr<Run> run);
  net::Task<> take_late_answer(const backend::Place& place, QualifiedTag name, metadata::TagFound known,
                               Result<Digest> answer);
  /// Brings the catalog in line with the upstream's answer, and returns what to serve.
  net::Task<metadata::TagFound> take_answer(const backend::Place& place, QualifiedTag name, metadata::TagFound known,
                                            Result<Digest> answer, metadata::Intent intent);
  /// Whether a cached tag stays although its upstream has deleted it.
  net::Task<bool> outlives_upstream(const backend::Place& place, QualifiedTag name);
  net::Task<metadata::TagFound> move_cached(const backend::Place& place, QualifiedTag name, metadata::TagFound known,
                                            std::optional<Digest> digest, metadata::Intent intent);

  /// `commit_tag`, shared, for as long as a caller with this intent waits. Without a digest it deletes the tag.
  net::Task<> await_commit(QualifiedTag name, metadata::TagFound known, std::optional<Digest> digest,
                           metadata::Intent intent);
  net::Task<> commit_tag(QualifiedTag name, std::optional<Digest> digest, metadata::Expectation expect);
  /// kNotFound unless the backend has the manifest for this repository.
  net::Task<> check_manifest(const backend::Place& place, Repository repository, Digest digest, bool is_listed);
  net::Task<std::string> read_manifest(Repository repository, Digest digest, bool is_listed);
  net::Task<> commit_manifest(metadata::ManifestPush push);
  /// The SHA-512 name of the manifest, if it was pushed by that.
  net::Task<std::optional<DigestName>> import_sha512(Repository repository, Digest digest);

  const backend::Backends& backends_;
  metadata::Client& metadata_;
  Service& blobs_;
  UpstreamLists& lists_;
  const backend::HubCatalog& hub_;
  const metadata::ManifestReader read_;
  const Duration upstream_ttl_;
  TtlCache<std::optional<Digest>> resolved_{10'000};  // by repository:tag
  TtlCache<Lookup> lookups_{10'000};                  // the same, and the catalog's value
  TtlCache<bool> scanned_{10'000};                    // by backend and prefix
  TtlCache<bool> warned_{1000};                       // by repository:tag
  UpstreamTags upstream_tags_{scope_};
  Runs runs_;
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::blobs
