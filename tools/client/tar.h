#pragma once
// Reads and writes tar archives without starting another program, because the container image has none. Blocks.

#include <filesystem>
#include <map>
#include <string>

#include "src/base/error.h"

namespace kraken::client {

/// Unpacks an archive into an existing directory. The archive may be plain, or compressed with gzip, zstd, xz, bzip2,
/// lzip, lzma or compress.
///
/// Nothing is written outside the directory, but the symbolic links that are created may point anywhere. Owners and
/// permissions are not restored. A truncated or corrupt archive is an error, which leaves the files that were unpacked
/// until then. Its code is kInvalidArgument. An error gives only the cause, so the caller must name the archive.
Result<> unpack_tar(const std::filesystem::path& tar, const std::filesystem::path& directory);

/// Returns an uncompressed archive of files, given by name and content, that only their owner may read and write.
Result<std::string> pack_tar(const std::map<std::string, std::string>& files);

}  // namespace kraken::client
