#include "tools/confirm.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <iostream>

namespace kraken::tools {

Result<bool> confirm(const std::string& question) {
  if (::isatty(STDIN_FILENO) == 0)
    return fail(Code::kInvalidArgument, "cannot prompt for confirmation; pass `--yes` to delete");
  fmt::print(stderr, "{} [y/N] ", question);
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "y" || answer == "yes";
}

}  // namespace kraken::tools
