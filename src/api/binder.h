#pragma once
// The server's side of a route. Threads: one builds the router; handlers run on any loop.

#include <functional>

#include "http/router.h"
#include "src/api/route.h"

namespace kraken::api {

/// The capture of that name, or else the query parameter.
std::optional<std::string> find_parameter(const http::RequestHead& head, std::string_view name);
Result<> read_parameter(const char* name, std::string text, std::string& value);
Result<> read_parameter(const char* name, const std::string& text, bool& value);
Result<> read_parameter(const char* name, const std::string& text, std::uint64_t& value);
template <class T>
Result<> read_parameter(const char* name, std::string text, std::optional<T>& value) {
  return read_parameter(name, std::move(text), value.emplace());
}

/// kInvalidArgument names the first one that is missing or malformed.
template <class Parameters>
Result<Parameters> parse_parameters(const http::RequestHead& head) {
  Parameters parameters;
  Result<> parsed;
  parameters.fields([&](const char* name, auto& value, Presence presence = Presence::kSparse) {
    if (!parsed) return;
    if (auto text = find_parameter(head, name)) {
      parsed = read_parameter(name, *std::move(text), value);
    } else if (presence == Presence::kRequired) {
      parsed = fail(Code::kInvalidArgument, "missing {} parameter", name);
    }
  });
  KR_CHECK(parsed);
  return parameters;
}

net::Task<> failure(Error error);
net::Task<> reply_text(http::Exchange& exchange, std::string text, int status = 200);
net::Task<> reply_json(http::Exchange& exchange, const std::string& json, int status = 200);

template <class Message>
net::Task<> reply(http::Exchange& exchange, const Message& message, int indent = -1) {
  if constexpr (std::is_same_v<Message, std::string>) {
    return reply_text(exchange, message);
  } else if constexpr (std::is_same_v<Message, RawJson>) {
    return reply_json(exchange, message.text);
  } else {
    return reply_json(exchange, message_text(message, indent));
  }
}

template <class Message>
net::Task<> reply_when_made(http::Exchange& exchange, net::Task<Message> making, int indent) {
  KR_CO_TRY(const Message message, co_await std::move(making));
  co_return co_await reply(exchange, message, indent);
}

/// Adds routes whose handlers share `deps`. The router keeps a copy of it, so pass references as std::ref.
///
/// A handler takes the dependencies; then, if it needs one, the RequestHead or the Exchange; then the route's
/// parameters, if there are any. It returns the route's response, a Task of it, or Task<> if it responds itself.
template <class Deps>
class Binder {
 public:
  /// An error of `precondition` is the response of all typed routes.
  Binder(http::Router& router, Deps deps, std::function<Result<>()> precondition = nullptr)
      : router_(router), deps_(std::move(deps)), precondition_(std::move(precondition)) {}

  void operator()(const Route& route, auto handler) const {
    router_.add(route, [deps = deps_, handler](http::Exchange& exchange) { return call(handler, deps, exchange); });
  }

  template <class Parameters, class Response>
  void operator()(const Typed<Parameters, Response>& route, auto handler) const {
    router_.add(route, [*this, handler, indent = route.indent](http::Exchange& exchange) {
      if (const Result<> met = precondition_ ? precondition_() : Result<>(); !met) return failure(met.error());
      if constexpr (std::is_void_v<Parameters>) {
        return respond<Response>(exchange, call(handler, deps_, exchange), indent);
      } else {
        auto parameters = parse_parameters<Parameters>(exchange.request());
        if (!parameters) return failure(parameters.error());
        return respond<Response>(exchange, call(handler, deps_, exchange, *std::move(parameters)), indent);
      }
    });
  }

 private:
  template <class Handler, class... Parameters>
  static auto call(const Handler& handler, const Deps& deps, http::Exchange& exchange, Parameters... parameters) {
    if constexpr (std::invocable<Handler, const Deps&, Parameters...>) {
      return std::invoke(handler, deps, std::move(parameters)...);
    } else if constexpr (std::invocable<Handler, const Deps&, const http::RequestHead&, Parameters...>) {
      return std::invoke(handler, deps, exchange.request(), std::move(parameters)...);
    } else {
      return std::invoke(handler, deps, exchange, std::move(parameters)...);
    }
  }

  template <class Response, class Returned>
  static net::Task<> respond(http::Exchange& exchange, Returned returned, int indent) {
    if constexpr (std::is_same_v<Returned, net::Task<>>) {
      return returned;
    } else if constexpr (std::is_same_v<Returned, Response>) {
      return reply(exchange, returned, indent);
    } else {
      return reply_when_made<Response>(exchange, std::move(returned), indent);
    }
  }

  http::Router& router_;
  Deps deps_;
  std::function<Result<>()> precondition_;
};

}  // namespace kraken::api
