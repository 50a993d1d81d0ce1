#pragma once
// A route's response as a server writes it and as every transport reads it. Threads: pure functions.
//
// A response is void, a body (codec.h), or a struct with `headers`. Such a struct keeps its body, if it has one, in a
// member `body`. If it has a member `status`, it lists in `kStatuses` the statuses that are values and not errors.

#include <algorithm>

#include "src/api/codec.h"

namespace kraken::api {

/// On an error response between nodes: the number of its Code, since several codes share a status.
inline constexpr const char* kCodeHeader = "Kraken-Code";

/// A 202 means that the work is still going on, which is the error kPending.
constexpr bool is_success(int status) { return status / 100 == 2 && status != 202; }

/// The error that a response stands for, with its code and a backend's refusal. `sender` begins the message.
Error error_of(const http::Answer& answer, std::string_view sender);
/// The response from which `error_of` recovers the same code.
http::Answer answer_with_code(const Error& error);
std::unexpected<Error> invalid_response(std::string_view sender, const Error& cause);

template <class T>
http::Answer write_response(const T& response, [[maybe_unused]] int indent = -1) {
  http::Answer answer;
  if constexpr (HasHeaders<T>) {
    if constexpr (requires { response.body; }) answer = api::write_response(response.body, indent);
    if constexpr (requires { T::kStatuses; }) answer.status = response.status;
    api::write_headers(response, answer.headers);
  } else {
    answer.headers.add("Content-Type", kIsJson<T> ? kJsonType : kTextType);
    answer.body = api::write_body(response, indent);
    if constexpr (kIsJson<T> && !OwnJson<T>) answer.body += '\n';
  }
  return answer;
}

/// Turns a response into the route's value or into an error. One that does not have the route's type is kProtocol.
template <class T>
Result<T> read_response(http::Answer answer, std::string_view sender) {
  bool is_value = is_success(answer.status);
  if constexpr (requires { T::kStatuses; }) is_value = std::ranges::contains(T::kStatuses, answer.status);
  if (!is_value) return std::unexpected(error_of(answer, sender));
  if constexpr (std::is_void_v<T>) {
    return {};
  } else if constexpr (HasHeaders<T>) {
    T response;
    if constexpr (requires { T::kStatuses; }) response.status = answer.status;
    if (const auto read = api::read_headers(answer.headers, response); !read)
      return invalid_response(sender, read.error());
    if constexpr (requires { response.body; }) {
      auto body = api::read_body<decltype(response.body)>(std::move(answer.body));
      if (!body) return invalid_response(sender, body.error());
      response.body = *std::move(body);
    }
    return response;
  } else {
    auto body = api::read_body<T>(std::move(answer.body));
    if (!body) return invalid_response(sender, body.error());
    return body;
  }
}

}  // namespace kraken::api
