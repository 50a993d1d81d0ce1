#pragma once
// What `kraken backup` prints when an operation has succeeded. Threads: a pure function.

#include "src/base/error.h"

namespace kraken::tools {

/// `line` is the operation's last event. kProtocol.
Result<std::string> backup_result_text(std::string_view operation, std::string_view line, bool is_plan);

}  // namespace kraken::tools
