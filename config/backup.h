#pragma once
// The `backup` section (docs/operations/backup.md). Threads: plain values.

#include <optional>
#include <string>

#include "config/backends.h"
#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::config {

struct NodeConfig;
struct Tree;

/// A directory, a backend, or neither.
struct BackupLocation {
  std::string directory = {};
  std::optional<Backend> backend = {};

  const std::string& name() const { return backend ? backend->name : directory; }
  friend bool operator==(const BackupLocation&, const BackupLocation&) = default;
};

struct Backup {
  BackupLocation to;
  std::string schedule;
  std::uint32_t keep_last = 7;
  std::uint32_t keep_days = 30;
  std::uint64_t bytes_per_second = 0;
  bool with_cached = false;
  bool without_backends = false;
  bool registry_links = false;
  Duration timeout = std::chrono::minutes(2);
};

Binding binding_of(BackupLocation& location);
Result<BackupLocation> backup_location_of(const Tree& tree);

/// Rejects a location where the node or one of its backends stores data.
Result<> check_backup_location(const BackupLocation& location, const NodeConfig& node);
Result<> check_backup(const NodeConfig& node);

}  // namespace kraken::config
