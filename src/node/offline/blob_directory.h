#pragma once
// The blob files of a stopped node. Threads: one; blocks on the disk.

#include <sys/types.h>

#include <optional>
#include <set>

#include "src/base/file.h"
#include "src/core/digest.h"

namespace kraken::offline {

namespace fs = std::filesystem;

struct Owner {
  uid_t user = 0;
  gid_t group = 0;
};
/// Whom root must give new files beside `path`. None if `path` is missing or root's, or the process is not root's.
std::optional<Owner> service_user(const fs::path& path);
/// Gives root's files in `directory` to the directory's owner.
Result<> restore_owner(const fs::path& directory);

/// kCorrupt unless the file has this digest.
Result<> verify(const fs::path& file, const Digest& digest);

class BlobDirectory {
 public:
  BlobDirectory(fs::path root, std::optional<Owner> owner) : root_(std::move(root)), owner_(owner) {}

  /// Keeps a node from starting here. kConflict if one is running. A new directory is locked by its first write.
  Result<> lock();
  /// Adds the blobs whose first 16 bits are in [first, last]. It goes on after an error.
  Result<> list(unsigned first, unsigned last, std::set<Digest>& digests) const;
  fs::path path_of(const Digest& digest) const;
  fs::path damaged_path_of(const Digest& digest) const { return path_of(digest) += ".damaged"; }

  /// Copies and verifies `source`. Only then is a file that has the blob's name set aside.
  Result<> restore(const Digest& digest, const fs::path& source);
  Result<> set_aside(const Digest& digest) const;

 private:
  Result<> write(const Digest& digest, const fs::path& source);
  Result<> make_directory(const fs::path& path) const;
  Result<UniqueFd> create_temporary() const;
  /// Sets the owner and makes the entry durable under its final name.
  Result<> publish(int fd, const fs::path& from, const fs::path& to) const;

  fs::path root_;
  std::optional<Owner> owner_;
  UniqueFd lock_;
};

}  // namespace kraken::offline
