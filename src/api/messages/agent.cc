#include "src/api/messages/agent.h"

#include <sstream>

#include "src/api/messages/swarm.h"
#include "src/base/json_fields.h"

namespace kraken::api {

Result<DigestLines> DigestLines::parse(std::string_view text) {
  DigestLines parsed;
  std::istringstream lines{std::string(text)};
  for (std::string line; lines >> line;) {
    KR_TRY(parsed.digests.emplace_back(), Digest::parse(line));
  }
  return parsed;
}

std::string DigestLines::str() const {
  std::string text;
  for (const Digest& digest : digests) text += digest.str() + "\n";
  return text;
}

}  // namespace kraken::api

namespace kraken {

KR_MESSAGES(api::DigestArray, agent::SwarmSample)

}  // namespace kraken
