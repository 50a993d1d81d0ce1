// An OCI image layout. The input's first line is its index.json. Each further line is a manifest, which is stored under
// a digest of 64 equal digits: 0 for the first, then 1 and so on. So manifests can also list each other in a circle.

#include <fstream>
#include <sstream>

#include "src/base/json.h"
#include "tests/fuzz/target.h"
#include "tests/unit/temporary_folder.h"
#include "tools/client/layout_index.h"

using namespace kraken;
using namespace kraken::fuzz;

namespace {

void write_layout(const std::filesystem::path& layout, std::string_view text) {
  const std::filesystem::path blobs = layout / client::kBlobDirectory;
  std::filesystem::create_directories(blobs);
  std::istringstream lines{std::string(text)};
  std::string line;
  std::getline(lines, line);
  std::ofstream(layout / "index.json") << line;
  for (char digit = '0'; digit <= '9' && std::getline(lines, line); ++digit)
    std::ofstream(blobs / std::string(64, digit)) << line;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const test::TemporaryFolder folder;
  write_layout(folder.path(), text_of(data, size));
  if (const auto contents = client::read_layout(folder.path())) {
    for (const client::LayoutImage& image : contents->images)
      require(contents->manifests_below(image.digest).has_value());
  }
  if (const auto entries = client::read_index(folder.path())) {
    require(client::write_index(folder.path(), *entries).has_value());
    const auto again = client::read_index(folder.path());
    require(again.has_value() && again->dump() == entries->dump());
  }
  return 0;
}
