#pragma once
// The server's side of a route. Threads: one builds the router; handlers run on any loop.

#include <functional>

#include "http/router.h"
#include "src/api/route.h"

namespace kraken::api {

/// The capture of that name, or else the query parameter.
std::optional<std::string> find_parameter(const http::RequestHead& head, std::string_view name);

/// kInvalidArgument names the first one that is missing or malformed.
template <class Parameters>
Result<Parameters> parse_parameters(const http::RequestHead& head) {
  Parameters parameters;
  if constexpr (HasFields<Parameters>) {
    Result<> parsed;
    parameters.fields([&](const char* name, auto& value, Presence presence = Presence::kSparse) {
      if (!parsed) return;
      if (auto text = find_parameter(head, name)) {
        parsed = api::read_parameter(name, *std::move(text), value);
      } else if (presence == Presence::kRequired) {
        parsed = fail(Code::kInvalidArgument, "missing {} parameter", name);
      }
    });
    KR_CHECK(parsed);
  }
  if constexpr (HasHeaders<Parameters>) KR_CHECK(api::read_headers(head.headers, parameters));
  return parameters;
}

net::Task<> failure(Error error);
net::Task<> reply_text(http::Exchange& exchange, std::string text, int status = 200);
net::Task<> reply_json(http::Exchange& exchange, const std::string& json, int status = 200);
/// Forbids browsers to store or sniff JSON.
net::Task<> send_answer(http::Exchange& exchange, http::Answer answer);
/// Responds with an empty 200 after `work`, unless that has responded.
net::Task<> reply_when_done(http::Exchange& exchange, net::Task<> work);
/// Sends the errors of `handler` as `answer_with_code` writes them.
http::Handler with_error_codes(http::Handler handler);

template <class Response>
net::Task<> reply(http::Exchange& exchange, const Response& response, int indent = -1) {
  return send_answer(exchange, api::write_response(response, indent));
}

template <class Response>
net::Task<> reply_when_made(http::Exchange& exchange, net::Task<Response> making, int indent) {
  KR_CO_TRY(const Response response, co_await std::move(making));
  co_return co_await api::reply(exchange, response, indent);
}

/// Adds routes whose handlers share `deps`. The router keeps a copy of it, so pass references as std::ref.
///
/// A handler takes the dependencies; then, if it needs one, the RequestHead or the Exchange; then the route's
/// parameters and its body, if it has them. It returns the route's response, a Result or a Task of it, or Task<> if it
/// responds itself. The errors of a typed route with the action kCoordinate carry their codes.
template <class Deps>
class Binder {
 public:
  /// An error of `precondition` is the response of all typed routes.
  Binder(http::Router& router, Deps deps, std::function<Result<>()> precondition = nullptr)
      : router_(router), deps_(std::move(deps)), precondition_(std::move(precondition)) {}

  void operator()(const Route& route, auto handler) const {
    router_.add(route, [deps = deps_, handler](http::Exchange& exchange) { return call(handler, deps, exchange); });
  }

  template <class Parameters, class Response, class Body>
  void operator()(const Typed<Parameters, Response, Body>& route, auto handler) const {
    router_.add(route, bind(route, handler));
  }

  /// Makes the handler without adding it, for a route that refuses some callers before it reads their requests.
  template <class Parameters, class Response, class Body>
  http::Handler bind(const Typed<Parameters, Response, Body>& route, auto handler) const {
    http::Handler bound = [*this, handler, route](http::Exchange& exchange) {
      if (const Result<> met = precondition_ ? precondition_() : Result<>(); !met) return failure(met.error());
      if constexpr (std::is_void_v<Parameters>) {
        return serve(route, handler, deps_, exchange);
      } else {
        auto parameters = parse_parameters<Parameters>(exchange.request());
        if (!parameters) return failure(parameters.error());
        return serve(route, handler, deps_, exchange, *std::move(parameters));
      }
    };
    if (route.action == kCoordinate) bound = with_error_codes(std::move(bound));
    return bound;
  }

 private:
  template <class Parameters, class Response, class Body, class Handler, class... Parsed>
  static net::Task<> serve(const Typed<Parameters, Response, Body>& route, const Handler& handler, const Deps& deps,
                           http::Exchange& exchange, Parsed... parsed) {
    if constexpr (std::is_void_v<Body>) {
      return respond<Response>(exchange, call(handler, deps, exchange, std::move(parsed)...), route.indent);
    } else {
      return serve_with_body(route, handler, deps, exchange, std::move(parsed)...);
    }
  }

  /// The references are into the router, which outlives its requests.
  template <class Parameters, class Response, class Body, class Handler, class... Parsed>
  static net::Task<> serve_with_body(const Typed<Parameters, Response, Body>& route, const Handler& handler,
                                     const Deps& deps, http::Exchange& exchange, Parsed... parsed) {
    KR_CO_TRY(std::string text, co_await exchange.read_all(route.limits.body_bytes));
    Result<Body> body = api::read_body<Body>(std::move(text));
    if (!body) co_return fail(Code::kInvalidArgument, "invalid request body: {}", body.error().detail);
    co_return co_await respond<Response>(
        exchange, call(handler, deps, exchange, std::move(parsed)..., *std::move(body)), route.indent);
  }

  template <class Handler, class... Parsed>
  static auto call(const Handler& handler, const Deps& deps, http::Exchange& exchange, Parsed... parsed) {
    if constexpr (std::invocable<Handler, const Deps&, Parsed...>) {
      return std::invoke(handler, deps, std::move(parsed)...);
    } else if constexpr (std::invocable<Handler, const Deps&, const http::RequestHead&, Parsed...>) {
      return std::invoke(handler, deps, exchange.request(), std::move(parsed)...);
    } else {
      return std::invoke(handler, deps, exchange, std::move(parsed)...);
    }
  }

  template <class Response, class Returned>
  static net::Task<> respond(http::Exchange& exchange, Returned returned, int indent) {
    if constexpr (std::is_same_v<Returned, net::Task<>> && std::is_void_v<Response>) {
      return reply_when_done(exchange, std::move(returned));
    } else if constexpr (std::is_same_v<Returned, net::Task<>>) {
      return returned;
    } else if constexpr (std::is_same_v<Returned, Response>) {
      return api::reply(exchange, returned, indent);
    } else if constexpr (std::is_same_v<Returned, Result<>> && std::is_void_v<Response>) {
      return returned ? exchange.reply(200) : failure(returned.error());
    } else if constexpr (std::is_same_v<Returned, Result<Response>>) {
      return returned ? api::reply(exchange, *returned, indent) : failure(returned.error());
    } else {
      return reply_when_made<Response>(exchange, std::move(returned), indent);
    }
  }

  http::Router& router_;
  Deps deps_;
  std::function<Result<>()> precondition_;
};

}  // namespace kraken::api
