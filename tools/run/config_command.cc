// kraken config check | print | schema | reference

#include "config/load.h"
#include "src/agent/agent.h"
#include "src/node/offline/preflight.h"
#include "tools/command.h"
#include "tools/file_kind.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

struct ConfigArguments {
  std::string file, secrets;
  std::string kind = "auto";

  void declare(Options& options) {
    options.add("-c,--config,file", file, arg::kFile,
                "Read this configuration file (default: node.yaml or agent.yaml in /etc/kraken)");
    options.add("--secrets", secrets, arg::kFile, "Merge this file of passwords and tokens over the configuration");
    options
        .add("--kind", kind, arg::choice("KIND", "auto,node,agent"), "Treat the file as a node or agent configuration")
        .shows_default();
  }
};

/// Loads the file that the arguments name, or else the one in /etc/kraken, and passes it to one of the two functions.
Outcome with_configuration(ConfigArguments arguments, const auto& for_node, const auto& for_agent) {
  std::error_code ec;
  if (arguments.file.empty() && arguments.kind != "agent" && std::filesystem::exists(kNodeFile, ec))
    arguments.file = kNodeFile;
  if (arguments.file.empty() && arguments.kind != "node" && std::filesystem::exists(kAgentFile, ec))
    arguments.file = kAgentFile;
  if (arguments.file.empty())
    return fail(Code::kInvalidArgument, "--config is required, because /etc/kraken has no configuration");
  config::LoadOptions options = service_options(arguments.file);
  if (!arguments.secrets.empty()) options.secrets = arguments.secrets;
  const auto conclude = [&](const auto& loaded, const auto& check_files, const auto& describe) -> Outcome {
    if (!loaded) return bad_configuration(loaded.error());
    if (const Result<> files = check_files(loaded->config); !files) return bad_configuration(files.error());
    const Result<std::string> text = describe(arguments.file, *loaded);
    if (!text) return bad_configuration(text.error());
    for (const std::string& warning : loaded->warnings) fmt::print(stderr, "kraken: warning: {}\n", warning);
    return Value{*text};
  };
  if (arguments.kind == "agent" || (arguments.kind == "auto" && is_agents_file(options)))
    return conclude(load_enrolled_agent(options), agent::check_files, for_agent);
  return conclude(config::load_node(options), offline::check_node_files, for_node);
}

Result<std::string> node_verdict(const std::string& file, const config::Loaded<config::NodeConfig>& loaded) {
  KR_CHECK(offline::check_data(loaded.config));
  const auto own = config::own_label(loaded.config, config::host_identity());
  const std::string label = own ? fmt::format(" (this host is node {})", *own)
                                : fmt::format("\nkraken: on this machine: {}", own.error().detail);
  return fmt::format("{}: {}valid for `kraken node`{}\n", file, loaded.is_empty ? "empty, so all defaults apply; " : "",
                     label);
}

std::string agent_verdict(const std::string& file, const config::Loaded<config::AgentConfig>& /*loaded*/) {
  return file + ": valid for `kraken agent`\n";
}

Outcome check_configuration(const ConfigArguments& arguments) {
  return with_configuration(arguments, node_verdict, agent_verdict);
}

Outcome print_configuration(const ConfigArguments& arguments) {
  const auto printed = [](const std::string& /*file*/, const auto& loaded) { return config::print(loaded.config); };
  return with_configuration(arguments, printed, printed);
}

struct SchemaArguments {
  std::string kind;

  void declare(Options& options) {
    options.add("kind", kind, arg::choice("TEXT", "node,agent,policy"), "Configuration type").required();
  }
};

Outcome print_schema(const SchemaArguments& arguments) {
  if (arguments.kind == "policy") return Value{config::document_schema()};
  return Value{arguments.kind == "agent" ? config::agent_schema() : config::node_schema()};
}

Outcome print_reference() { return Value{config::reference_page()}; }

}  // namespace

Commands config_commands() {
  return {
      command_group("config", "Validate and print configuration files"),
      command<check_configuration, ConfigArguments>("config check", "Validate a node or agent configuration file",
                                                    "Example:\n  kraken config check --config /etc/kraken/node.yaml"),
      command<print_configuration, ConfigArguments>("config print",
                                                    "Print the effective configuration, including defaults",
                                                    "Example:\n  kraken config print --config node.yaml | less")};
}

Commands schema_commands() {
  return {command<print_schema, SchemaArguments>("config schema", "Print the JSON Schema of the configuration",
                                                 "Example:\n  kraken config schema node > node.schema.json"),
          command<print_reference>("config reference", "Print the configuration reference as Markdown")};
}

}  // namespace kraken::tools
