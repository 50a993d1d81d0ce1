#include "src/api/codec.h"

#include "config/values.h"

namespace kraken::api {

Result<> read_parameter(const char* /*name*/, std::string text, std::string& value) {
  value = std::move(text);
  return {};
}

Result<> read_parameter(const char* name, const std::string& text, bool& value) {
  const auto flag = config::parse_boolean(text);
  if (!flag) return fail(Code::kInvalidArgument, "{} must be true or false, not \"{:.20}\"", name, text);
  value = *flag;
  return {};
}

Result<> read_parameter(const char* name, const std::string& text, Flag& value) {
  value.is_set = text == "true";
  if (value.is_set || text == "false" || text.empty()) return {};
  return fail(Code::kInvalidArgument, "invalid {}={}: expected true or false", name, text);
}

Result<std::uint64_t> read_number(const char* name, const std::string& text, std::uint64_t max) {
  const auto number = config::parse_integer(text);
  if (!number || *number > max) return fail(Code::kInvalidArgument, "{} must be a number, not \"{:.20}\"", name, text);
  return *number;
}

}  // namespace kraken::api
