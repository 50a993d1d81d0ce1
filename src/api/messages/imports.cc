#include "src/api/messages/imports.h"

#include <algorithm>
#include <utility>

namespace kraken::hub {
namespace {

constexpr std::array<std::string_view, 5> kImportStateNames{"ready", "running", "no_repository", "no_revision",
                                                            "gated"};

}  // namespace

Result<Import> Import::parse(std::string_view text) {
  const std::string_view name = text.substr(0, text.find(' '));
  const auto found = std::ranges::find(kImportStateNames, name);
  if (found == kImportStateNames.end()) return fail(Code::kProtocol, "unknown state \"{:.40}\"", name);
  return Import{static_cast<ImportState>(found - kImportStateNames.begin()),
                std::string(text.substr(std::min(name.size() + 1, text.size())))};
}

std::string Import::str() const {
  return fmt::format("{}{}{}", kImportStateNames.at(std::to_underlying(state)), reference.empty() ? "" : " ",
                     reference);
}

}  // namespace kraken::hub
