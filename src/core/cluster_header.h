#pragma once

namespace kraken {

/// The ID of the cluster that an agent belongs to. A node of another cluster responds with 421.
inline constexpr const char* kExpectedClusterHeader = "Kraken-Expected-Cluster";

}  // namespace kraken
