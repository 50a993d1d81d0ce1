#pragma once
// What a command, query or answer declares about itself, inside its struct:
//
//   kWire         its type number, its name, and whether it is new
//   fields()      the fields of its first encoding, in order
//   extensions()  optional: the fields added later, oldest first
//   shard_key()   commands and queries only: the shard that executes it
//
// fields() and extensions() are templates that only the codec instantiates. The bytes are described in
// docs/formats/metadata.md and pinned by tests/unit/formats. Threads: plain values.

#include <cstdint>
#include <optional>
#include <string_view>

#include "src/node/metadata/state/shards.h"

namespace kraken::metadata::state {

struct Wire {
  std::uint8_t type;  // stored in logs and sent between nodes: never change or reuse one
  std::string_view name;
  /// The newest release lacks it, so it is not proposed until the upgrade is finished. Each release removes all marks.
  bool is_new = false;
};

/// A field appended to an existing encoding. Trailing extensions that equal `T{}` are not written, so a command that
/// does not use them keeps its bytes.
template <class T>
struct Extension {
  T& field;
  bool is_new = false;  // as Wire's
};

/// Selects a shard. Points into the command or query that returned it, and must not outlive that.
class ShardKey {
 public:
  ShardKey(const Digest& digest) : digest_(&digest) {}
  ShardKey(const Repository& repository) : repository_(&repository) {}
  /// Shard 0, which every node replicates.
  static ShardKey system() {
    ShardKey key;
    key.is_system_ = true;
    return key;
  }
  /// The caller chooses the shard.
  static ShardKey any() { return {}; }

  /// Null unless a digest selects the shard.
  const Digest* digest() const { return digest_; }
  /// Empty for any().
  std::optional<ShardId> shard(const Shards& shards) const;
  bool allows(ShardId candidate, const Shards& shards) const;

 private:
  ShardKey() = default;

  const Digest* digest_ = nullptr;
  const Repository* repository_ = nullptr;
  bool is_system_ = false;
};

}  // namespace kraken::metadata::state
