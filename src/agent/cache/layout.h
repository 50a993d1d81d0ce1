#pragma once
// Where the agent's files lie, in stock's layout (src/agent/cache/storage.h), and the mark of a clean stop. Threads:
// any; all of these may block.

#include <filesystem>
#include <functional>
#include <set>
#include <string_view>

#include "src/core/digest.h"
#include "src/core/metainfo.h"
#include "storage/blob/midstate_log.h"

namespace kraken::agent {

inline constexpr std::string_view kDataName = "data";
inline constexpr std::string_view kMetaName = "_torrentmeta";
inline constexpr std::string_view kStatusName = "_status";
inline constexpr std::string_view kCapabilityName = "_capability";
inline constexpr std::string_view kMidstatesName = "_midstates";

std::filesystem::path folder_of(const std::filesystem::path& top, const Digest& digest);

/// Removes <top>/aa/bb if it is empty; all 65,536 would take 256 MiB. The caller keeps others from creating a blob.
void remove_empty_parent(const std::filesystem::path& top, const Digest& digest);

/// Calls `take` for every folder <top>/aa/bb/<hex>.
void walk(const std::filesystem::path& top,
          const std::function<void(const std::filesystem::path&, const Digest&)>& take);

/// kNotFound where there is none, kCorrupt where it is another blob's.
Result<MetaInfo> read_metainfo(const std::filesystem::path& folder, const Digest& digest);
Result<> write_metainfo(const std::filesystem::path& folder, const MetaInfo& metainfo);

/// The text that shows neighbours that this agent may have the blob (p2p/capability.h); "": there is none.
std::string read_capability(const std::filesystem::path& folder);

/// Null if the blob is too small for one, or it cannot be opened: that only slows down the hashing of other agents.
std::unique_ptr<blob::MidstateLog> open_midstates(const std::filesystem::path& folder, const MetaInfo& metainfo,
                                                  bool for_writing);

/// What the last stop left: whether it was clean and of this boot, and which blobs were in doubt even so.
struct StopMark {
  bool clean = false;
  std::set<Digest> doubted;
};

/// Takes the mark away: only the next clean stop leaves another.
StopMark take_stop_mark(const std::filesystem::path& cache_dir);
Result<> leave_stop_mark(const std::filesystem::path& cache_dir, const std::set<Digest>& doubted);

}  // namespace kraken::agent
