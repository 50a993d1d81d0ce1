#include "config/backends/common.h"

#include <fmt/format.h>

#include <algorithm>

#include "config/address.h"

namespace kraken::config {

void BackendCheck::choice(std::string_view type, std::string_view key, const std::string& value,
                          std::initializer_list<std::string_view> choices) {
  if (value.empty() || std::ranges::find(choices, value) != choices.end()) return;
  wrong.push_back(fmt::format("has `{}: {}`; for {} use one of {}", key, value, type, fmt::join(choices, ", ")));
}

void BackendCheck::web_address(std::string_view key, const std::string& value) {
  if (const auto valid = check_web_address(value); !valid && !value.empty())
    wrong.push_back(fmt::format("has an invalid `{}`; {}", key, valid.error().detail));
}

void BackendCheck::host_and_port(std::string_view key, const std::string& value) {
  if (const auto valid = check_host_and_port(value); !valid && !value.empty())
    wrong.push_back(fmt::format("has an invalid address in `{}`; {}", key, valid.error().detail));
}

}  // namespace kraken::config
