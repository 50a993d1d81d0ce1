#include "config/backends/shadow.h"

#include <fmt/format.h>

#include "config/as.h"
#include "config/backends.h"

namespace kraken::config {

ShadowBackend::ShadowBackend() : sides(2) {}
bool operator==(const ShadowBackend& one, const ShadowBackend& other) { return one.sides == other.sides; }

Fields fields(ShadowBackend& shadow) {
  return {
      {"active_backend", type_binding(shadow.sides.at(0)), "The backend that is read and written."},
      {"shadow_backend", type_binding(shadow.sides.at(1)), "The backend that is only written."},
  };
}

BackendCheck check(ShadowBackend& shadow, const std::string&) {
  BackendCheck out{.name = fmt::format("shadow:{}+{}", shadow.sides[0].name, shadow.sides[1].name), .wrong = {}};
  for (const Backend& side : shadow.sides) {
    if (std::holds_alternative<std::monostate>(side.settings))
      out.wrong.emplace_back("of type shadow requires both `active_backend` and `shadow_backend`");
    if (side.type.starts_with("registry_") || side.type == "http" || side.type == "huggingface")
      out.wrong.push_back(fmt::format("of type shadow requires two writable backends, and {} is read-only", side.type));
  }
  return out;
}

}  // namespace kraken::config
