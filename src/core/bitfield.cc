#include "src/core/bitfield.h"

#include <algorithm>
#include <bit>

#include "src/base/assert.h"
#include "src/base/codec.h"

namespace kraken {

Bitfield::Bitfield(std::uint32_t bits, bool value) : words_((bits + 63) / 64), bits_(bits) {
  if (value) set_all();
}

void Bitfield::set(std::uint32_t index, bool value) {
  KR_ASSERT(index < bits_);
  const std::uint64_t bit = std::uint64_t{1} << (index % 64);
  std::uint64_t& word = words_[index / 64];
  if (((word & bit) != 0) == value) return;
  word ^= bit;
  count_ += value ? 1 : -1U;
}

void Bitfield::set_all() {
  for (auto& word : words_) word = ~std::uint64_t{0};
  if (bits_ % 64 != 0) words_.back() = (std::uint64_t{1} << (bits_ % 64)) - 1;
  count_ = bits_;
}

void Bitfield::set_range(std::uint32_t first, std::uint32_t end) {
  KR_ASSERT(end <= bits_);
  while (first < end) {
    const std::uint32_t bits = std::min(end - first, 64 - first % 64);
    const std::uint64_t mask = ~std::uint64_t{0} >> (64 - bits) << (first % 64);
    count_ += static_cast<std::uint32_t>(std::popcount(mask & ~words_[first / 64]));
    words_[first / 64] |= mask;
    first += bits;
  }
}

void Bitfield::subtract(const Bitfield& other) {
  count_ -= count_common(other);
  for (std::size_t at = 0; at < words_.size(); ++at) words_[at] &= ~other.words_[at];
}

std::uint32_t Bitfield::count_common(const Bitfield& other) const {
  KR_ASSERT(other.bits_ == bits_);
  std::uint32_t common = 0;
  for (std::size_t at = 0; at < words_.size(); ++at) common += static_cast<std::uint32_t>(std::popcount(words_[at] & other.words_[at]));
  return common;
}

std::uint32_t Bitfield::first_set(std::uint32_t index) const {
  for (; index < bits_; index += 64 - index % 64)
    if (const std::uint64_t rest = words_[index / 64] >> (index % 64)) return index + static_cast<std::uint32_t>(std::countr_zero(rest));
  return bits_;
}

std::string Bitfield::encode() const {
  Writer writer;
  writer.u64(bits_);
  for (const std::uint64_t word : words_) writer.u64(word);
  return writer.take();
}

Result<Bitfield> Bitfield::decode(std::string_view bytes, std::uint32_t bits) {
  Reader reader(bytes);
  const std::uint64_t length = reader.u64();
  if (!reader.ok() || length != bits) return fail(Code::kProtocol, "the bitfield has {} bits, but the torrent has {} pieces", length, bits);
  Bitfield made(bits);
  for (auto& word : made.words_) {
    word = reader.u64();
    made.count_ += static_cast<std::uint32_t>(std::popcount(word));
  }
  if (!reader.ok() || !reader.empty()) return fail(Code::kProtocol, "a bitfield of {} bits cannot be {} bytes long", bits, bytes.size());
  if (bits % 64 != 0 && made.words_.back() >> (bits % 64) != 0) return fail(Code::kProtocol, "the bitfield has bits set beyond its {} pieces", bits);
  return made;
}

void Bitfield::keep_pattern(std::uint64_t pattern) {
  count_ = 0;
  for (std::uint64_t& word : words_) count_ += static_cast<std::uint32_t>(std::popcount(word &= pattern));
}

}  // namespace kraken
