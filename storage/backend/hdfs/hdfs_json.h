#pragma once
// The JSON of WebHDFS, as far as it is used here. Errors: kProtocol, this is not what HDFS answers. Threads: pure
// functions.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"

namespace kraken::backend::hdfs_json {

/// Why a request was refused: the status says little, a 403 may mean anything.
struct Refusal {
  std::string exception;  // a Java class without its package, such as "StandbyException"
  std::string message;    // its first line; the others are a stack
};
/// Nothing where the text is none, as where something else than WebHDFS answered.
std::optional<Refusal> parse_refusal(std::string_view json);

struct Status {
  std::string name;  // in a listing: within its folder
  bool is_folder = false;
  std::uint64_t bytes = 0;
  std::uint64_t modified_ms = 0;  // by HDFS's clock
};
Result<Status> parse_status(std::string_view json);

struct Listing {
  std::vector<Status> entries;
  std::string next;  // the name after which others follow; "": these were the last
};
Result<Listing> parse_listing(std::string_view json);

/// What changes a name answers 200 also where it did nothing. An empty answer means that it was done.
bool is_done(std::string_view json);

}  // namespace kraken::backend::hdfs_json
