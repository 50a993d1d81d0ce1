#pragma once
// The format of a unit's EnvironmentFile, such as /etc/default/kraken, as systemd 252 reads it. Pure.

#include <map>
#include <string>
#include <string_view>

namespace kraken::tools::deploy {

using Variables = std::map<std::string, std::string>;

/// Nothing is expanded, a line without `=` is ignored, and the last assignment wins.
Variables parse_systemd_env(std::string_view text);

/// A text from which both systemd and a shell read these values.
std::string format_systemd_env(const Variables& variables);

}  // namespace kraken::tools::deploy
