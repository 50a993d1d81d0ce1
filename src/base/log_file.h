#pragma once
// The copy of the log in `log.file`. It is best effort: standard error remains the log of record. Threads: any.

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/error.h"

namespace kraken::log {

/// At `bytes_max`, the file replaces `path`.1 and a new one begins.
Result<> open_file(const std::string& path, std::int64_t bytes_max = 16 << 20);
/// Does nothing without open_file. Blocks.
void append_to_file(std::string_view lines);

}  // namespace kraken::log
