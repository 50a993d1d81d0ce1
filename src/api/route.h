#pragma once
// The vocabulary of route declarations, and the client's side of a typed route. Threads: plain values.

#include <optional>
#include <string>
#include <vector>

#include "http/route.h"
#include "src/base/message.h"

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
/// The same for teams, which may reach only the registry port.
constexpr Route team(http::Method method, std::string_view path, http::Need need = kTeamAdmin) {
  return admin(method, path, need, {kAdminPort, kTeamsPort});
}

/// Selects the response of one node, where any node responds for the cluster.
inline constexpr std::string_view kThisNode = "scope=node";

/// The response of a route that starts a job: JSON lines.
struct JobOutput;

/// A request that is ready to be sent.
struct Request {
  http::Method method;
  http::Ports ports;
  std::string target;
  std::string body = {};

  /// REQUIRES: the route has one method.
  explicit Request(const Route& route);
  /// Fills the path's capture of that name, or else adds a query parameter.
  void set(std::string_view name, const std::string& value);
};

template <class Response>
struct Call : Request {
  using Request::Request;
};

/// `Parameters` is a message (src/base/message.h) of strings, numbers and flags, or void. `Response` is a message, or
/// std::string for plain text.
template <class Parameters, class Response>
struct Typed : Route {
  int indent = -1;  // of the JSON

  template <class Given = Parameters>
    requires std::same_as<Given, Parameters>
  Call<Response> operator()(const Given& parameters, std::string body = {}) const {
    Call<Response> call(*this);
    parameters.fields([&]<class T>(const char* name, const T& value, Presence presence = Presence::kSparse) {
      if (presence == Presence::kSparse && value == T()) return;
      if constexpr (requires { *value; }) {
        call.set(name, fmt::to_string(value.value()));
      } else {
        call.set(name, fmt::to_string(value));
      }
    });
    call.body = std::move(body);
    return call;
  }

  Call<Response> operator()() const
    requires std::is_void_v<Parameters>
  {
    return Call<Response>(*this);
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
