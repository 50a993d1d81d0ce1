#pragma once
// Compares the records of stopped nodes with their files and with a ring, and copies what is missing or corrupt. A node
// registers the new files when it starts. Threads: one; blocks on the disk.

#include <filesystem>
#include <optional>
#include <set>
#include <vector>

#include "src/core/digest.h"
#include "src/core/ring/ring.h"

namespace kraken::offline {

struct StoppedNode {
  std::string label;
  std::filesystem::path metadata;  // may be empty
  std::filesystem::path blobs;     // absolute
};
/// LABEL=METADATA,BLOBS
Result<StoppedNode> parse_stopped_node(std::string_view text);

struct Finding {
  enum class Kind : std::uint8_t {
    kMissing,
    kWrongSize,
    kCorrupt,
    // A running node resolves the rest.
    kSurplus,   // on a node that is no owner
    kUnnamed,   // its record does not list this copy
    kNoRecord,  // in a shard whose records were read
  };
  Kind kind{};
  std::string label;
  Digest digest;
  std::uint64_t bytes = 0;
  std::string from{};                // a node with an intact copy
  std::optional<Result<>> repair{};  // none: it was not attempted

  bool is_damage() const { return kind <= Kind::kCorrupt; }
};
std::string_view name(Finding::Kind kind);

class Listener {
 public:
  virtual ~Listener() = default;
  /// In order of digest.
  virtual void found(const Finding& finding) = 0;
  /// No node and no backend has an intact copy.
  virtual void lost(const Digest& digest) = 0;
  virtual void warn(const std::string& text) = 0;
};

struct Options {
  std::size_t max_replica = 0;
  bool apply = false;
  bool hash = true;  // otherwise only copies are verified
};

struct Report {
  std::uint64_t records = 0, files = 0;
  std::uint32_t shards = 0, shards_read = 0;
  std::uint64_t damaged = 0, repaired = 0;  // copies
  std::uint64_t lost = 0;                   // blobs
  bool has_listed_all = true;               // directories

  bool is_whole() const { return repaired == damaged && lost == 0 && shards_read == shards && has_listed_all; }
};

/// An error means that nothing was changed.
Result<Report> run(const std::vector<StoppedNode>& nodes, const ring::Ring& ring, const Options& options,
                   Listener& listener);

}  // namespace kraken::offline
