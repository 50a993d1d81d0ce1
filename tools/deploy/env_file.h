#pragma once
// Reads variable assignments as a shell would, but runs nothing. Pure.

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "src/base/error.h"

namespace kraken::tools::deploy {

struct Assignment {
  std::string value;
  std::string origin;      // "FILE:LINE"
  std::string replaces{};  // the origin of another value, earlier in the same file
};
using Assignments = std::map<std::string, Assignment>;
using Environment = std::function<std::optional<std::string>(const std::string&)>;

/// Accepts quotes, `export`, comments, $NAME, ${NAME}, ${NAME:-default}, a byte order mark and any line ending. Like
/// Compose, it also accepts blanks around `=` and inside unquoted values. Errors name the line but never a value.
Result<Assignments> parse_env_file(const std::string& name, std::string_view text, const Environment& environment);

}  // namespace kraken::tools::deploy
