#pragma once
// Files in a pull's destination that are not those of the pulled version. An extended attribute shows which of them an
// earlier pull wrote, so the directory needs no extra file. Blocks.

#include "tools/client/selection.h"
#include "tools/client/transfer.h"

namespace kraken::client {

/// Does nothing on a file system without extended attributes.
void mark_as_pulled(int fd, const Repository& repository, const artifact::File& file);

/// A file that cannot be read is foreign.
Present present_at(const Transfer& transfer, const artifact::File& wanted);

struct Leftovers {
  // Written by a pull from this repository, and unchanged since.
  std::vector<std::string> in_the_way;  // of a new file or directory
  std::vector<std::string> outdated;
  // Any others. Only the first few are named, beginning with weights.
  std::vector<std::string> unknown;
  std::size_t unknown_count = 0;
  std::vector<std::string> obstacles;  // those of them that are in the way of a selected file
};

Result<Leftovers> find_leftovers(const Transfer& transfer, const artifact::Files& version, const Selection& selection);
/// Also removes the directories that this leaves empty.
Result<> remove_leftovers(const Transfer& transfer, const std::vector<std::string>& paths);

}  // namespace kraken::client
