#pragma once
// The vocabulary of route declarations, and the client's side of a typed route. Threads: plain values.

#include "src/api/response.h"
#include "src/base/clock.h"

namespace kraken::api {

using http::Route;
using enum http::Action;
using enum http::Api;
using enum http::Method;
using enum http::Port;

inline constexpr http::Need kAnybody = http::Need::nothing(), kToken = http::Need::a_login(),
                            kAuthenticated = http::Need::a_name(), kMonitor = http::Need::a_monitor(),
                            kAgent = http::Need::an_agent(), kTeamAdmin = http::Need::a_team_admin(),
                            kAdmin = http::Need::a_node(), kMayList = http::Need::right(http::Verb::kList),
                            kMayPull = http::Need::right(http::Verb::kPull),
                            kMayPush = http::Need::right(http::Verb::kPush),
                            kMayOverwrite = http::Need::right(http::Verb::kOverwrite),
                            kMayDelete = http::Need::right(http::Verb::kDelete);

/// An administrative route. Unless it is a GET, it is audited.
constexpr Route admin(http::Method method, std::string_view path, http::Need need = kAdmin,
                      http::Ports ports = kAdminPort) {
  return {method, path, ports, need, method == kGet ? kShow : kAdminister, kAdministration};
}
/// An administrative route for teams, which may reach only the registry port.
constexpr Route team(http::Method method, std::string_view path, http::Need need = kTeamAdmin) {
  return admin(method, path, need, {kAdminPort, kTeamsPort});
}

/// Selects the response of one node, where any node responds for the cluster.
inline constexpr std::string_view kThisNode = "scope=node";

/// The response of a route that starts a job: JSON lines.
struct JobOutput;
/// The response of a route whose handler streams it.
struct Stream;

/// Tells a transport what a slow response says about its server.
enum class Pace : std::uint8_t {
  kNormal,
  kHeld,   // the server may wait for something before it responds
  kQuick,  // the caller soon falls back on something else
  kProbe,  // the request tests the server, so it also goes to one that seems to be down
};

struct Limits {
  std::size_t body_bytes = 16 << 10;  // of the request
  std::size_t response_bytes = 8 << 20;
  Duration timeout{};  // zero: that of the transport
  Pace pace = Pace::kNormal;
  bool is_optional = false;  // the caller has another way, so it gives up early on silent servers
};

/// A request that is ready to be sent.
struct Request {
  http::Method method;
  http::Ports ports;
  std::string target;
  http::Headers headers = {};
  std::string body = {};
  Limits limits;

  /// Takes the first of the route's methods.
  explicit Request(const Route& route, const Limits& bounds = {});
  /// Fills the path's capture of that name, or else adds a query parameter.
  void set(std::string_view name, const std::string& value);
  Duration timeout_or(Duration usual) const { return limits.timeout == Duration() ? usual : limits.timeout; }
};

/// A transport sends it, and gives what comes back to `read_response<Response>`.
template <class Response>
struct Call : Request {
  using Request::Request;
};

/// Where a route's path has the capture of that name. The size is zero if it has none.
struct Capture {
  std::size_t at = 0, size = 0;
  bool keeps_slashes = false;
};
Capture find_capture(std::string_view path, std::string_view name);

/// Stands for void where a value is needed.
struct Nothing {};

/// A route with the types of its messages. Calling it makes the request.
///
/// `Parameters` is void, or a struct with `fields` (the captures of the path and the query), `headers`, or both. Their
/// members are strings, unsigned numbers, flags, Textual types, or optionals of these. codec.h says what a `Body` may
/// be, and response.h what a `Response` may be.
template <class Parameters, class Response, class Body = void>
struct Typed : Route {
  using Given = std::conditional_t<std::is_void_v<Parameters>, Nothing, Parameters>;
  using GivenBody = std::conditional_t<std::is_void_v<Body>, Nothing, Body>;

  Limits limits;
  int indent = -1;  // of the response's JSON

  constexpr explicit Typed(const Route& route, int json_indent = -1) : Route(route), indent(json_indent) {}
  constexpr Typed(const Route& route, const Limits& bounds, int json_indent = -1)
      : Route(route), limits(bounds), indent(json_indent) {}

  Call<Response> operator()() const
    requires std::is_void_v<Parameters> && std::is_void_v<Body>
  {
    return Call<Response>(*this, limits);
  }

  Call<Response> operator()(const Given& parameters) const
    requires std::is_void_v<Body>
  {
    return without_body(parameters);
  }

  Call<Response> operator()(const Given& parameters, const GivenBody& body) const
    requires(!std::is_void_v<Body>)
  {
    Call<Response> call = without_body(parameters);
    if constexpr (kIsJson<Body>) call.headers.add("Content-Type", kJsonType);
    call.body = api::write_body(body);
    return call;
  }

  /// For a caller that looks at the status or the headers first.
  static auto read(http::Answer answer, std::string_view sender) {
    return read_response<Response>(std::move(answer), sender);
  }

 private:
  Call<Response> without_body([[maybe_unused]] const Given& parameters) const {
    Call<Response> call(*this, limits);
    if constexpr (HasFields<Given>) {
      parameters.fields([&](const char* name, const auto& value, Presence presence = Presence::kSparse) {
        api::write_parameter(value, presence, [&](const std::string& text) { call.set(name, text); });
      });
    }
    if constexpr (HasHeaders<Given>) api::write_headers(parameters, call.headers);
    return call;
  }
};

/// The parameters of many routes.
struct ByName {
  std::string name{};
  void fields(this auto& s, auto each) { KR_ADDED(name) }
};

struct ById {
  std::string id{};
  void fields(this auto& s, auto each) { KR_REQUIRED(id) }
};

struct ByDigest {
  std::string digest{};
  void fields(this auto& s, auto each) { KR_REQUIRED(digest) }
};

}  // namespace kraken::api
