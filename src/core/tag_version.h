#pragma once
// Which of two values of a tag is the later one, where two clusters took pushes of it: every cluster decides the same,
// so that all end with one value. Threads: plain values.

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"
#include "src/core/name_formatter.h"

namespace kraken {

/// A push, by the clock of the cluster that took it. The greater one is the later one; at the same moment the clusters'
/// ids decide.
struct PushStamp {
  /// Stands for an unknown time, and so loses against every real push.
  static constexpr std::uint64_t kUnknownTime = 1;

  std::uint64_t time_ms = 0;  // since 1970
  std::string cluster;        // its id: 32 hexadecimal digits
  friend auto operator<=>(const PushStamp&, const PushStamp&) = default;
};

/// A tag's value: the push that made it, and, of each other cluster, the latest push that the tag had shown before.
struct TagVersion {
  /// Of `seen`. Beyond, the oldest is forgotten: a push over it may then be taken for a conflict, and is decided alike.
  static constexpr std::size_t kSeenMax = 32;

  PushStamp push;
  std::vector<PushStamp> seen;  // in order of cluster, each once, never push.cluster

  /// Whoever pushed this could see that one. Of two values that have not seen each other one is lost: a conflict.
  bool has_seen(const PushStamp& other) const;
  /// The version of a push that follows this one.
  TagVersion followed_by(PushStamp next) const;

  /// "<time_ms>.<cluster>", and the same of what was seen, joined by ", ".
  std::string str() const;
  /// kInvalidArgument.
  static Result<TagVersion> parse(std::string_view text);
  friend bool operator==(const TagVersion&, const TagVersion&) = default;
};

/// On a request: the id of the cluster that replicates. On the answer to GET /v2/: of the one that takes versions.
inline constexpr std::string_view kClusterHeader = "Kraken-Cluster";
/// On a write of a tag that replicates: TagVersion::str. On its answer: of the value that stands now.
inline constexpr std::string_view kTagVersionHeader = "Kraken-Tag-Version";
bool is_cluster_id(std::string_view text);

}  // namespace kraken

template <>
struct fmt::formatter<kraken::TagVersion> : kraken::NameFormatter {};
