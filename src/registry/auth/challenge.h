#pragma once
// How nodes and agents both read a client's credentials and refuse them. Threads: pure functions.

#include <string>

#include "http/headers.h"

namespace kraken::access {

/// The limit of the body of POST /token.
inline constexpr std::size_t kTokenFormBytesMax = 16 * 1024;

/// What follows `scheme` in the Authorization header, or "".
std::string_view credentials(const http::Operation& head, std::string_view scheme);

/// An OCI error on the registry's routes, and plain text elsewhere.
http::Answer error_response(const http::Operation& operation, int status, std::string_view code,
                            const std::string& message);

}  // namespace kraken::access
