#include "tools/secret_arguments.h"

#include <algorithm>
#include <string_view>

namespace kraken::tools {

void hide_secret_arguments(std::span<char*> arguments) {
  bool is_value = false;
  for (char* const argument : arguments) {
    const std::string_view word = argument;
    const std::string_view name = word.substr(0, word.find('='));
    const bool is_option = !is_value && (name == "--token" || name == "-token");
    if (is_value) std::ranges::fill(std::span(argument, word.size()), '*');
    if (is_option && name != word) std::ranges::fill(std::span(argument, word.size()).subspan(name.size() + 1), '*');
    is_value = is_option && name == word;
  }
}

}  // namespace kraken::tools
