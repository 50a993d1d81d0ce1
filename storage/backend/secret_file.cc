#include "storage/backend/secret_file.h"

#include "src/base/secret.h"

namespace kraken::backend {

net::Task<std::string> read_secret(net::FilePool& files, std::string path) {
  return files.run([path = std::move(path)]() -> Result<std::string> {
    auto text = kraken::read_secret(path);
    if (!text) return fail(Code::kDenied, "cannot read credentials: {}", text.error().detail);
    return text;
  });
}

}  // namespace kraken::backend
