#pragma once
// What a server wants to know before it answers: the challenges of a 401 (RFC 9110 §11.6.1). Threads: pure.

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kraken::backend {

struct Challenge {
  std::string scheme;                         // in lower case
  std::map<std::string, std::string> values;  // names in lower case
  std::string value(const std::string& name) const;
};

/// Those of a WWW-Authenticate header, in their order; what is malformed ends the list.
std::vector<Challenge> parse_challenges(std::string_view header);

}  // namespace kraken::backend
