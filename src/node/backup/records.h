#pragma once
// What a backup stores about a cluster. Member names are JSON keys of docs/formats/backup.md and must not change.
// Records name no shard or node. Threads: plain values.

#include <optional>
#include <string>
#include <vector>

#include "src/core/digest.h"
#include "src/core/names.h"
#include "src/core/request_info.h"
#include "src/core/tag_version.h"

namespace kraken::backup {

inline constexpr std::uint64_t kFormat = 1;

struct ManifestRecord {
  Repository repository = {};
  Digest digest = {};
  std::string media_type = {};  // empty: a blob that was tagged through build-index
  std::uint64_t size = 0;
  std::vector<Digest> references = {};
  std::optional<Digest> subject = {};
  std::uint64_t time_ms = 0;  // of the push or delete; 0: unknown
  bool deleted = false;
  bool cached = false;         // from an upstream
  bool loaded = false;         // in an upstream's place
  bool imported = false;       // from any backend: its references grant no access, and may never have been fetched
  bool all_referrers = false;  // it is cached, and so are all referrers that its upstream listed
  bool described = false;      // this and the rest are its entry in the subject's referrers list
  std::string artifact_type = {};
  std::string annotations = {};
  std::string pushed_as = {};

  bool is_adopted() const { return imported && !cached && !deleted; }
  /// Its references and itself.
  std::vector<Digest> blobs() const {
    if (deleted) return {};
    std::vector<Digest> all = references;
    all.push_back(digest);
    return all;
  }
  void fields(this auto& s, const auto& each) {
    each("repository", s.repository);
    each("digest", s.digest);
    each("media_type", s.media_type);
    each("size", s.size);
    each("references", s.references);
    each("subject", s.subject);
    each("time_ms", s.time_ms);
    each("deleted", s.deleted);
    each("cached", s.cached);
    each("loaded", s.loaded);
    each("imported", s.imported);
    each("all_referrers", s.all_referrers);
    each("described", s.described);
    each("artifact_type", s.artifact_type);
    each("annotations", s.annotations);
    each("pushed_as", s.pushed_as);
  }
};

/// An event in a tag's history.
struct EventRecord {
  std::optional<Digest> digest = {};  // none: the value before it was deleted
  std::uint64_t revision = 0;
  TagAction action = {};
  std::uint64_t time_ms = 0;
  std::string actor = {};

  void fields(this auto& s, const auto& each) {
    each("digest", s.digest);
    each("revision", s.revision);
    each("action", s.action);
    each("time_ms", s.time_ms);
    each("actor", s.actor);
  }
};

/// A deleted tag has a record with `digest` for its tombstone or with only `history`, and one with `version` for
/// replication.
struct TagRecord {
  Repository repository = {};
  TagName tag = {};
  std::optional<Digest> digest = {};
  std::uint64_t time_ms = 0;
  bool deleted = false;
  bool cached = false;
  bool loaded = false;
  std::string pushed_as = {};
  std::optional<TagVersion> version = {};
  TagAction action = {};  // this and the next three describe its last move
  std::uint64_t moved_ms = 0;
  std::string actor = {};
  std::uint64_t revision = 0;
  std::vector<EventRecord> history = {};  // before the current value, oldest first

  std::string name() const { return repository.str() + ":" + tag.str(); }
  void fields(this auto& s, const auto& each) {
    each("repository", s.repository);
    each("tag", s.tag);
    each("digest", s.digest);
    each("time_ms", s.time_ms);
    each("deleted", s.deleted);
    each("cached", s.cached);
    each("loaded", s.loaded);
    each("pushed_as", s.pushed_as);
    each("version", s.version);
    each("action", s.action);
    each("moved_ms", s.moved_ms);
    each("actor", s.actor);
    each("revision", s.revision);
    each("history", s.history);
  }
};

struct BlobRecord {
  Digest digest = {};
  std::uint64_t size = 0;
  std::uint64_t piece_length = 0;
  std::vector<Repository> repositories = {};  // that may read it
  std::vector<Repository> deleted_from = {};
  bool shared = false;  // every repository may read it
  bool kept = false;    // even without a manifest
  bool cached = false;
  bool evicted = false;

  void fields(this auto& s, const auto& each) {
    each("digest", s.digest);
    each("size", s.size);
    each("piece_length", s.piece_length);
    each("repositories", s.repositories);
    each("deleted_from", s.deleted_from);
    each("shared", s.shared);
    each("kept", s.kept);
    each("cached", s.cached);
    each("evicted", s.evicted);
  }
};

struct AliasRecord {
  Digest key = {};  // DigestName::key() of the SHA-512
  Digest content = {};

  void fields(this auto& s, const auto& each) {
    each("key", s.key);
    each("content", s.content);
  }
};

struct SettingRecord {
  std::string name = {};
  std::string value = {};

  void fields(this auto& s, const auto& each) {
    each("name", s.name);
    each("value", s.value);
  }
};

/// Consecutive records. A part lists its manifests before its tags.
struct Records {
  std::vector<ManifestRecord> manifests;
  std::vector<TagRecord> tags;
  std::vector<BlobRecord> blobs;
  std::vector<AliasRecord> aliases;
  std::vector<SettingRecord> settings;

  void fields(this auto& s, const auto& each) {
    each("manifest", s.manifests);
    each("tag", s.tags);
    each("blob", s.blobs);
    each("alias", s.aliases);
    each("setting", s.settings);
  }
};

struct PartInfo {
  std::string name = {};
  Digest digest = {};
  std::uint64_t size = 0;
  std::uint64_t repositories = 0;
  std::vector<std::string> first_repositories = {};  // for error messages

  void fields(this auto& s, const auto& each) {
    each("name", s.name);
    each("digest", s.digest);
    each("size", s.size);
    each("repositories", s.repositories);
    each("first_repositories", s.first_repositories);
  }
};

/// Times are Unix seconds.
struct Summary {
  std::string id = {};
  std::uint64_t finished_at = 0;
  std::uint64_t took_ms = 0;
  std::uint64_t repositories = 0;
  std::uint64_t tags = 0;
  std::uint64_t blobs = 0;
  std::uint64_t new_blobs = 0;
  std::uint64_t total_bytes = 0;
  std::uint64_t new_bytes = 0;
  std::uint64_t missing_blobs = 0;           // listed, but the cluster could not supply them
  bool knows_backends = false;               // `depends_on` is recorded, and write-back dates its changes
  std::vector<std::string> depends_on = {};  // backends that may have images which the set lacks
  bool misses_backend = false;  // one of them was unreachable, and may have had images that the cluster never saw
  bool misses_pins = false;     // the set's `incomplete_pins`

  bool is_partial() const { return missing_blobs > 0 || misses_backend || misses_pins; }
  void fields(this auto& s, const auto& each) {
    each("id", s.id);
    each("finished_at", s.finished_at);
    each("took_ms", s.took_ms);
    each("repositories", s.repositories);
    each("tags", s.tags);
    each("blobs", s.blobs);
    each("new_blobs", s.new_blobs);
    each("total_bytes", s.total_bytes);
    each("new_bytes", s.new_bytes);
    each("missing_blobs", s.missing_blobs);
    each("knows_backends", s.knows_backends);
    each("depends_on", s.depends_on);
    each("misses_backend", s.misses_backend);
    each("misses_pins", s.misses_pins);
  }
};

/// marker.json: the cluster that may write to a location. In a set, the cluster that wrote it.
struct Marker {
  std::uint64_t format = 0;
  std::string release = {};
  std::string cluster_id = {};
  std::string cluster_name = {};

  std::string title() const { return (cluster_name.empty() ? "" : "\"" + cluster_name + "\" ") + cluster_id; }
  void fields(this auto& s, const auto& each) {
    each("format", s.format);
    each("release", s.release);
    each("cluster_id", s.cluster_id);
    each("cluster_name", s.cluster_name);
  }
};

/// set.json.
struct Set {
  Marker source = {};
  std::string ca_sha256 = {};
  std::vector<std::string> hashstate = {};  // "label host weight"
  std::uint16_t raft_port = 0;
  bool has_access_control = false;
  bool has_configured_rules = false;  // which the backup lacks
  Summary summary = {};
  std::vector<PartInfo> parts = {};
  std::vector<std::string> incomplete_pins = {};  // neither the cluster nor the upstream supplied all of their images

  void fields(this auto& s, const auto& each) {
    each("source", s.source);
    each("ca_sha256", s.ca_sha256);
    each("hashstate", s.hashstate);
    each("raft_port", s.raft_port);
    each("has_access_control", s.has_access_control);
    each("has_configured_rules", s.has_configured_rules);
    each("summary", s.summary);
    each("parts", s.parts);
    each("incomplete_pins", s.incomplete_pins);
  }
};

}  // namespace kraken::backup
