#pragma once
// A place that holds backups: its owner, its sets and their shared blobs (docs/formats/backup.md).
// Threads: the job's loop.

#include <set>

#include "src/node/backup/store.h"

namespace kraken::backup {

inline constexpr const char* kSetsPrefix = "kraken-backup/";
inline constexpr const char* kBlobsPrefix = "docker/registry/v2/blobs/sha256/";

std::string blob_key(const Digest& digest);
/// Sorts by time.
std::string new_set_id();
Marker own_marker(const Cluster& cluster);
/// Of ca.crt in tls.dir, or empty. Blocks.
std::string ca_sha256(const Cluster& cluster);

/// A set's directory, and the results of its checks. Times are Unix seconds; 0 is never.
struct Listed {
  std::string id;
  std::uint64_t started_at = 0;
  Result<Set> set = {};  // kNotFound: incomplete. kCorrupt. kUnsupported: a newer format
  std::uint64_t verified_at = 0;
  std::uint64_t drilled_at = 0;
  bool damaged = false;

  bool is_incomplete() const { return !set && set.error().code == Code::kNotFound; }
  std::string_view state() const;
};

/// Returns the complete set that the request selects. `sets` is newest first, and errors name `location`.
Result<Set> select_set(const std::vector<Listed>& sets, const Request& request, std::string_view location);

/// A set's parts, downloaded and verified.
struct Contents {
  Parts repositories, blobs, aliases, settings;
  std::vector<std::string> damage;                   // a message for each part that is left out
  bool lacks_blobs = false, lacks_settings = false;  // such a part is among them
};

class Location {
 public:
  enum class Access : std::uint8_t {
    kRead,
    kChange,  // requires that this cluster owns the location, or may take it over
    kCreate,  // the same, or that it is unused
  };
  /// The request's location, or else the configured one.
  static net::Task<Location> open(Job& job, Access access);

  const std::string& name() const { return name_; }
  bool is_configured() const { return name_ == job_->cluster.config.backup.to.name(); }
  const Marker& owner() const { return owner_; }
  Store& store() const { return *store_; }

  /// Whether it passes to this cluster: its owner is the one that was restored, and has written nothing since.
  net::Task<bool> is_inherited() const;

  /// Newest first.
  net::Task<std::vector<Listed>> list() const;
  /// The complete set that the request selects.
  net::Task<Set> select() const;
  /// Loads the parts whose names start with `prefix`.
  net::Task<Contents> load(const Set& set, std::string prefix = "") const;

  /// kNotFound or kCorrupt unless the blob is there with its size.
  net::Task<> check_size(const BlobRecord& blob) const;

  net::Task<> begin_set(std::string id) const;
  net::Task<PartInfo> write_part(std::string key, Part part) const;
  /// Makes everything durable, then writes set.json.
  net::Task<> complete_set(const Set& set) const;
  net::Task<> remove_set(std::string id) const;

  /// Records that a set was "verified", "damaged" or "drilled", or that the blob with this hexadecimal digest is
  /// "damaged". In a read-only location or another cluster's, it only sends a note.
  net::Task<> stamp(std::string subject, std::string verdict) const;
  net::Task<> remove_stamps(std::string prefix) const;
  net::Task<std::set<Digest>> damaged_blobs() const;

 private:
  Location(Job& job, std::string name, std::unique_ptr<Store> store)
      : job_(&job), name_(std::move(name)), store_(std::move(store)) {}

  net::Task<> check_owner(Access access);
  net::Task<Json> read_json(std::string key) const;
  net::Task<> write_json(std::string key, Json value) const;
  net::Task<Set> read_set(std::string id) const;
  net::Task<> fill(Listed& listed) const;
  net::Task<Part> read_part(std::string id, PartInfo info) const;

  Job* job_;
  std::string name_;
  std::unique_ptr<Store> store_;
  Marker owner_;
};

}  // namespace kraken::backup
