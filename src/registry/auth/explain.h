#pragma once
// Why somebody may do something, or what he lacks, in words.

#include <string>
#include <vector>

#include "src/registry/auth/rules.h"

namespace kraken::access {

struct Explanation {
  bool is_allowed = false;
  std::vector<std::string> lines;
};

Explanation explain(const Rules& rules, const std::string& subject, http::Verb verb, const std::string& repository);

}  // namespace kraken::access
