// kraken replicate: what another cluster or registry lacks of what it ought to have, and has it sent.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct Words {
  std::string host;
  std::string remote;
  bool dry_run = false;
};

/// The node's lines, as they come.
class Lines {
 public:
  explicit Lines(Output output, bool dry_run) : output_(output), dry_run_(dry_run) {}

  Result<> take(std::string_view bytes) {
    text_ += bytes;
    for (std::size_t end = text_.find('\n'); end != std::string::npos; end = text_.find('\n')) {
      const std::string line = text_.substr(0, end);
      text_.erase(0, end + 1);
      const json said = json::parse(line, nullptr, false);
      if (!said.is_object())
        return fail(Code::kProtocol, "the server is not a kraken node; check the address and port in --host");
      show(line, said);
    }
    flush_output();
    return {};
  }
  /// What went wrong on the way; "": the comparison is through.
  std::string error() const { return is_through_ ? "" : error_; }

 private:
  void show(const std::string& line, const json& said) {
    error_ = said.value("error", error_);
    is_through_ = said.contains("compared");
    if (output_ == Output::kJson) {
      fmt::print("{}\n", line);
    } else if (is_through_) {
      const int different = said.value("different", 0);
      fmt::print("{} compared, {} differ{}\n", said.value("compared", 0), different,
                 dry_run_ || different == 0 ? "" : "; replication is queued, follow it with `kraken status`");
    } else if (said.contains("value")) {
      const std::string there = said.value("there", "");
      fmt::print("{}: local {}, remote {}\n", said.value("value", ""), said.value("here", ""),
                 there.empty() ? "missing" : there);
    }
  }

  const Output output_;
  const bool dry_run_;
  std::string text_;
  std::string error_ = "the node's response ended early; run the command again";
  bool is_through_ = false;
};

int run(const Words& words, Output output) {
  Caller caller;
  const auto target = find_asked(caller, words.host);
  if (!target) return refused(target.error());
  http::ClientRequest request;
  request.method = http::Method::kPost;
  request.host = target->host;
  request.port = target->port;
  request.target = fmt::format("/replicate?remote={}&dry_run={}", http::query_escape(words.remote),
                               words.dry_run ? "true" : "false");
  // A large repository that is the same on both sides says nothing for a while.
  request.timeout = std::chrono::minutes(5);
  request.idle_timeout = std::chrono::minutes(5);
  Lines lines(output, words.dry_run);
  const auto reply = caller.fetch(std::move(request), [&](std::string_view bytes) { return lines.take(bytes); });
  if (!reply) return report(reply.error(), "replicate");
  if (reply->status != 200) return report(error_of(*reply, "replicate"));
  if (const std::string error = lines.error(); !error.empty())
    return report(Error{Code::kUnavailable, error}, "replicate");
  return kExitOk;
}

}  // namespace

void add_replicate(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(app, "replicate", "Replicate missing content to another cluster or registry");
  command
      ->add_option("--remote", words->remote, "Select the target by its name under `remotes` in the node configuration")
      ->required();
  command->add_flag("--dry-run", words->dry_run, "List the differences without replicating");
  add_host_option(*command, words->host);
  add_output_option(*command, invocation);
  command->footer(
      "Example:\n"
      "  kraken replicate --remote tokyo --dry-run\n\n"
      "Nodes also do this automatically every six hours. See docs/guides/replication.md.");
  command->callback(
      [&invocation, words] { invocation.run = [&invocation, words] { return run(*words, invocation.output); }; });
}

}  // namespace kraken::tools
