#pragma once
// What the cluster has and a backend lacks: objects that somebody removed there, images from before the backend was
// configured. All records are compared with what the backend shows; what is missing gets a write-back task, as if it
// had just been pushed. One run at a time, on the node that was asked.
//
// Threads: any. Lifetime: stop() before the references go.

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "src/metadata/client.h"
#include "src/metadata/image.h"
#include "src/metadata/manifest_push.h"
#include "src/net/loop.h"
#include "src/net/scope.h"

namespace kraken::backend {
class Backends;
struct Place;
}  // namespace kraken::backend

namespace kraken::tasks {

class BackendRepair {
 public:
  struct Status {
    bool running = false;
    std::uint64_t blobs = 0;         // compared
    std::uint64_t blobs_lost = 0;    // recorded as there, and not
    std::uint64_t tags = 0;          // and manifests that have none
    std::uint64_t tags_missing = 0;  // or naming something else
    std::string error;               // with which the last run ended; empty: it came through
  };

  BackendRepair(metadata::Client& metadata, const backend::Backends& backends, metadata::ManifestReader read,
                net::Loop& loop)
      : metadata_(metadata), backends_(backends), read_(std::move(read)), scope_(loop.executor()) {}

  /// kConflict: one runs. `dry_run`: nothing is changed.
  Result<> start(bool dry_run);
  Status status() const;
  void stop() { scope_.stop_and_wait(); }

 private:
  struct Looked {
    Digest digest;
    std::string lost_by;  // the backend's name; empty: it is there
  };

  net::Task<void> run(bool dry_run);
  net::Task<void> compare_blobs(bool dry_run);
  net::Task<Looked> look(Digest digest, metadata::BlobRow row);
  net::Task<void> compare_tags(bool dry_run);
  net::Task<void> compare_untagged(bool dry_run);
  /// Whether a backend should have the manifest, and its record names none.
  net::Task<bool> is_unrecorded(Repository repository, Digest manifest);
  net::Task<bool> has_links(const backend::Place& place, Repository repository, metadata::ImageParts::Part manifest);
  net::Task<void> add_task(Repository repository, std::optional<metadata::state::NamedTag> tag, Digest manifest);
  net::Task<void> compare_tag(Repository repository, metadata::state::NamedTag tag, bool dry_run);
  template <class Change>
  void note(Change change) {
    const std::scoped_lock lock(mutex_);
    change(status_);
  }

  metadata::Client& metadata_;
  const backend::Backends& backends_;
  const metadata::ManifestReader read_;
  mutable std::mutex mutex_;
  Status status_;
  net::Scope scope_;  // last
};

}  // namespace kraken::tasks
