#pragma once
// The paths of the hub's download API. Threads: pure functions.

#include <optional>

#include "src/core/names.h"

namespace kraken::hub {

struct Request {
  enum class Kind : std::uint8_t { kInfo, kTree, kPaths, kRefs, kAuthCheck, kOwner, kFile, kRaw, kUnsupported };
  Kind kind = Kind::kInfo;
  std::string name;  // the repository as the client spelled it
  Repository repository;
  std::string id;  // without the prefix; empty for a file, whose path does not show where the prefix ends
  std::string revision = "main";
  std::string path;  // of the file or directory
};

/// None if the path, which is still percent-encoded, does not belong to the API.
std::optional<Request> parse_request(std::string_view path);

}  // namespace kraken::hub
