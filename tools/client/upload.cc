#include <fcntl.h>

#include <set>

#include "src/base/file.h"
#include "tools/client/transfer.h"
#include "tools/client/work_directory.h"

namespace kraken::client {
namespace {

constexpr std::uint64_t kResumedBytesMin = 4 << 20;

class FileUpload {
 public:
  FileUpload(const Transfer& transfer, const artifact::File& file) : transfer_(transfer), file_(file) {}

  net::Task<> run() {
    if (file_.bytes >= kResumedBytesMin) KR_CO_CHECK(co_await registry_.pool().run([this] { return load_session(); }));
    const auto sent = co_await with_retries(stored_, [this] { return attempt(); });
    co_return co_await registry_.pool().run([&]() -> Result<> {
      if (state_ && (sent || !sent.error().retryable())) state_->remove();
      KR_CHECK(sent);
      transfer_.observer.done(file_, !fd_);
      return {};
    });
  }

 private:
  /// Finds the session that a killed push has left. A push works without one.
  Result<> load_session() {
    auto state = WorkDirectory::open(registry_.name() + "@" + file_.digest.str());
    if (!state) return {};
    const std::string location = file::read_all(state->path() / "location", 1 << 16).value_or("");
    if (!location.empty()) session_ = registry_.upload_session(file_.path, location);
    state_ = *std::move(state);
    return {};
  }

  net::Task<> attempt() {
    const auto head = registry_.request(http::Method::kHead, "blobs/" + file_.digest.str());
    if (co_await registry_.call(head, file_.path)) co_return Result<>();
    KR_CO_TRY(fd_, file::open(transfer_.root / file_.path, O_RDONLY));
    KR_CO_TRY(const std::uint64_t bytes, file::size(fd_.get()));
    KR_CO_CHECK(co_await find_session(bytes));
    offset_ = stored_ = session_->offset();
    transfer_.observer.begin(file_.digest, offset_);
    // The file is read here instead of by sendfile, so that the bar moves.
    http::BodySource rest{[this](std::span<char> into) { return read(into); }, bytes - offset_};
    auto sent = co_await session_->finish(file_.digest, std::move(rest));
    // The registry was still writing the broken request's bytes.
    if (!sent && stored_ > 0 &&
        (sent.error().code == Code::kConflict || sent.error().code == Code::kRangeNotSatisfiable))
      sent.error().code = Code::kUnavailable;
    co_return sent;
  }

  /// Continues the last attempt's session if the registry still has bytes of it, and otherwise starts another.
  net::Task<> find_session(std::uint64_t bytes) {
    if (session_) {
      const auto refreshed = co_await session_->refresh();
      if (!refreshed && refreshed.error().retryable()) co_return refreshed;
      if (refreshed && session_->offset() > 0 && session_->offset() <= bytes) co_return Result<>();
    }
    backend::UploadSession fresh = registry_.upload_session(file_.path);
    KR_CO_CHECK(co_await fresh.start(file_.digest));
    session_ = std::move(fresh);
    if (state_)
      (void)co_await registry_.pool().run(
          [this] { return file::replace(state_->path() / "location", session_->location()); });
    co_return Result<>();
  }

  net::Task<std::size_t> read(std::span<char> into) {
    KR_CO_TRY(const std::size_t bytes, file::read_at(fd_.get(), into, offset_));
    offset_ += bytes;
    transfer_.observer.moved(file_.digest, bytes);
    transfer_.observer.step(offset_ == file_.bytes ? "the replicas to be written" : "the registry to accept data");
    co_return bytes;
  }

  const Transfer& transfer_;
  Registry& registry_ = transfer_.registry;
  const artifact::File& file_;
  UniqueFd fd_;
  std::optional<WorkDirectory> state_;
  std::optional<backend::UploadSession> session_;
  std::uint64_t stored_ = 0;  // as the registry last reported
  std::uint64_t offset_ = 0;
};

net::Task<> upload_file(const Transfer& transfer, const artifact::File& file) {
  FileUpload upload(transfer, file);
  co_return co_await upload.run();
}

}  // namespace

Result<> Transfer::upload(std::vector<artifact::File> files) const {
  std::set<Digest> seen;
  std::erase_if(files, [&](const artifact::File& file) { return !seen.insert(file.digest).second; });
  for (const artifact::File& file : files) observer.add_total(file.bytes);
  observer.step("the registry to accept data");
  return for_each_file(registry, files, [this](const artifact::File& file) { return upload_file(*this, file); });
}

}  // namespace kraken::client
