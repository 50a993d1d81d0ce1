#pragma once
// The types of a hub's repositories. Threads: pure functions.

#include <string_view>

namespace kraken::artifact {

/// Returns what stands before the ID of a data set or a kernel, with its slash. A model's ID has nothing there.
constexpr std::string_view hub_type_of(std::string_view id) {
  if (id.starts_with("datasets/")) return "datasets/";
  return id.starts_with("kernels/") ? "kernels/" : "";
}

}  // namespace kraken::artifact
