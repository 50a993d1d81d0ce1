#pragma once
// The files of web/, embedded in the binary. Threads: any.

#include <string>
#include <string_view>

namespace kraken::console {

struct File {
  std::string_view content;
  std::string media_type;
  std::string etag;  // with quotes
};

/// Null if there is no such file.
const File* find_file(std::string_view name);

}  // namespace kraken::console
