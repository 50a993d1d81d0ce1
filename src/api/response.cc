#include "src/api/response.h"

#include "http/errors.h"
#include "src/base/number.h"

namespace kraken::api {

Error error_of(const http::Answer& answer, std::string_view sender) {
  Error error = http::with_refusal(http::error_from(answer.status, answer.body, sender), answer.headers);
  if (const auto code = parse_number<std::uint8_t>(answer.headers.first(kCodeHeader)))
    error.code = static_cast<Code>(*code);
  // It is the sender that stops. To the caller, kCancelled would mean that its own process does.
  if (error.code == Code::kCancelled) error.code = Code::kUnavailable;
  return error;
}

http::Answer answer_with_code(const Error& error) {
  http::Answer answer = write_response(error.detail);
  answer.status = http::status_of(error.code);
  answer.headers.add(kCodeHeader, std::to_string(static_cast<unsigned>(error.code)));
  http::add_refusal(answer.headers, error);
  return answer;
}

std::unexpected<Error> invalid_response(std::string_view sender, const Error& cause) {
  return fail(Code::kProtocol, "{} returned an invalid response: {}", sender, cause.detail);
}

}  // namespace kraken::api
