#pragma once
// A manifest that a client gets from a node. Threads: plain values.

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

struct Pull {
  Repository repository;
  std::optional<TagName> tag;  // none: it was asked for by its digest
  Digest digest;
  std::string media_type;
  std::uint64_t size = 0;
  RequestInfo request = {};
};

}  // namespace kraken
