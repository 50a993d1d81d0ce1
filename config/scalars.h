#pragma once
// What no setting may contain, whatever its type: a password in an address, a shell's $NAME or ~, typographic quotes.
// Threads: any; may block (looks at directories).

#include <string>
#include <vector>

#include "config/tree.h"

namespace kraken::config {

/// The errors in the keys and values below the option `path`, each with its file and line. None repeats a secret. Check
/// this first: the option's own errors may quote its value.
std::vector<std::string> scalar_errors(const std::string& path, const Tree& value);

}  // namespace kraken::config
