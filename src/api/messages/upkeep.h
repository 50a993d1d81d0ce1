#pragma once
// The responses of /gc and /tasks. Member names are JSON keys. Threads: plain values.

#include "src/api/messages/status.h"

namespace kraken::admin {

struct GarbageSum {
  std::uint64_t blobs = 0, bytes = 0;
  std::optional<double> next_s{};  // until the first of them is due
  void fields(this auto& s, auto each) { KR_REQUIRED(blobs, bytes, next_s) }
  void add(const GarbageSum& other);
};

struct GcStatus {
  std::string off{};  // why; empty: it is on
  double hold_s = 0, grace_s = 0;
  GarbageSum waiting{}, condemned{};
  std::uint32_t shards = 0, shards_looked_through = 0;  // by the migrations
  void fields(this auto& s, auto each) {
    KR_REQUIRED(off, hold_s, grace_s, waiting, condemned, shards, shards_looked_through)
  }
};

/// A manifest that references a blob, and what references the manifest.
struct BlobReference {
  std::string repository{}, manifest{};
  Strings tags{}, indexes{};
  void fields(this auto& s, auto each) { KR_REQUIRED(repository, manifest, tags, indexes) }
};

struct BlobExplanation {
  std::string digest{}, state{};
  std::uint64_t bytes = 0;
  Strings holders{}, backends{}, deleted_from{};
  std::vector<BlobReference> needed_by{};
  bool more = false;                  // than `needed_by` lists
  double pushed_until_s = 0;          // a push protects it for so long
  bool kept = false;                  // although it is unreferenced
  std::optional<double> goes_in_s{};  // at the earliest
  void fields(this auto& s, auto each) {
    KR_REQUIRED(digest, state, bytes, holders, backends, deleted_from, needed_by, more, pushed_until_s, kept, goes_in_s)
  }
};

/// A line of POST /gc: one deleted blob, or last the totals.
struct GcLine {
  std::string digest{};
  std::uint64_t bytes = 0, blobs = 0, condemned = 0;
  std::uint64_t manifests = 0;              // that /gc/free has deleted
  std::uint64_t untagged = 0, deleted = 0;  // images in its dry run
  std::uint64_t uploads = 0;                // of `blobs` in that run, those that were kept without a manifest
  void fields(this auto& s, auto each) {
    KR_SPARSE(digest) KR_REQUIRED(bytes) if (!s.digest.empty()) return;
    KR_REQUIRED(blobs, condemned) KR_SPARSE(manifests, untagged, deleted, uploads)
  }
};

struct PendingTask {
  std::string id{}, kind{};
  std::uint64_t shard = 0, failures = 0;
  double age_s = 0;
  std::string repository{}, tag{}, digest{}, target{}, error{}, backend{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(id, shard, kind, age_s, failures) KR_SPARSE(repository, tag, digest, target, error, backend)
  }
};

struct PendingTasks {
  std::vector<PendingTask> tasks{};
  std::map<std::string, std::uint64_t> kinds{};
  bool more = false;
  void fields(this auto& s, auto each) { KR_REQUIRED(tasks, kinds, more) }
};

}  // namespace kraken::admin
