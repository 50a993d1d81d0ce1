#include "config/backends/common.h"

#include <fmt/format.h>

#include <algorithm>

namespace kraken::config {

void BackendCheck::choice(std::string_view type, std::string_view key, const std::string& value,
                          std::initializer_list<std::string_view> choices) {
  if (value.empty() || std::ranges::find(choices, value) != choices.end()) return;
  wrong.push_back(fmt::format("has `{}: {}`; for {} use one of {}", key, value, type, fmt::join(choices, ", ")));
}

}  // namespace kraken::config
