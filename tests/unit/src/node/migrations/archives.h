#pragma once
// The archives in tests/released. The working directory is the root of the checkout.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "storage/kv/rocksdb/open.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::migrations::test {

inline std::vector<std::string> archive_names() {
  std::vector<std::string> names;
  for (const auto& file : std::filesystem::directory_iterator("tests/released"))
    if (file.path().extension() == ".zst") names.push_back(file.path().stem().stem());
  std::ranges::sort(names);
  return names;
}

/// Unpacks the metadata directories of an archive's three nodes.
class Archive {
 public:
  static constexpr int kNodes = 3;

  explicit Archive(const std::string& name) {
    const std::string command = fmt::format(
        "tar -I 'zstd -d --long=27' -xf tests/released/{}.tar.zst -C '{}' --exclude BALLAST "
        "--wildcards '*node?/metadata'",
        name, folder_.path().string());
    EXPECT_EQ(std::system(command.c_str()), 0) << command;
  }

  std::filesystem::path metadata(int node) const { return folder_.path() / fmt::format("node{}/metadata", node); }
  std::unique_ptr<kv::Store> open(int node) const {
    return kv::open_rocksdb(metadata(node), {.read_only = true}).value();
  }

 private:
  kraken::test::TemporaryFolder folder_;
};

}  // namespace kraken::migrations::test
