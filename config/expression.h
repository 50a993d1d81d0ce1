#pragma once
// Regular expressions as people enter them, in a file, a flag or a request. Those that the cluster has stored are not
// checked again. Errors: kInvalidArgument, with the correction. Threads: pure functions.

#include <string>

#include "src/base/error.h"

namespace kraken::config {

/// Only that RE2 accepts it, which is all that Uber Kraken's keys require.
Result<> check_syntax(const std::string& expression);

/// Also refuses `*` after a literal character: "v*" is meant as a shell's pattern, and matches no "v1".
Result<> check_expression(const std::string& expression);

/// For an expression that must match a whole tag. Also refuses a character that no tag has, as in "v1, v2" or "app:v1".
Result<> check_tag_expression(const std::string& expression);

/// For an expression that is searched for in "repository:tag". Also refuses an alternative that does not say where it
/// starts: "public/" is found in "nonpublic/keys".
Result<> check_search_expression(const std::string& expression);

/// Checks a pattern of repositories, such as "team/**", which is not a regular expression.
Result<> check_repository_pattern(const std::string& pattern);

}  // namespace kraken::config
