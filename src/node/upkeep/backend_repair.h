#pragma once
// What the cluster has and a backend lacks: objects that somebody removed there, images from before the backend was
// configured. All records are compared with what the backend shows; what is missing gets a write-back task, as if it
// had just been pushed. One run at a time, on the node that was asked.
//
// Threads: the runner's loop. Lifetime: the runner stops before this and the references go.

#include <memory>
#include <string>

#include "src/node/catalog/catalog.h"
#include "src/node/jobs/runner.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/image.h"

namespace kraken::backend {
class Backends;
struct Place;
}  // namespace kraken::backend

namespace kraken::upkeep {

class BackendRepair {
 public:
  BackendRepair(catalog::Catalog& catalog, const backend::Backends& backends)
      : catalog_(catalog), backends_(backends) {}

  bool has_backends() const;
  /// kConflict: one runs. `dry_run`: nothing is changed.
  net::Task<> start(jobs::Runner& runner, std::string by, bool dry_run);
  /// Of the last run, as GET /repair/backends returns it.
  net::Task<std::string> status() const;

 private:
  struct Looked {
    Digest digest;
    std::string lost_by;  // the backend's name; empty: it is there
  };

  net::Task<void> run(jobs::Run& run);
  net::Task<void> compare_blobs(bool dry_run);
  net::Task<Looked> look(Digest digest, metadata::BlobRow row);
  net::Task<void> compare_tags(bool dry_run);
  net::Task<void> compare_untagged(bool dry_run);
  /// Whether a backend should have the manifest, and its record names none.
  net::Task<bool> is_unrecorded(Repository repository, Digest manifest);
  net::Task<bool> has_links(const backend::Place& place, Repository repository, metadata::ImageParts::Part manifest);
  net::Task<void> add_task(Repository repository, std::optional<metadata::state::NamedTag> tag, Digest manifest);
  net::Task<void> compare_tag(Repository repository, metadata::state::NamedTag tag, bool dry_run);
  std::uint64_t& count(const char* name) { return last_->record.counts[name]; }

  catalog::Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
  const backend::Backends& backends_;
  std::shared_ptr<jobs::Run> last_;
};

}  // namespace kraken::upkeep
