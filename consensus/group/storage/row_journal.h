#pragma once
// The row changes of the most recently applied entries of all shards, in memory. They turn a copy of a key range from a
// lagging replica into this replica's current rows. Threads: the apply thread.

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "consensus/group/wire/row_range.h"

namespace kraken::group {

class RowJournal {
 public:
  /// Records one entry. Without end(), the next begin() discards it.
  void begin();
  void wrote(kv::Batch::Kind kind, kv::Family family, std::string_view key, std::string_view value);
  void end(ShardId shard, const StateDigest& before, const StateDigest& after);
  /// Drops the oldest entries beyond about `bytes`.
  void trim(std::size_t bytes);

  /// Advances `rows` to the state `target`. False, with `rows` unchanged, unless recorded entries lead from the one
  /// digest to the other.
  bool roll_forward(const RowRange& range, RangeRows& rows, const AppliedState& target) const;

 private:
  // A chunk is a sequence of entries, each followed by its changes, each followed by its key and value.
  struct Entry {
    ShardId shard;
    StateDigest before, after;
    std::size_t bytes = 0;
  };
  struct Change {
    kv::Batch::Kind kind{};
    kv::Family family{};
    std::uint32_t key_bytes = 0, value_bytes = 0;
  };
  using Rows = std::map<std::string, std::string, std::less<>>;
  static void replay(std::string_view changes, const RowRange& range, Rows& rows);

  std::string current_;  // the changes of the entry being applied
  std::deque<std::string> chunks_;
  std::size_t bytes_ = 0;
};

}  // namespace kraken::group
