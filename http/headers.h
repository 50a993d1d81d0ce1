#pragma once
// Header lines, methods and the head of a request: plain values shared by server and client.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "http/route.h"
#include "src/core/digest.h"

namespace kraken::net {
struct PeerCertificate;
}

namespace kraken::http {

class AuditEntry;

Method method_of(std::string_view name);
/// "GET"; kOther gives "OTHER".
std::string_view name_of(Method method);

struct Header {
  std::string name;
  std::string value;
  auto owned() const { return std::tie(name, value); }
};

/// Header lines in their order. Names are compared without regard to case.
class Headers {
 public:
  Headers() = default;
  Headers(std::initializer_list<Header> lines) : lines_(lines) {}

  /// One more line.
  void add(std::string name, std::string value);
  /// The only line of this name.
  void set(std::string name, std::string value);
  void remove(std::string_view name);
  bool has(std::string_view name) const;
  /// All lines of the name, joined by ", " (RFC 9110 §5.3: the same meaning); nullopt if there is none.
  std::optional<std::string> get(std::string_view name) const;
  /// The first line's value without a copy; empty if there is none.
  std::string_view first(std::string_view name) const;
  const std::vector<Header>& all() const { return lines_; }
  std::size_t size() const { return lines_.size(); }
  void clear() { lines_.clear(); }
  auto owned() const { return std::tie(lines_); }

 private:
  std::vector<Header> lines_;
};

bool equal_ignoring_case(std::string_view a, std::string_view b);

/// How a connection came.
struct Way {
  std::string peer = {};          // the socket's remote address
  bool has_tls = false;
  bool is_secure = false;         // over TLS, or so says a trusted proxy
  bool is_certified = false;      // from one who showed a certificate that is good
  std::string identity = {};      // what that one says, "kraken://<cluster>/<role>/<label>"
  bool by_trusted_proxy = false;  // which reported Operation::remote_address
  // Only with Security::finds_accounts:
  bool is_from_this_host = false;                       // `peer` is one of its addresses
  std::optional<std::uint32_t> account = std::nullopt;  // the user ID that owns the other end; none: unknown
};

/// The caller.
struct Subject {
  enum class Kind : std::uint8_t { kUnchecked, kAnonymous, kUser, kRobot, kAgent, kNode };
  Kind kind = Kind::kUnchecked;  // a node that acts for itself, or anybody without authentication
  std::string name = {};         // as permissions name it, such as "user:alice"
};

/// What a request means: the part of it that rules see (rules.h). The server fills it once, after routing.
struct Operation {
  Route route = kNoRoute;
  Method method = Method::kOther;
  Headers headers;
  Way way;
  std::string remote_address;  // without port; behind http.trusted_proxies, the client's
  std::string trace_id;        // 32 hexadecimal digits: the client's traceparent, or a new one
  std::shared_ptr<const net::PeerCertificate> certificate = nullptr;  // the client's, if it is valid now
  std::string repository;  // if the route names one; not validated yet
  std::string object;      // the tag or digest in it
  std::string registry;    // containerd's `?ns=`
  bool mounts = false;     // an upload that names a blob to mount

  // Set by rules:
  enum class Mirror : std::uint8_t { kNone, kUpstream, kOtherRegistry };
  Mirror mirror = Mirror::kNone;  // what the client's registry is; for an upstream, `repository` is its name here
  std::optional<Digest> content;  // of an `object` that is a SHA-512
  Subject subject;
  bool is_from_node = false;     // which acts for itself, or for `subject`
  bool prepares_delete = false;  // reads a manifest with a token that was requested for deleting it
  bool has_push_token = false;   // its token was requested for pushing to the repository
  bool could_push = true;        // of a manifest's reader: the rules let it push there, whatever its token covers
  bool is_load = false;          // an administrator pushes in an upstream's place
  std::function<bool(Verb, std::string_view repository)> permits = nullptr;  // null: the caller is not restricted
  std::shared_ptr<AuditEntry> audit = nullptr;                               // null: the request is not logged
  /// Whether shared caches must not store the response. Asked after all rules, which may rename the repository.
  std::function<bool(const Operation&)> is_private = nullptr;  // null: anyone may read it

  bool is_read() const { return method == Method::kGet || method == Method::kHead; }

 protected:
  Operation() = default;
};

struct RequestHead : Operation {
  RequestHead() = default;
  /// For the audit log and a node's review, which record the request as it was sent.
  static const RequestHead& of(const Operation& operation) { return static_cast<const RequestHead&>(operation); }

  std::string method_name;
  std::string target;        // as it was sent, without scheme and host
  std::string path;          // before '?', not decoded
  std::string query_string;  // after '?', not decoded
  std::optional<std::uint64_t> content_length;  // nullopt: no body, or chunked
  bool chunked = false;
  std::uint16_t local_port = 0;
  std::vector<std::string> params;  // decoded captures of the route, in its order

  /// Fills the operation.
  void take_route(const Route& matched, std::vector<std::string> captures);
  bool has_body() const { return chunked || content_length.value_or(0) > 0; }
  /// The first value of `key` in the query, decoded ('+' is a space); "" for a key without '='.
  std::optional<std::string> query(std::string_view key) const;
};

/// What an error or a simple handler answers.
struct Answer {
  int status = 200;
  Headers headers;
  std::string body;
  auto owned() const { return std::tie(headers, body); }
};

}  // namespace kraken::http
