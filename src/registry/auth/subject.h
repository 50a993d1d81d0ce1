#pragma once
// A subject is how rules name a caller: "user:alice" or "agent:app1", followed by any groups from an issuer's token,
// separated by spaces. It is printable ASCII, because it travels in headers. Threads: pure functions.

#include <string>
#include <string_view>

#include "config/access.h"

namespace kraken::access {

/// The subject of a caller without credentials.
inline constexpr std::string_view kAnyone = "anyone";

inline constexpr std::string_view kRobotPrefix = "robot:";
/// In place of the groups, if the issuer left them out of the token.
inline constexpr std::string_view kGroupsOmitted = "groups:omitted";

struct Subject {
  std::string name;
  std::vector<std::string> groups = {};

  static Subject parse(std::string_view text);
  std::string str() const;
};

/// "user:<issuer>/"
std::string subject_prefix(const config::Issuer& issuer);

/// Percent-encodes spaces, control characters and non-ASCII bytes. For names in rules, which may be encoded already.
std::string escape_name(std::string_view name);
/// For names from an issuer. Also encodes a '%' that could be read as such an escape, so that no two names collide.
std::string escape_claim(std::string_view name);

}  // namespace kraken::access
