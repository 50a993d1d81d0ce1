#pragma once
// The tags that the cluster confirmed to this agent, so that they can be pulled while no node answers (tag_lookup.h).
// Only what they point to: media type and content are the manifest's, which is in the cache as any blob is.
//
// On disk: a line for each change, appended as it happens, without a sync:
//   <crc32> <confirmed> <digest> <repository:tag> [<traits>]
// crc32: of the rest of the line, 8 hexadecimal digits; confirmed: unix seconds; digest: "-" for a tag that is gone.
// The last line of a tag holds. A line that is damaged or cut short is left out, and the file written anew; so it is
// when it has grown to twice what is remembered. A tag that is confirmed often is written once a minute.
//
// Threads: any; `save` and `close` block.

#include <cstdint>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "src/base/clock.h"
#include "src/core/digest.h"
#include "src/core/names.h"
#include "src/core/tag_traits.h"

namespace kraken::agent {

struct RememberedTag {
  Digest digest;
  /// Since the cluster confirmed it. From before a restart, by the wall clock; none where that has gone back since.
  std::optional<Duration> age;
  TagTraits traits = {};
};

class TagMemory {
 public:
  /// Pulls during an outage rely on it, so it does not follow the memory limit. The longest names take about 5 MB.
  static constexpr std::size_t kTagsMax = 10'000;

  /// Remembers the `tags_max` that were confirmed last. A file that cannot be read is logged, and begun anew.
  explicit TagMemory(std::filesystem::path file, std::size_t tags_max = kTagsMax);

  std::optional<RememberedTag> find(const QualifiedTag& tag) const;
  /// The tag stood there so long ago, unless something later is known. True: there is something to save.
  bool confirm(const QualifiedTag& tag, const Digest& digest, Duration age = Duration::zero(), TagTraits traits = {});
  /// There is no such tag. True: there is something to save.
  bool forget(const QualifiedTag& tag);
  std::size_t size() const;

  /// Appends what is new. What could not be written is logged, and tried again with the next change.
  void save();
  /// Saves the latest times too. For a clean stop.
  void close();

 private:
  struct Entry {
    Digest digest;
    MonotonicTime confirmed{};
    bool time_known = true;
    MonotonicTime saved{};  // `confirmed` as it is on disk
    TagTraits traits = {};
  };
  void load();
  bool take_line(std::string_view line);
  void drop_oldest();
  std::string whole() const;

  const std::filesystem::path file_;
  const std::size_t tags_max_;
  mutable std::mutex mutex_;
  std::map<std::string, Entry> tags_;  // by repository:tag
  std::string unsaved_;                // lines
  std::size_t lines_ = 0;              // of the file
  bool rewrite_ = false;
  std::mutex file_mutex_;  // taken before mutex_
};

}  // namespace kraken::agent
