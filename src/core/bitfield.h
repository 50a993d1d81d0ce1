#pragma once
// Which pieces somebody has, and stock's coding of it: 64-bit big-endian bit length, then 64-bit big-endian words, piece i
// in bit i mod 64 (least significant first) of word i / 64 (facts §2.3). Threads: plain values.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"

namespace kraken {

class Bitfield {
 public:
  Bitfield() = default;
  explicit Bitfield(std::uint32_t bits, bool value = false);

  std::uint32_t size() const { return bits_; }
  std::uint32_t count() const { return count_; }
  bool all() const { return count_ == bits_; }
  /// REQUIRES for both: index < size().
  bool test(std::uint32_t index) const { return (words_[index / 64] >> (index % 64) & 1) != 0; }
  void set(std::uint32_t index, bool value = true);
  void set_all();
  /// Sets [first, end). REQUIRES: end <= size().
  void set_range(std::uint32_t first, std::uint32_t end);
  /// Clears what is set in `other`. REQUIRES: equal sizes.
  void subtract(const Bitfield& other);
  /// Keeps index i only if bit i mod 64 of `pattern` is set.
  void keep_pattern(std::uint64_t pattern);
  /// How many are set in both. REQUIRES: equal sizes.
  std::uint32_t count_common(const Bitfield& other) const;
  /// From `index` on; size() if there is none.
  std::uint32_t first_set(std::uint32_t index) const;
  /// From `index` on; size() if there is none.
  std::uint32_t first_missing(std::uint32_t index) const {
    while (index < bits_ && test(index)) ++index;
    return index;
  }
  /// 64 pieces at a time, for scans; bits beyond size() are 0. REQUIRES: word < word_count().
  std::uint64_t word(std::size_t word) const { return words_[word]; }
  std::size_t word_count() const { return words_.size(); }
  /// Asks the processor for the word of this piece. REQUIRES: index < size().
  void prefetch(std::uint32_t index) const { __builtin_prefetch(&words_[index / 64]); }

  std::string encode() const;
  /// The length must be exactly `bits` and no bit beyond it may be set; anything else is kProtocol.
  static Result<Bitfield> decode(std::string_view bytes, std::uint32_t bits);

  friend bool operator==(const Bitfield&, const Bitfield&) = default;

 private:
  std::vector<std::uint64_t> words_;
  std::uint32_t bits_ = 0;
  std::uint32_t count_ = 0;
};

}  // namespace kraken
