#include "config/registry_name.h"

#include <re2/re2.h>

#include <string>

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

}  // namespace kraken::config
