#pragma once
// The CLI's transport for the typed calls of src/api. It knows no route, and it blocks. Threads: one at a time.

#include "src/api/admin.h"
#include "src/api/messages/admin.h"
#include "src/api/response.h"
#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/outcome.h"

namespace kraken::tools {

/// Any status is a success. A route that declares a longer timeout than `timeout` gets that.
Result<http::Answer> send_request(Caller& caller, const Target& target, api::Request request, Duration timeout);
/// Rewords the error of a response that is no success, with the remedies that a user of the CLI has.
Error with_cli_hints(Error error, const http::Answer& answer, std::string_view sender);

/// Makes one call to a process that the command has chosen itself, such as an agent.
template <class T>
Result<T> call_process(Caller& caller, const Target& target, api::Call<T> request, Duration timeout) {
  KR_TRY(const http::Answer answer, send_request(caller, target, std::move(request), timeout));
  const std::string sender = fmt::format("{}:{}", target.host, target.port);
  Result<T> value = api::read_response<T>(answer, sender);
  if (!value && !api::is_success(answer.status)) value.error() = with_cli_hints(value.error(), answer, sender);
  return value;
}

/// Makes calls to one node, which answers for the cluster.
class AdminSession {
 public:
  /// The first request chooses the node, as find_asked does. Copies share the connections.
  explicit AdminSession(std::string host) : host_(std::move(host)) {}

  /// Falls back to the port for clients, if that is one of `ports`.
  Result<> connect(http::Ports ports = api::kAdminPort) const;
  Caller& caller() const { return *caller_; }

  /// The status 412 is kConflict, and a route that the node lacks is kUnsupported.
  template <class T>
  Result<T> call(api::Call<T> request) const {
    return call_as<T>(std::move(request));
  }
  /// Returns the body as the node sent it, with any fields that only a newer release knows.
  Result<std::string> text(api::Request request) const { return call_as<std::string>(std::move(request)); }
  template <class T>
  Result<T> call_as(api::Request request) const {
    KR_TRY(const http::Answer answer, send(std::move(request)));
    return read<T>(answer);
  }

  /// The JSON of this value is the message under the schema `kraken.<schema>/1`, with the node that was asked.
  Value document(std::string_view schema, const auto& message, std::string shown, int indent = 2) const {
    return {std::move(shown), document_text(schema, message_text(message), indent)};
  }

  mutable bool has_invalid_host = false;
  mutable Target node;  // It is known once the session is connected.
  Duration timeout = std::chrono::seconds(30);

 protected:
  /// Any status is a success.
  Result<http::Answer> send(api::Request request) const;
  template <class T>
  Result<T> read(const http::Answer& answer) const {
    Result<T> value = api::read_response<T>(answer, node.host);
    if (!value) value.error() = with_remedy(std::move(value.error()), answer);
    return value;
  }

 private:
  Error with_remedy(Error error, const http::Answer& answer) const;
  std::string document_text(std::string_view schema, const std::string& message, int indent) const;

  std::string host_;
  std::shared_ptr<Caller> caller_ = std::make_shared<Caller>();
};

}  // namespace kraken::tools
