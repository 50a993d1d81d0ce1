#include "storage/blob/layout.h"

#include "src/base/file.h"

namespace kraken::blob {

std::filesystem::path blob_path(const std::filesystem::path& root, const Digest& digest) {
  const std::string hex = digest.hex();
  return root / hex.substr(0, 2) / hex.substr(2, 2) / hex;
}

Result<StoreId> read_store_id(const std::filesystem::path& root) {
  const std::filesystem::path path = root / kStoreIdFile;
  KR_TRY(std::string text, file::read_all(path, 4096));
  while (text.ends_with('\n')) text.pop_back();
  auto id = StoreId::parse(text);
  if (id) return id;
  return fail(Code::kCorrupt,
              "{} does not contain a valid store ID ({}); restore the file, or remove it to start as a "
              "new store and copy the blobs from the other nodes again",
              path.string(), id.error().detail);
}

}  // namespace kraken::blob
