// A location in a storage backend, whose client supplies the retries and time limits.

#include "src/node/backup/store.h"
#include "storage/backend/factory.h"

namespace kraken::backup {
namespace {

class BucketStore final : public Store {
 public:
  BucketStore(Job& job, std::unique_ptr<backend::Backend> backend, std::string root)
      : job_(job), backend_(std::move(backend)), root_(std::move(root)) {}

  net::Task<std::uint64_t> size(std::string key) override {
    KR_CO_TRY(const auto object, co_await backend_->stat(root_ + key));
    co_return object.bytes;
  }

  net::Task<http::BodyReader> open(std::string key) override {
    KR_CO_TRY(auto download, co_await backend_->open(root_ + key, 0));
    co_return reader_of(std::move(download));
  }

  net::Task<std::vector<std::string>> names(std::string prefix) override {
    constexpr std::size_t kPage = 1000;
    for (std::vector<std::string> all;;) {
      const std::string after = all.empty() ? "" : all.back();
      KR_CO_TRY(const auto page, co_await backend_->names(root_ + prefix, after, kPage));
      all.append_range(page);
      if (page.size() < kPage) co_return all;
    }
  }

  net::Task<> list_sizes(std::string prefix, EachSize each) override {
    return backend_->list_sizes(root_ + prefix, [this, each](std::string_view key, std::uint64_t bytes) {
      if (key.starts_with(root_)) each(key.substr(root_.size()), bytes);
    });
  }

  /// Backends upload files. Large blobs take turns, to bound the temporary space.
  net::Task<> write(std::string key, http::BodyReader content, Digest digest, std::uint64_t size) override {
    if (size == 0) co_return co_await put(key, "");
    net::Semaphore::Permit turn;
    if (size > kLargeBytes) {
      KR_CO_TRY(turn, co_await large_.acquire(std::chrono::hours(24)));
    }
    KR_CO_CHECK(co_await job_.compute([&]() -> Result<> {
      KR_TRY(const auto space, file::disk_space(job_.spool_directory()));
      if (space.available_bytes >= size + job_.cluster.config.blobs.reserve / 2) return {};
      return fail(Code::kIo, "{} lacks {} bytes of temporary space for an upload", job_.spool_directory(), size);
    }));
    KR_CO_TRY(const Part file, co_await spool(job_, std::move(content)));
    co_return co_await backend_->write(root_ + key, {.fd = file->fd(), .bytes = size, .digest = digest});
  }

  net::Task<> put(std::string key, std::string value) override { return backend_->put(root_ + key, std::move(value)); }

  net::Task<> remove(std::string key) override {
    return key.ends_with('/') ? backend::remove_below(*backend_, root_ + key) : backend_->remove(root_ + key);
  }

  net::Task<> flush() override { co_return Result<>(); }

 private:
  static constexpr std::uint64_t kLargeBytes = 256 << 20;

  Job& job_;
  const std::unique_ptr<backend::Backend> backend_;
  const std::string root_;
  net::Semaphore large_{1, kRecordsAtOnce};
};

}  // namespace

Result<std::unique_ptr<Store>> open_bucket(Job& job, const config::Backend& entry) {
  const backend::Means means{
      .client = job.cluster.external, .files = job.pool, .slots = std::make_shared<backend::Slots>(entry.concurrency)};
  KR_TRY(auto client, backend::make_backend(entry, means));
  return std::make_unique<BucketStore>(job, std::move(client), backend::traits_of(entry).layout.root());
}

}  // namespace kraken::backup
