#pragma once
// The CLI's client of a node's admin port. Blocks. Threads: main's alone.

#include <nlohmann/json_fwd.hpp>

#include "src/api/admin.h"
#include "src/api/messages/admin.h"
#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/command.h"

namespace kraken::tools {

class AdminSession {
 public:
  /// The first request chooses the node, as find_asked does. Copies share the connections.
  explicit AdminSession(std::string host, Output format = Output::kJson, Asked asked = Asked::kAnyNode)
      : output(format), host_(std::move(host)), asked_(asked) {}

  /// Falls back to the port for clients, if that is one of `ports`.
  Result<> connect(http::Ports ports = api::kAdminPort) const;
  Caller& caller() const { return *caller_; }

  /// A status other than 200 is an error: 412 is kConflict, and a route that the node lacks kUnsupported.
  Result<std::string> text(api::Request call) const;
  template <class T>
  Result<T> call(api::Call<T> request) const {
    KR_TRY(const std::string response, text(std::move(request)));
    if constexpr (std::is_same_v<T, std::string>) {
      return response;
    } else {
      return parse<T>(response);
    }
  }

  /// Always with its problems. Turns to another node if the chosen one has not joined yet, or goes down later.
  Result<admin::ClusterStatus> status();
  /// The last status as the node sent it, with any fields that only a newer release knows.
  const std::string& status_text() const { return status_text_; }
  Result<admin::NodeStatus> node_status() const { return call(api::kStatus.node()); }

  /// The result under the schema `kraken.<schema>/1`.
  nlohmann::ordered_json document(std::string_view schema, const nlohmann::ordered_json& result) const;
  /// Prints `text`, or with `-o json` the document.
  void print(std::string_view schema, const nlohmann::ordered_json& result, std::string_view text) const;

  void print_message(std::string_view schema, const auto& message, std::string_view text) const {
    print_json(schema, message_text(message), text);
  }

  mutable bool has_invalid_host = false;
  mutable Target node;  // known once connected
  Output output;
  Duration timeout = std::chrono::seconds(30);

 private:
  void print_json(std::string_view schema, const std::string& result, std::string_view text) const;
  template <class T>
  Result<T> parse(const std::string& response) const {
    auto message = parse_message<T>(response);
    if (message) return message;
    return fail(Code::kProtocol,
                "the server at {}:{} is not a kraken node of 0.6.0 or later ({}); check the address and port in --host",
                node.host, node.port, message.error().detail);
  }

  std::string host_;
  Asked asked_;
  std::shared_ptr<Caller> caller_ = std::make_shared<Caller>();
  std::vector<std::string> node_hosts_;
  std::string status_text_;
  mutable int last_status_ = 0;
};

/// Adds a subcommand with --host and --output. `run` returns the exit code, or an error to report.
CLI::App* add_admin_command(CLI::App& above, Invocation& invocation, const std::string& name, const std::string& help,
                            std::function<Result<int>(AdminSession&)> run, std::string_view group = {});

}  // namespace kraken::tools
