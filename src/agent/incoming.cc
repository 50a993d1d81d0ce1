#include "src/agent/incoming.h"

#include <fcntl.h>

#include "src/agent/layout.h"
#include "src/base/file.h"

namespace kraken::agent {

namespace fs = std::filesystem;

Incoming::Incoming(std::shared_ptr<Storage::Impl> store, Storage::Impl::Claim claim)
    : store_(std::move(store)),
      claim_(std::move(claim)),
      folder_(store_->options.download_dir / fmt::format("tmp-{}", store_->next_temporary++)) {}

Incoming::~Incoming() {
  std::error_code ec;
  fs::remove_all(folder_, ec);  // nothing, where it was kept
}

net::Task<void> Incoming::append(std::span<const char> bytes) {
  auto job = [this, bytes] { return write(bytes); };
  co_return co_await store_->pool.run(job);
}

Result<> Incoming::write(std::span<const char> bytes) {
  if (!fd_) {
    KR_CHECK(file::make_folders(folder_));
    KR_TRY(fd_, file::open(folder_ / kDataName, O_WRONLY | O_CREAT | O_TRUNC, 0644));
  }
  KR_CHECK(file::write_at(fd_.get(), {bytes.data(), bytes.size()}, bytes_));
  hash_.update({bytes.data(), bytes.size()});
  bytes_ += bytes.size();
  return {};
}

net::Task<void> Incoming::keep(Digest digest, std::shared_ptr<const MetaInfo> metainfo) {
  auto job = [this, digest, metainfo]() -> Result<> {
    KR_CHECK(write({}));  // of the empty blob
    if (hash_.finish() != digest)
      return fail(Code::kDigestMismatch, "digest mismatch in downloaded blob {}", digest.str());
    if (metainfo != nullptr) {
      KR_TRY(const UniqueFd meta, file::open(folder_ / kMetaName, O_WRONLY | O_CREAT | O_TRUNC, 0644));
      KR_CHECK(file::write_at(meta.get(), metainfo->json(), 0));
    }
    return store_->adopt(digest, bytes_, metainfo != nullptr, nullptr, folder_);
  };
  co_return co_await store_->pool.run(std::move(job));
}

}  // namespace kraken::agent
