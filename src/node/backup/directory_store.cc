// A location in a directory. A system call on a network mount can block for ever, so every call runs on threads that
// nothing joins, and owns all that it touches.

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <thread>

#include "config/values.h"
#include "src/base/private_folder.h"
#include "src/base/rng.h"
#include "src/node/backup/location.h"
#include "src/node/backup/store.h"

namespace kraken::backup {
namespace {

namespace fs = std::filesystem;

constexpr int kPoolsMax = 16;
std::atomic<int> directory_pools{0};  // including abandoned ones whose threads still hang

Result<> make_private_directories(const fs::path& path) {
  if (::mkdir(path.c_str(), 0700) == 0 || errno == EEXIST) return {};
  if (errno == ENOENT && path.has_relative_path()) {
    KR_CHECK(make_private_directories(path.parent_path()));
    if (::mkdir(path.c_str(), 0700) == 0 || errno == EEXIST) return {};
  }
  if (errno != EROFS) return fail_errno(errno, "create directory " + path.string());
  return fail(Code::kDenied,
              "{} is read-only for the node; under systemd, add it to ReadWritePaths (see docs/operations/backup.md)",
              path.string());
}

Result<UniqueFd> create_private_file(const fs::path& path) {
  KR_CHECK(make_private_directories(path.parent_path()));
  return file::open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0600);
}

/// A backup must not fill a file system on which the node stores data.
Result<> check_reserve(const fs::path& directory, std::uint64_t bytes, const fs::path& data, std::uint64_t reserve) {
  struct stat ours{}, nodes{};
  if (::stat(directory.c_str(), &ours) != 0 || ::stat(data.c_str(), &nodes) != 0 || ours.st_dev != nodes.st_dev)
    return {};
  KR_TRY(const auto space, file::disk_space(directory));
  if (space.available_bytes >= bytes + 2 * reserve) return {};
  return fail(Code::kDiskFull, "the remaining space is reserved for {}", data.string());
}

struct OpenFile {
  UniqueFd fd;
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
  fs::path unfinished;  // removed unless the write completes

  ~OpenFile() {
    if (!unfinished.empty()) ::unlink(unfinished.c_str());
  }

  /// Keeps the disk busy and the backlog short, so that the final sync stays within the time limit.
  Result<> append(std::string_view chunk) {
    constexpr off_t kBacklogBytes = 64 << 20;
    KR_CHECK(file::write_at(fd.get(), chunk, offset));
    const auto begin = static_cast<off_t>(offset), length = static_cast<off_t>(chunk.size());
    offset += chunk.size();
    ::sync_file_range(fd.get(), begin, length, SYNC_FILE_RANGE_WRITE);
    // This wait consumes a write error, which the final sync would then not report.
    if (begin >= kBacklogBytes &&
        ::sync_file_range(fd.get(), begin - kBacklogBytes, length, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 && errno != ENOSYS)
      return fail_errno(errno, "write " + unfinished.string());
    return {};
  }
};

class DirectoryStore final : public Store {
 public:
  DirectoryStore(const config::NodeConfig& config, fs::path root) : config_(config), root_(std::move(root)) {
    ++directory_pools;
  }
  ~DirectoryStore() override {
    std::thread([pool = std::move(pool_)] {
      pool->stop();
      --directory_pools;
    }).detach();
  }

  net::Task<std::uint64_t> size(std::string key) override {
    return call<std::uint64_t>([path = root_ / key]() -> Result<std::uint64_t> {
      struct stat status{};
      if (::stat(path.c_str(), &status) != 0) return fail_errno(errno, path.string());
      return static_cast<std::uint64_t>(status.st_size);
    });
  }

  net::Task<http::BodyReader> open(std::string key) override {
    const auto opened = new_file();
    KR_CO_CHECK(co_await run([opened, path = root_ / key]() -> Result<> {
      KR_TRY(opened->fd, file::open(path, O_RDONLY));
      KR_TRY(opened->size, file::size(opened->fd.get()));
      return {};
    }));
    co_return copying_reader([this, opened](std::size_t bytes_max) {
      return call<std::string>([opened, bytes_max]() -> Result<std::string> {
        std::string chunk(std::min<std::uint64_t>(bytes_max, opened->size - opened->offset), '\0');
        KR_TRY(const std::size_t got, file::read_at(opened->fd.get(), chunk, opened->offset));
        opened->offset += got;
        chunk.resize(got);
        return chunk;
      });
    });
  }

  net::Task<std::vector<std::string>> names(std::string prefix) override {
    return call<std::vector<std::string>>([path = root_ / prefix]() -> Result<std::vector<std::string>> {
      std::vector<std::string> found;
      std::error_code error;
      for (fs::directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error))
        found.push_back(entry->path().filename());
      if (error && error.value() != ENOENT) return fail_errno(error.value(), path.string());
      std::ranges::sort(found);
      return found;
    });
  }

  net::Task<> write(std::string key, http::BodyReader content, Digest, std::uint64_t size) override {
    const auto out = new_file();
    out->unfinished = root_ / kUnfinishedPrefix / std::to_string(random_seed());
    auto pending = start([out, size, root = root_, blobs = config_.blobs, metadata = config_.metadata]() -> Result<> {
      KR_TRY(out->fd, create_private_file(out->unfinished));
      KR_CHECK(check_reserve(root, size, blobs.path, blobs.reserve));
      return check_reserve(root, size, metadata.path, metadata.reserve);
    });
    for (Chunker chunks(std::move(content));;) {  // each chunk is written while the next is read and hashed
      KR_CO_TRY(std::string chunk, co_await chunks.next());
      KR_CO_CHECK(co_await finish(pending));
      if (chunk.empty()) break;
      pending = start([out, chunk = std::move(chunk)] { return out->append(chunk); });
    }
    co_return co_await run([out, path = root_ / key]() -> Result<> {
      KR_CHECK(file::sync(out->fd.get()));
      ::posix_fadvise(out->fd.get(), 0, 0, POSIX_FADV_DONTNEED);  // the page cache is for pulls
      KR_CHECK(make_private_directories(path.parent_path()));
      if (::rename(out->unfinished.c_str(), path.c_str()) != 0) return fail_errno(errno, "rename to " + path.string());
      out->unfinished.clear();
      return {};
    });
  }

  net::Task<> put(std::string key, std::string value) override {
    return run([path = root_ / key, value = std::move(value)]() -> Result<> {
      KR_TRY(const UniqueFd fd, create_private_file(path));
      return file::write_at(fd.get(), value, 0);
    });
  }

  net::Task<> remove(std::string key) override {
    return run([path = root_ / key]() -> Result<> {
      std::error_code error;
      fs::remove_all(path, error);
      return error ? fail_errno(error.value(), "remove " + path.string()) : Result<>();
    });
  }

  /// The root is often a mount point that others use too. On a share with fixed modes, the mount's options decide.
  net::Task<> make_private() override {
    return run([root = root_]() -> Result<> {
      for (const fs::path prefix : {kSetsPrefix, kBlobsPrefix})
        if (const fs::path top = root / *prefix.begin(); ::access(top.c_str(), F_OK) == 0)
          std::ignore = file::make_private_folder(top);
      return {};
    });
  }

  net::Task<> flush() override {
    return run([root = root_]() -> Result<> {
      KR_TRY(const UniqueFd fd, file::open(root, O_RDONLY | O_DIRECTORY));
      return ::syncfs(fd.get()) != 0 ? fail_errno(errno, "sync " + root.string()) : Result<>();
    });
  }

 private:
  using Work = std::function<Result<>()>;
  struct Pending {
    Result<> result;
    net::Latch done{1};
  };

  /// Closing can block too, so it also runs on the pool. A pool that has stopped refuses only its own threads.
  std::shared_ptr<OpenFile> new_file() {
    return {new OpenFile,
            [pool = pool_.get()](OpenFile* last) { pool->post([owned = std::unique_ptr<OpenFile>(last)] {}); }};
  }

  std::shared_ptr<Pending> start(Work work) {
    const auto pending = std::make_shared<Pending>();
    const bool is_queued = pool_->post([pending, work = std::move(work)] {
      pending->result = work();
      pending->done.count_down();
    });
    return is_queued ? pending : nullptr;
  }

  net::Task<> finish(std::shared_ptr<Pending> pending) {
    if (!pending) co_return fail(Code::kOverloaded, "too many operations are waiting for {}", root_.string());
    const auto waited = co_await pending->done.wait(config_.backup.timeout);
    if (!waited && waited.error().code == Code::kDeadlineExceeded)
      co_return fail(Code::kDeadlineExceeded, "{} did not respond within {} (backup.timeout); check its mount",
                     root_.string(), config::format_duration(config_.backup.timeout));
    co_return waited ? pending->result : waited;
  }

  net::Task<> run(Work work) { return finish(start(std::move(work))); }

  template <class T>
  net::Task<T> call(std::function<Result<T>()> work) {
    const auto value = std::make_shared<T>();
    KR_CO_CHECK(co_await run([value, work]() -> Result<> {
      KR_TRY(*value, work());
      return {};
    }));
    co_return std::move(*value);
  }

  const config::NodeConfig& config_;
  const fs::path root_;
  std::unique_ptr<net::FilePool> pool_ = std::make_unique<net::FilePool>(kBlobsAtOnce, 1024, "backup");
};

}  // namespace

Result<std::unique_ptr<Store>> open_directory(Job& job, const std::string& path) {
  if (directory_pools >= kPoolsMax)
    return fail(Code::kOverloaded, "{} earlier operations are still waiting for a backup directory; check its mount",
                kPoolsMax);
  return std::make_unique<DirectoryStore>(job.cluster.config, path);
}

}  // namespace kraken::backup
