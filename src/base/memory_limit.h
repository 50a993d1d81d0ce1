#pragma once

#include <cstdint>
#include <filesystem>

namespace kraken {

/// The machine's memory, or the lowest limit of this process's control groups. Blocks.
std::uint64_t memory_limit(const std::filesystem::path& root = "/");

}  // namespace kraken
