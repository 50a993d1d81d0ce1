#pragma once
// A directory below ~/.cache/kraken that outlasts a killed command, so that the next one can continue. Unused ones are
// removed after a week. Blocks.

#include "src/base/file.h"

namespace kraken::client {

class WorkDirectory {
 public:
  /// The same `purpose` gives the same directory. Fails while another command has it.
  static Result<WorkDirectory> open(std::string_view purpose);

  const std::filesystem::path& path() const { return path_; }
  void remove() const;

 private:
  static Result<WorkDirectory> lock(std::filesystem::path path);

  std::filesystem::path path_;
  UniqueFd lock_;
};

}  // namespace kraken::client
