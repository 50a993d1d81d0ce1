#include "config/registry_name.h"

#include <re2/re2.h>

#include <string>

#include "src/base/text.h"

namespace kraken::config {

Result<> check_registry_name(std::string_view name) {
  const re2::RE2 form(R"(([[:alnum:]][\w.-]*|\[[[:xdigit:]:.]+\])(:[1-9]\d{0,4})?)");
  if (name.size() < 255 && re2::RE2::FullMatch(std::string(name), form)) return {};
  if (name.contains('@')) return fail(Code::kInvalidArgument, "a registry's name must not contain a user or password");
  return fail(Code::kInvalidArgument, "\"{}\" is not HOST or HOST:PORT", name);
}

Result<> check_mirror_name(std::string_view name) {
  if (name == kEveryRegistry) return {};
  if (name.starts_with("http://") || name.starts_with("https://")) name.remove_prefix(name.find('/') + 2);
  return check_registry_name(name);
}

std::string canonical_host(std::string_view address) {
  if (const auto scheme = address.find("://"); scheme != std::string_view::npos) address.remove_prefix(scheme + 3);
  address = address.substr(0, address.find('/'));
  if (address.ends_with(":443")) address.remove_suffix(4);
  const std::string host = lower_case(address);
  return host == "index.docker.io" || host == "registry-1.docker.io" ? "docker.io" : host;
}

}  // namespace kraken::config
