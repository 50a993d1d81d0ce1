#include "src/core/sha256_lanes.h"

#ifdef __x86_64__
#include <cpuid.h>
#include <immintrin.h>
#endif

#include <cstring>

namespace kraken {

#ifdef __x86_64__
namespace {

#define KR_AVX512 [[gnu::target("avx512f,avx512bw,avx512vl")]]
#define KR_SHA [[gnu::target("sha,ssse3")]]

/// The first 32 bits behind the point of the cube roots of the first 64 primes (FIPS 180-4, 4.2.2).
constexpr std::array<std::uint32_t, 64> kConstants = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

/// One word of every lane. More execution ports take the narrow kind.
using WideWord = std::uint32_t __attribute__((vector_size(64)));
using NarrowWord = std::uint32_t __attribute__((vector_size(32)));
template <class Word>
constexpr std::size_t kLanesIn = sizeof(Word) / sizeof(std::uint32_t);

KR_AVX512 auto rotated(auto word, int bits) { return word >> bits | word << (32 - bits); }

/// The first or the second halves of both, alternating.
template <std::size_t Half, class Word, std::size_t... I>
KR_AVX512 Word interleaved(Word top, Word bottom, std::index_sequence<I...>) {
  return __builtin_shufflevector(top, bottom, (Half * sizeof...(I) / 2 + I / 2 + I % 2 * sizeof...(I))...);
}

/// The next block of every lane. Shuffling the rows like a deck of cards, again and again, transposes them.
template <class Word, std::size_t Count>
KR_AVX512 std::array<Word, 16> load_block(const char* bytes, std::size_t lane_bytes) {
  constexpr std::size_t kRowsPerLane = 16 / kLanesIn<Word>;
  std::array<Word, 16> rows;
#pragma GCC unroll 64
  for (std::size_t i = 0; i < rows.size(); ++i) {
    std::memcpy(&rows[i], bytes + i / kRowsPerLane % Count * lane_bytes + i % kRowsPerLane * sizeof(Word),
                sizeof(Word));
    rows[i] = (rotated(rows[i], 8) & 0xff00ff00) | (rotated(rows[i], 24) & 0x00ff00ff);  // from big-endian
  }
#pragma GCC unroll 64
  for (std::size_t merged = 1; merged < kLanesIn<Word>; merged *= 2) {
    const auto deck = rows;
#pragma GCC unroll 64
    for (std::size_t i = 0; i < 8; ++i) {
      rows[2 * i] = interleaved<0>(deck[i], deck[i + 8], std::make_index_sequence<kLanesIn<Word>>());
      rows[2 * i + 1] = interleaved<1>(deck[i], deck[i + 8], std::make_index_sequence<kLanesIn<Word>>());
    }
  }
  return rows;
}

/// FIPS 180-4, 6.2.2. `schedule` holds the last sixteen words of the message schedule. Unrolled, all stays in
/// registers.
template <class Word>
KR_AVX512 void hash_block(std::array<Word, 8>& state, std::array<Word, 16> schedule) {
  auto working = state;
#pragma GCC unroll 64
  for (std::size_t t = 0; t < kConstants.size(); ++t) {
    Word& w = schedule[t % 16];
    if (t >= 16) {
      const Word x = schedule[(t - 15) % 16];
      const Word y = schedule[(t - 2) % 16];
      w += (rotated(x, 7) ^ rotated(x, 18) ^ x >> 3) + schedule[(t - 7) % 16] +
           (rotated(y, 17) ^ rotated(y, 19) ^ y >> 10);
    }
    const auto [a, b, c, d, e, f, g, h] = working;
    const Word t1 = h + (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + ((e & f) ^ (~e & g)) + kConstants[t] + w;
    const Word t2 = (rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    working = {t1 + t2, a, b, c, d + t1, e, f, g};
  }
  for (std::size_t i = 0; i < state.size(); ++i) state[i] += working[i];
}

template <std::size_t Count>
KR_AVX512 [[gnu::flatten]] void hash_lanes(Sha256Lanes& lanes, const char* bytes, std::size_t lane_bytes) {
  using Word = std::conditional_t<Count == 16, WideWord, NarrowWord>;
  std::array<Word, 8> state{};
  for (std::size_t lane = 0; lane < Count; ++lane)
    for (std::size_t i = 0; i < state.size(); ++i) state[i][lane] = lanes[lane][i];
  for (std::size_t at = 0; at < lane_bytes; at += 64)
    hash_block(state, load_block<Word, Count>(bytes + at, lane_bytes));
  for (std::size_t lane = 0; lane < Count; ++lane)
    for (std::size_t i = 0; i < state.size(); ++i) lanes[lane][i] = state[i][lane];
}

/// Four words of one lane.
using Quad = std::uint32_t __attribute__((vector_size(16)));

/// One lane as the SHA instructions take it: the names have the highest word first.
struct Chain {
  Quad abef;
  Quad cdgh;
  std::array<Quad, 4> schedule;  // its last sixteen words
};

Chain chain_of(const Sha256State& state) {
  const auto [a, b, c, d, e, f, g, h] = state;
  return {.abef = Quad{f, e, b, a}, .cdgh = Quad{h, g, d, c}, .schedule = {}};
}

Sha256State state_of(const Chain& chain) {
  const auto& [abef, cdgh, schedule] = chain;
  return {abef[3], abef[2], cdgh[3], cdgh[2], abef[1], abef[0], cdgh[1], cdgh[0]};
}

/// Rounds 4 * step to 4 * step + 3 of a block.
KR_SHA void four_rounds(Chain& chain, const char* block, std::size_t step) {
  Quad& words = chain.schedule[step % 4];
  if (step < 4) {
    std::memcpy(&words, block + step * sizeof words, sizeof words);
    words = _mm_shuffle_epi8(words, _mm_setr_epi8(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12));
  } else {
    const Quad latest = chain.schedule[(step - 1) % 4];
    words = _mm_sha256msg1_epu32(words, chain.schedule[(step - 3) % 4]);
    words += __builtin_shufflevector(chain.schedule[(step - 2) % 4], latest, 1, 2, 3, 4);
    words = _mm_sha256msg2_epu32(words, latest);
  }
  Quad sums;
  std::memcpy(&sums, &kConstants[4 * step], sizeof sums);
  sums += words;
  chain.cdgh = _mm_sha256rnds2_epu32(chain.cdgh, chain.abef, sums);
  chain.abef = _mm_sha256rnds2_epu32(chain.abef, chain.cdgh, __builtin_shufflevector(sums, sums, 2, 3, 2, 3));
}

/// A round waits for the one before it, and the other lane's runs meanwhile. A third would not fit into the registers.
KR_SHA [[gnu::flatten]] void hash_pair(Sha256State& first, Sha256State& second, const char* bytes,
                                       std::size_t lane_bytes) {
  std::array chains = {chain_of(first), chain_of(second)};
  for (std::size_t at = 0; at < lane_bytes; at += 64) {
    const std::array before = chains;
#pragma GCC unroll 64
    for (std::size_t step = 0; step < kConstants.size() / 4; ++step) {
      four_rounds(chains[0], bytes + at, step);
      four_rounds(chains[1], bytes + lane_bytes + at, step);
    }
#pragma GCC unroll 64
    for (std::size_t i = 0; i < chains.size(); ++i) {
      chains[i].abef += before[i].abef;
      chains[i].cdgh += before[i].cdgh;
    }
  }
  first = state_of(chains[0]);
  second = state_of(chains[1]);
}

bool has_sha_instructions() {
  unsigned eax = 0, ebx = 0, ecx = 0, edx = 0;
  return __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) != 0 && (ebx & bit_SHA) != 0;
}

}  // namespace

bool sha256_lanes(Sha256Lanes& lanes, const char* bytes, std::size_t lane_bytes, std::size_t count) {
  const bool has_vectors = __builtin_cpu_supports("avx512bw");
  if ((!has_vectors || count < lanes.size()) && sha256_lanes_in_pairs(lanes, bytes, lane_bytes, count)) return true;
  if (has_vectors)
    (count == 16 ? hash_lanes<16> : count == 8 ? hash_lanes<8> : hash_lanes<4>)(lanes, bytes, lane_bytes);
  return has_vectors;
}

bool sha256_lanes_in_pairs(Sha256Lanes& lanes, const char* bytes, std::size_t lane_bytes, std::size_t count) {
  static const bool can = has_sha_instructions();  // asking costs a virtual machine microseconds
  if (!can) return false;
  for (std::size_t i = 0; i < count; i += 2) hash_pair(lanes[i], lanes[i + 1], bytes + i * lane_bytes, lane_bytes);
  return true;
}
#else
bool sha256_lanes_in_pairs(Sha256Lanes&, const char*, std::size_t, std::size_t) { return false; }
bool sha256_lanes(Sha256Lanes&, const char*, std::size_t, std::size_t) { return false; }
#endif

}  // namespace kraken
