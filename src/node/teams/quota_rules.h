#pragma once
// What a quota allows, from a team's numbers. Each check fails with kDenied and names the remedy.
// Threads: pure functions.

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/error.h"

namespace kraken::teams {

/// Unreferenced and open uploads may hold this many times the quota, so that a failed push leaves room for another.
inline constexpr std::uint64_t kUnreferencedFactor = 2;
/// The largest blob that may be part of a signature.
inline constexpr std::uint64_t kDocumentBytesMax = 256 << 10;
/// For such blobs beyond the bound of unreferenced bytes, and for each repository's signatures beyond the quota.
inline constexpr std::uint64_t kExcessBytesMax = 1 << 20;

struct TeamBytes {
  std::string pattern;  // constant
  std::uint64_t limit = 0;
  std::uint64_t stored = 0, committing = 0;
  std::uint64_t unreferenced = 0, unreferenced_blobs = 0;
  std::uint64_t open_here = 0, open_elsewhere = 0;  // uploads
};

/// Whether a blob that starts like this is JSON or COSE, as all parts of signatures are.
bool starts_document(std::string_view bytes);

/// Whether the team may store more. `open_parts`: bytes of the repository's images that wait for their index.
Result<> check_stored(const TeamBytes& team, std::uint64_t open_parts = 0);
/// Whether an upload, which `open_here` includes, may have so many bytes.
Result<> check_unreferenced(const TeamBytes& team, std::uint64_t blob_bytes, bool is_document);

}  // namespace kraken::teams
