#pragma once
// Error codes and HTTP statuses: the one place that knows both.

#include <string_view>

#include "http/headers.h"
#include "src/base/error.h"

namespace kraken::http {

/// On a request: for how many milliseconds its sender will wait.
inline constexpr const char* kTimeoutHeader = "Kraken-Timeout-Ms";
/// On an error response: the server is overloaded, which may be the only cause.
inline constexpr const char* kBusyHeader = "Kraken-Busy";
/// On an error response: a backend has refused.
inline constexpr const char* kRefusedHeader = "Kraken-Refused";
/// On an error response: "access" or "backend" (Error::blame). Without it, the failure is the sender's own.
inline constexpr const char* kBlameHeader = "Kraken-Blame";

/// A refusal of our own credentials is no fault of the client, so it becomes kUnavailable.
Error for_client(const Error& error);
/// Carry Error::refused and Error::blame from one of our processes to the next.
void add_refusal(Headers& headers, const Error& error);
Error with_refusal(Error error, const Headers& headers);
/// The number at the start of a header's value, or 0.
std::uint32_t leading_number(std::string_view value);

/// The status that answers an error, where a handler has no better one. See the table in errors.cc.
int status_of(Code code);
/// What a status from another of our servers means here; 2xx is a bug of the caller (kInternal).
Code code_of(int status);

/// An answer's status and text as an error: "<what>: answered 404: <first 200 bytes of body>".
Error error_from(int status, std::string_view body, std::string_view what);

/// "Not Found". An unknown one gives "Unknown".
std::string_view reason_of(int status);

/// The default ErrorWriter, as stock answers: the error's text as text/plain; an empty body for 202, 404 and 409;
/// Retry-After: 1 for 429 and 503.
Answer plain_error(const Operation& operation, const Error& error);

}  // namespace kraken::http
