#pragma once
// The scalar grammars of files, flags and requests, both ways. Durations are Go's ("1h30m", "300ms") and what people write
// besides: "1d", "5min", "1h 30m". Sizes are stock Kraken's datasize: a number and B, K, KB, M, MB, ..., powers of 1024 as KiB
// and MiB, which are the same here. Both need a unit, unless they are 0. Letter case means nothing, except that "M" is no unit
// of time: it may mean months. Bits are a number and bit, Kbit, Mbit, Gbit, powers of 1000; their keys name the unit, so it may
// be left out. Errors: kInvalidArgument, saying what would have been right; the caller adds where. Threads: pure functions.

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/clock.h"
#include "src/base/disk_amount.h"
#include "src/base/error.h"

namespace kraken::config {

Result<bool> parse_boolean(std::string_view text);
Result<std::uint64_t> parse_integer(std::string_view text);
Result<Duration> parse_duration(std::string_view text);
Result<std::uint64_t> parse_bytes(std::string_view text);
Result<std::uint64_t> parse_bits(std::string_view text);
/// A size, or a percentage such as "20%".
Result<DiskAmount> parse_disk_amount(std::string_view text);

/// The shortest text that parses back to the same value: "1h30m", "4MB", "1Gbit".
std::string format_duration(Duration value);
/// The same, but whole days as "30d".
std::string format_period(Duration value);
std::string format_bytes(std::uint64_t value);
std::string format_bits(std::uint64_t value);
std::string format_disk_amount(const DiskAmount& value);

/// Insertions, deletions and replacements that turn one into the other.
std::size_t edit_distance(std::string_view a, std::string_view b);

}  // namespace kraken::config
