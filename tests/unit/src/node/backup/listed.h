#pragma once
// Makes the entries of a location's list of backups.

#include "src/node/backup/location.h"

namespace kraken::backup::test {

/// A backup that began at that Unix time, and took ten seconds.
inline Listed complete(const std::string& id, std::uint64_t started_at) {
  return {.id = id, .started_at = started_at, .set = Set{.summary = {.id = id, .finished_at = started_at + 10}}};
}

/// A backup whose set.json is missing (kNotFound), altered (kCorrupt) or in a newer format (kUnsupported).
inline Listed unreadable(const std::string& id, std::uint64_t started_at, Code code) {
  return {.id = id, .started_at = started_at, .set = fail(code, "{} is unreadable", id)};
}

inline Listed interrupted(const std::string& id, std::uint64_t started_at) {
  return unreadable(id, started_at, Code::kNotFound);
}

}  // namespace kraken::backup::test
