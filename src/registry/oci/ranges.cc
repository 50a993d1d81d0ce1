#include <algorithm>

#include "src/base/text.h"
#include "src/registry/oci/handlers.h"

namespace kraken::registry {

namespace {

constexpr int kRangesMax = 1024;  // podman asks for all files of a layer that it lacks at once

}  // namespace

Result<std::vector<http::Range>> parse_ranges(std::string_view header, std::uint64_t size) {
  const std::vector<http::Range> whole;
  const auto unit = header.substr(0, header.find('=') + 1);
  std::vector<http::Range> ranges;
  std::optional<Error> behind_the_end;
  int asked = 0;
  for (const std::string_view spec : split(header.substr(unit.size()), ',')) {
    if (trim(spec).empty()) continue;
    if (++asked > kRangesMax) return whole;
    const auto range = http::parse_range(std::string(unit).append(spec), size);
    if (!range) {
      behind_the_end = range.error();
    } else if (!*range) {
      return whole;
    } else {
      ranges.push_back(**range);
    }
  }
  if (ranges.empty() && behind_the_end) return std::unexpected(*behind_the_end);

  std::ranges::sort(ranges, {}, &http::Range::offset);
  std::vector<http::Range> joined;
  for (const auto& range : ranges) {
    if (joined.empty() || joined.back().offset + joined.back().length <= range.offset) {
      joined.push_back(range);
    } else {
      auto& before = joined.back();
      before.length = std::max(before.length, range.offset + range.length - before.offset);
    }
  }
  return joined;
}

bool is_lazy_read(std::string_view header, const std::vector<http::Range>& ranges, std::uint64_t blob_bytes) {
  if (ranges.empty()) return false;
  if (ranges.back().offset + ranges.back().length < blob_bytes) return true;
  std::uint64_t asked = 0;
  for (const http::Range& range : ranges) asked += range.length;
  return ranges.size() > 1 ? asked < blob_bytes : !header.ends_with('-') && asked <= blob_bytes / 4;
}

}  // namespace kraken::registry
