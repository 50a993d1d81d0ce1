#pragma once
// People know a mirrored image by the name in a pod's specification, HOST/NAME, and nodes store it under another. Text
// shows the former, and JSON keeps the latter. Threads: pure functions.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kraken::backend {

/// Returns the name that people use for a stored repository, image, pattern or backend.
std::string pod_name(std::string_view stored);
/// Does the same for each name in a sentence.
std::string with_pod_names(std::string_view sentence);

enum class NamesIn : std::uint8_t { kName, kSentence };

struct Renaming {
  std::string pattern;      // means the same to RE2 and to JavaScript
  std::string replacement;  // with \1 for the first group
};

/// The two functions above replace all matches of each of these in turn. The web console gets them from its node.
std::vector<Renaming> renamings(NamesIn text);

}  // namespace kraken::backend
