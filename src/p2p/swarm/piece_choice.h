#pragma once
// PieceChoice: which of the pieces that nobody was asked for yet to ask a neighbour for. The one that a local reader
// waits for, then one of a range that it has asked for, then the one that the fewest leechers among the neighbours
// have, ties by chance. Pure. Threads: one owner.

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "src/base/rng.h"
#include "src/core/bitfield.h"
#include "src/p2p/swarm/connection.h"
#include "src/p2p/swarm/options.h"

namespace kraken::p2p::swarm {

class PieceChoice {
 public:
  struct Range {
    std::uint32_t first = 0;
    std::uint32_t end = 0;
  };

  /// All that is missing in `have` is open.
  explicit PieceChoice(const Bitfield& have);

  /// Open: needed, and not asked for.
  bool is_open(std::uint32_t piece) const { return (open_[piece / 64] >> (piece % 64) & 1) != 0; }
  void set_open(std::uint32_t piece, bool open);
  std::uint32_t open_count() const { return open_count_; }
  /// For Swarm::prefetch.
  void prefetch(std::uint32_t piece) const {
    __builtin_prefetch(&open_[piece / 64]);
    if (!leechers_having_.empty()) __builtin_prefetch(&leechers_having_[piece]);
  }

  // Neighbours that are not complete, and what they have: seeders make no piece less rare than another.
  void leecher_came(const Bitfield& bitfield) { count_leecher(bitfield, true); }
  void leecher_left(const Bitfield& bitfield) { count_leecher(bitfield, false); }
  void leecher_has(std::uint32_t piece);
  void leecher_lost(std::uint32_t piece);

  /// A local reader stands at `piece`; nullopt: it has gone.
  void reader_at(MonotonicTime now, std::uint32_t reader, std::optional<std::uint32_t> piece);
  /// It has asked for just the pieces [first, end), which come before all others until it has gone.
  void reader_wants(std::uint32_t reader, std::uint32_t first, std::uint32_t end) { ranges_[reader] = {first, end}; }

  bool is_in_range(std::uint32_t piece) const;

  /// The pieces that readers have waited for so long.
  std::vector<std::uint32_t> awaited(MonotonicTime now, Duration least, const Bitfield& have);
  /// It is not this host's turn to get this piece from the origins, and no reader has waited too long yet.
  /// All wait for the same piece, and an origin that sent it to each would make the next one later still.
  bool leaves_to_another(MonotonicTime now, const Options& options, Duration usual_service, std::uint32_t piece,
                         std::uint32_t run) const;
  void set_turn(Turn turn) { turn_ = turn; }
  /// Too many fetch to know each other.
  bool is_in_fleet() const { return turn_.of == 0; }

  /// The first open piece of `theirs` that no other neighbour has.
  std::optional<std::uint32_t> only_at(const Bitfield& theirs) const;
  /// Only a moving window is kept, which reaches `pieces` ahead of the readers.
  void set_window(std::uint32_t pieces) { window_ = pieces; }

  /// Of `theirs`, which `giver` has; nullopt: nothing of it is open. `alone`: no other leecher is about to be
  /// connected.
  std::optional<std::uint32_t> choose(MonotonicTime now, const Options& options, Duration usual_service, bool alone,
                                      const Bitfield& have, const Connection& giver, const Bitfield& theirs, Rng& rng);

  /// How many of a blob's `pieces` make a run: at most `most`, and few enough that all downloaders have runs to
  /// exchange.
  std::uint32_t run_length(std::uint32_t pieces, std::uint32_t most) const;
  /// The chosen piece and its open neighbours in `theirs`, within one aligned run.
  Range run_around(std::uint32_t piece, std::uint32_t run, const Bitfield& theirs) const;

 private:
  struct Reader {
    std::uint32_t position = 0;
    std::uint32_t head = 0;  // the first piece from position on that is missing
    MonotonicTime head_since{};
    std::uint32_t advance(MonotonicTime now, const Bitfield& have);
  };
  /// The open pieces of this word that lie in the range.
  std::uint64_t open_in(std::uint32_t word, Range range) const;
  void count_leecher(const Bitfield& bitfield, bool more);
  std::optional<std::uint32_t> in_turn(std::uint32_t run, Rng& rng) const;
  std::optional<std::uint32_t> for_fleet(const Options& options, const Bitfield& theirs, Rng& rng) const;
  std::optional<std::uint32_t> lowest(const Bitfield& theirs, std::uint32_t first, std::uint32_t last) const;
  std::optional<std::uint32_t> rarest(const Bitfield& theirs, Range among, std::uint32_t candidates_max,
                                      Rng& rng) const;

  std::vector<std::uint64_t> open_;  // a bit a piece
  std::uint32_t open_count_ = 0;
  std::vector<std::uint16_t> leechers_having_;  // empty on a host that lacks nothing
  std::uint32_t leechers_ = 0;
  std::uint32_t window_ = 0;
  Turn turn_;
  std::map<std::uint32_t, Reader> readers_;
  std::map<std::uint32_t, Range> ranges_;  // by reader
};

}  // namespace kraken::p2p::swarm
