#pragma once
// Files to and from a registry's blobs: several at once, verified, and continued after a broken connection. Blocks.

#include <filesystem>
#include <map>

#include "src/base/file.h"
#include "src/core/artifact/files.h"
#include "tools/client/registry.h"

namespace kraken::client {

/// Threads: any. Only `done` may block.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void add_total(std::uint64_t bytes) = 0;
  /// What it means from now on if nothing moves.
  virtual void step(std::string waits_for) = 0;
  /// A transfer begins, or begins again, with `offset` bytes in place.
  virtual void begin(const Digest& blob, std::uint64_t offset) = 0;
  virtual void moved(const Digest& blob, std::uint64_t bytes) = 0;
  virtual void done(const artifact::File& file, bool was_there) = 0;
  /// A line that the user must see.
  virtual void note(const std::string& line) = 0;
};

/// Below the destination, for unverified bytes. Only a download that can be resumed leaves it behind.
inline constexpr std::string_view kPartialDirectory = ".kraken-partial";

/// What the destination has at a file's path.
enum class Present : std::uint8_t {
  kNothing,
  kSame,          // that content
  kOtherVersion,  // what a pull from this repository wrote, unchanged since
  kForeign,       // anything else but a directory
};

struct Survey {
  std::vector<artifact::File> files;
  std::map<std::string, Present> present;  // by path
};

struct Transfer {
  Registry& registry;
  Observer& observer;
  std::filesystem::path root;  // that the files' paths are relative to

  /// Skips the blobs that the registry has.
  Result<> upload(std::vector<artifact::File> files) const;
  /// Creates `root`, and keeps other pulls out of it while the result is open.
  Result<UniqueFd> lock() const;
  /// Checks the paths and reads what is there. Writes nothing. REQUIRES: the lock.
  Result<Survey> survey(std::vector<artifact::File> files) const;
  /// Replaces what the survey found, but no file that has become foreign since. A file gets its name once it is
  /// verified and synced. REQUIRES: the lock.
  Result<> download(Survey found) const;
};

/// Runs `work` for eight large or 64 small files at a time, and begins no other after a failure.
Result<> for_each_file(Registry& registry, std::vector<artifact::File>& files,
                       const std::function<net::Task<>(artifact::File&)>& work);
/// Runs `request` for each index below `count`, as it would for small files.
Result<> for_each_request(Registry& registry, std::size_t count, std::function<net::Task<>(std::size_t)> request);
/// Repeats `attempt` after transient errors, until it has failed six times without advancing `position`.
net::Task<> with_retries(const std::uint64_t& position, std::function<net::Task<>()> attempt);
/// Adds the whole file to `hasher`, and returns its size.
Result<std::uint64_t> hash_file(int fd, Sha256& hasher);
/// Sets the file's size and digest.
Result<> measure(const std::filesystem::path& root, artifact::File& file);
/// For an error: each on a new, indented line. Of a long list, only the start.
std::string as_lines(const std::vector<std::string>& names);

}  // namespace kraken::client
