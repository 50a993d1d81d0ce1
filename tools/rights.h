#pragma once
// The cluster's own users and rights, as a node tells and changes them (src/admin/rights.h). Threads: main's alone.

#include <nlohmann/json.hpp>
#include <string>

#include "http/headers.h"
#include "src/base/error.h"
#include "tools/asked.h"

namespace kraken::tools {

/// What a node answers to /rights and `path`.
Result<nlohmann::ordered_json> ask_rights(const std::string& host, http::Method method, const std::string& path,
                                          std::string body = "");

/// Changes something. Prints `done` only if it is true on all nodes. Returns the exit code.
int change_rights(const std::string& host, http::Method method, const std::string& path, const std::string& done,
                  std::string body = "");

}  // namespace kraken::tools
