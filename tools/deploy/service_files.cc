#include "tools/deploy/service_files.h"

#include <cstdlib>

#include "src/base/file.h"
#include "tools/deploy/systemd_env.h"

namespace kraken::tools {
namespace {

constexpr const char* kServiceVariables = "/etc/default/kraken";  // the EnvironmentFile of both units
constexpr std::size_t kVariablesBytesMax = 64 * 1024;

}  // namespace

std::optional<std::string> service_variable(const std::string& name) {
  if (const char* value = std::getenv(name.c_str())) return value;
  const deploy::Variables variables =
      deploy::parse_systemd_env(file::read_all(kServiceVariables, kVariablesBytesMax).value_or(""));
  return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
}

}  // namespace kraken::tools
