#pragma once
// A manifest that a client gets from a node or an agent. Threads: plain values.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/core/digest.h"
#include "src/core/names.h"
#include "src/core/request_info.h"

namespace kraken {

/// On the HEAD of a manifest by an agent or another cache: one of its clients is pulling it.
inline constexpr const char* kPullHeader = "Kraken-Pull";
/// On that HEAD and on the lookup of a tag: the agent's `name` and `address`, as a query string.
inline constexpr const char* kAgentHeader = "Kraken-Agent";

struct Pull {
  Repository repository;
  std::optional<TagName> tag;  // none: it was asked for by its digest
  Digest digest;
  std::string media_type = {};  // empty: it is not known, nor is the size
  std::uint64_t size = 0;
  RequestInfo request = {};
};

}  // namespace kraken
