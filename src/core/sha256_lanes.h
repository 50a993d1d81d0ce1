#pragma once
// Sixteen chains of SHA-256 at once on one core, each from a given state, which no library of Debian's offers.
// Threads: any.

#include <array>
#include <cstddef>
#include <cstdint>

namespace kraken {

/// The words a to h of FIPS 180-4, between two blocks.
using Sha256State = std::array<std::uint32_t, 8>;
using Sha256Lanes = std::array<Sha256State, 16>;

/// Takes the state of lane i over the `lane_bytes` that begin at bytes + i * lane_bytes. False, and nothing was done:
/// this processor has neither AVX-512 nor the SHA instructions. REQUIRES: lane_bytes is a multiple of 64.
/// Only the first `count` lanes are meaningful, which is 4, 8 or 16.
bool sha256_lanes(Sha256Lanes& lanes, const char* bytes, std::size_t lane_bytes, std::size_t count = 16);

/// The same, two lanes at a time by the SHA instructions, which is what sha256_lanes does without AVX-512. False where
/// they are missing.
bool sha256_lanes_in_pairs(Sha256Lanes& lanes, const char* bytes, std::size_t lane_bytes, std::size_t count = 16);

}  // namespace kraken
