#include <cstdio>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "config/load.h"
#include "src/node/node.h"
#include "tools/command.h"
#include "tools/file_kind.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string file;
  std::string secrets;
  std::string kind = "auto";
};

int load(Words words, bool print) {
  std::error_code ec;
  if (words.file.empty() && words.kind != "agent" && std::filesystem::exists(kNodeFile, ec)) words.file = kNodeFile;
  if (words.file.empty() && words.kind != "node" && std::filesystem::exists(kAgentFile, ec)) words.file = kAgentFile;
  if (words.file.empty()) return report(Error{Code::kInvalidArgument, "--config is required, because /etc/kraken has no configuration"}), kExitUsage;
  config::LoadOptions options = service_options(words.file);
  if (!words.secrets.empty()) options.secrets = words.secrets;
  const bool agent = words.kind == "agent" || (words.kind == "auto" && is_agents_file(options));
  std::vector<std::string> warnings;
  bool is_empty = false;
  std::string text;
  std::string label;
  if (agent) {
    auto loaded = load_enrolled_agent(options);
    if (!loaded) return report(loaded.error()), kExitConfig;
    warnings = loaded->warnings;
    if (const auto files = check_agent_files(loaded->config); !files) return report(files.error()), kExitConfig;
    text = config::print(loaded->config);
  } else {
    auto loaded = config::load_node(options);
    if (!loaded) return report(loaded.error()), kExitConfig;
    warnings = loaded->warnings;
    if (const auto files = check_node_files(loaded->config); !files) return report(files.error()), kExitConfig;
    if (const auto data = print ? Result<>() : node::check_data(loaded->config); !data) return report(data.error()), kExitConfig;
    is_empty = loaded->is_empty;
    text = config::print(loaded->config);
    const auto own = config::own_label(loaded->config, config::host_identity());
    label = own ? fmt::format(" (this host is node {})", *own) : fmt::format("\nkraken: on this machine: {}", own.error().detail);
  }
  for (const std::string& warning : warnings) fmt::print(stderr, "kraken: warning: {}\n", warning);
  if (print) {
    fmt::print("{}", text);
  } else {
    fmt::print("{}: {}valid for `kraken {}`{}\n", words.file, is_empty ? "empty, so all defaults apply; " : "", agent ? "agent" : "node", label);
  }
  return kExitOk;
}

}  // namespace

void add_config(CLI::App& app, Invocation& invocation) {
  CLI::App* config = add_command(app, "config", "Validate and print configuration files", kSetupGroup);
  config->require_subcommand(1);
  auto words = std::make_shared<Words>();
  const auto options = [&](CLI::App* command) {
    command->add_option("-c,--config,file", words->file, "Read this configuration file (default: node.yaml or agent.yaml in /etc/kraken)");
    command->add_option("--secrets", words->secrets, "Merge this file of passwords and tokens over the configuration");
    command->add_option("--kind", words->kind, "Treat the file as a node or agent configuration")->check(CLI::IsMember({"auto", "node", "agent"}))->capture_default_str();
  };
  CLI::App* check = add_command(*config, "check", "Validate a node or agent configuration file");
  check->footer("Example:\n  kraken config check --config /etc/kraken/node.yaml");
  options(check);
  check->callback([&invocation, words] { invocation.run = [words] { return load(*words, false); }; });
  CLI::App* print = add_command(*config, "print", "Print the effective configuration, including defaults");
  print->footer("Example:\n  kraken config print --config node.yaml | less");
  options(print);
  print->callback([&invocation, words] { invocation.run = [words] { return load(*words, true); }; });
  add_config_from_env(*config, invocation);
  add_config_zone(*config, invocation);
  CLI::App* schema = add_command(*config, "schema", "Print the JSON Schema of the configuration");
  schema->add_option("kind", words->kind, "Configuration type")->check(CLI::IsMember({"node", "agent"}))->required();
  schema->footer("Example:\n  kraken config schema node > node.schema.json");
  schema->callback([&invocation, words] {
    invocation.run = [words] {
      fmt::print("{}", words->kind == "agent" ? config::agent_schema() : config::node_schema());
      return kExitOk;
    };
  });
  CLI::App* reference = add_command(*config, "reference", "Print the configuration reference as Markdown");
  reference->callback([&invocation] {
    invocation.run = [] {
      fmt::print("{}", config::reference_page());
      return kExitOk;
    };
  });
}

void add_output_option(CLI::App& command, Invocation& invocation) {
  command
      .add_option_function<std::string>(
          "-o,--output", [&invocation](const std::string& word) { invocation.output = word == "json" ? Output::kJson : Output::kTable; },
          "Set the output format")
      ->check(CLI::IsMember({"table", "json"}));
}

}  // namespace kraken::tools
