#include "src/node/metadata/setting_kinds.h"

#include "src/base/number.h"

namespace kraken::metadata {
namespace {

consteval bool are_setting_kinds_valid() {
  bool is_valid = true;
  for_each_setting_kind([&](const auto& kind) {
    int covering = 0;
    for_each_setting_kind([&](const auto& other) { covering += kind.prefix.starts_with(other.prefix) ? 1 : 0; });
    is_valid = is_valid && covering == 1;
  });
  return is_valid;
}
static_assert(are_setting_kinds_valid(), "each kind needs a prefix that starts with no other");

}  // namespace

Result<std::uint64_t> from_setting(std::string_view text, std::type_identity<std::uint64_t> /*type*/) {
  if (const auto value = parse_number<std::uint64_t>(text)) return *value;
  return fail(Code::kCorrupt, "a setting is not a number: {:.40}", text);
}

Result<Duration> from_setting(std::string_view text, std::type_identity<Duration> /*type*/) {
  KR_TRY(const std::uint64_t count, from_setting(text, std::type_identity<std::uint64_t>()));
  return Duration(count);
}

bool is_declared_setting(std::string_view name) {
  bool found = false;
  for_each_setting_kind([&](const auto& kind) { found = found || kind.has(name); });
  return found;
}

bool is_saved_setting(std::string_view name) {
  bool found = false;
  for_each_setting_kind([&](const auto& kind) { found = found || (kind.has(name) && kind.backup.is_saved); });
  return found;
}

}  // namespace kraken::metadata
