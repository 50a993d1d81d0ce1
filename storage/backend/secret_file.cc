#include "storage/backend/secret_file.h"

#include "src/base/file.h"

namespace kraken::backend {

net::Task<std::string> read_secret(net::FilePool& files, std::string path) {
  constexpr std::uint64_t kBytesMax = 64 << 10;
  return files.run([path = std::move(path)]() -> Result<std::string> {
    auto text = file::read_all(path, kBytesMax);
    if (!text) return fail(Code::kDenied, "cannot read credentials: {}", text.error().detail);
    text->erase(text->find_last_not_of("\r\n") + 1);
    return text;
  });
}

}  // namespace kraken::backend
