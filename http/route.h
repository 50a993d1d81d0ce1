#pragma once
// The declaration of a route: all that the server, its rules and its clients know about a request without reading the
// path. src/api has the declarations. Threads: plain values.

#include <array>
#include <concepts>
#include <cstdint>
#include <string_view>
#include <utility>

#include "http/need.h"

namespace kraken::http {

enum class Method : std::uint8_t { kGet, kHead, kPost, kPut, kPatch, kDelete, kOther };
inline constexpr std::array kMethods{Method::kGet, Method::kHead,  Method::kPost,
                                     Method::kPut, Method::kPatch, Method::kDelete};

enum class Port : std::uint8_t {
  kAdminPort,
  kRegistryPort,
  kTeamsPort,  // the registry port, if authentication is enabled
  kOriginPort,
  kTrackerPort,
  kIndexPort,
  kAgentRegistryPort,
  kAgentApiPort,
};

/// What a request does. Those before kEnroll change nothing, whatever their method.
enum class Action : std::uint8_t {
  kProbe,  // also served without TLS, since probes lack the CA
  kLogIn,
  kShow,  // reads state, or reports it as an announce does
  kListRepositories,
  kListReferrers,
  kReadManifest,
  kReadBlob,
  kEnroll,
  kPrefetch,
  kStartUpload,
  kContinueUpload,
  kPutManifest,
  kSetTag,  // to a manifest that the repository has
  kDeleteManifest,
  kDeleteBlob,
  kAdminister,
  kCoordinate,  // routine work between nodes
  kReject,      // only returns an error; not part of any API
};

/// Decides the format of errors.
enum class Api : std::uint8_t {
  kOci,
  kHub,
  kUber,  // Uber Kraken's, with our additions on its ports. Over TLS, a write needs a client certificate.
  kAdministration,
};

template <class Enum>
struct SetOf {
  constexpr SetOf(std::same_as<Enum> auto... members) : bits((0U | ... | (1U << std::to_underlying(members)))) {}
  constexpr bool overlaps(SetOf other) const { return (bits & other.bits) != 0; }
  constexpr bool has(Enum member) const { return overlaps(member); }
  unsigned bits;
};
using Methods = SetOf<Method>;
using Ports = SetOf<Port>;
using Actions = SetOf<Action>;

/// Only `query` has a default, so an incomplete declaration does not compile.
struct Route {
  Methods methods;
  std::string_view path;  // a pattern, see router.h
  Ports ports;
  Need need;
  Action action;
  Api api;
  std::string_view query = {};  // parameters that select this route among those with the same path

  constexpr Route with(std::string_view parameters) const {
    return {methods, path, ports, need, action, api, parameters};
  }
  /// For a handler that only explains why the request is not served.
  constexpr Route rejecting(Methods which, Ports where) const {
    return {which, path, where, need, Action::kReject, api};
  }
  /// Whether the first capture is a repository, or "repository:tag".
  constexpr bool names_repository() const { return need.who == Need::Who::kRight || action == Action::kPutManifest; }
  constexpr bool names_blob() const {
    using enum Action;
    return Actions(kReadBlob, kPrefetch, kStartUpload, kContinueUpload, kDeleteBlob).has(action);
  }
};

/// Of a request that matches no route. A caller without credentials does not learn which paths exist.
inline constexpr Route kNoRoute{{}, "", {}, Need::a_login(), Action::kReject, Api::kUber};

}  // namespace kraken::http
