#pragma once
// The one reader of passwords, tokens and passphrases. No error contains any part of the secret. Threads: any.

#include <filesystem>
#include <string>
#include <string_view>

#include "src/base/error.h"

namespace kraken {

/// Some editors begin a UTF-8 file with one.
std::string_view without_byte_order_mark(std::string_view text);

/// The only line of `text`, without a byte order mark or line ending. Spaces in that line are part of the secret.
/// kInvalidArgument if it is blank, if a further line is not, or if the text is UTF-16.
Result<std::string> secret_of(std::string_view text);

/// The same of a file, which errors name. Blocks.
Result<std::string> read_secret(const std::filesystem::path& path);

}  // namespace kraken
