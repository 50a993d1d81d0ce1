#include "tools/host_config.h"

namespace kraken::tools {

config::LoadOptions service_options(std::filesystem::path file) {
  config::LoadOptions options;
  options.file = std::move(file);
  options.environment = service_variable;
  return options;
}

Result<config::Loaded<config::AgentConfig>> load_enrolled_agent(const config::LoadOptions& options) {
  auto loaded = config::load_agent(options);
  std::error_code ec;
  const bool has_enrolled =
      options.file == kAgentFile && std::filesystem::exists(std::filesystem::path(kJoinedFolder) / "agent.crt", ec);
  if (!has_enrolled || (loaded && loaded->config.tls.has_certificate())) return loaded;
  config::LoadOptions enrolled = options;
  enrolled.overrides.emplace_back("tls.dir", kJoinedFolder);
  return config::load_agent(enrolled);
}

}  // namespace kraken::tools
