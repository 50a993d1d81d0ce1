#include "storage/backend/huggingface/huggingface.h"

#include "storage/backend/http_service.h"

namespace kraken::backend {
namespace {

template <class Name>
Result<std::pair<Repository, Name>> split_hub_key(std::string_view key, std::string_view separator) {
  if (const auto at = key.rfind(separator); at != std::string_view::npos) {
    const auto repository = Repository::parse(key.substr(0, at));
    const auto name = Name::parse(key.substr(at + separator.size()));
    if (repository && name) return std::pair(*repository, *name);
  }
  return fail(Code::kNotFound, "the hub does not have {}", key);
}

constexpr int kCommitsTriedMax = 20;
// The hub's CDN refuses to send very large files in one response.
constexpr std::uint64_t kResponseBytesMax = std::uint64_t{4} << 30;
constexpr std::uint64_t kResponseBytesMin = 1 << 20;

/// A file as consecutive ranges, which shrink until the CDN accepts them.
class RangeChain final : public Download {
 public:
  RangeChain(Backend& hub, std::string key, std::uint64_t offset, std::uint64_t end)
      : hub_(hub), key_(std::move(key)), offset_(offset), end_(end) {
    bytes = end - offset;
  }

  net::Task<> open_next() {
    for (;; step_ = left_ / 4) {
      left_ = std::min(step_, end_ - offset_);
      auto opened = co_await hub_.open_range(key_, offset_, left_);
      if (!opened && opened.error().code == Code::kTooLarge && left_ > kResponseBytesMin) continue;
      KR_CO_TRY(range_, std::move(opened));
      left_ = std::min(left_, range_->bytes.value_or(left_));
      co_return Result<>();
    }
  }

  net::Task<std::size_t> read(std::span<char> into) override {
    if (offset_ == end_) co_return 0;
    if (!range_) KR_CO_CHECK(co_await open_next());
    KR_CO_TRY(const std::size_t count, co_await range_->read(into.first(std::min(into.size(), left_))));
    if (count == 0) co_return fail(Code::kClosed, "the hub's response ended early");
    offset_ += count;
    left_ -= count;
    if (left_ == 0) range_.reset();
    co_return count;
  }

 private:
  Backend& hub_;
  const std::string key_;
  std::uint64_t offset_;
  const std::uint64_t end_;
  std::uint64_t step_ = kResponseBytesMax;
  std::uint64_t left_ = 0;
  std::unique_ptr<Download> range_;
};

std::unexpected<Error> hub_is_read_only() { return fail(Code::kUnsupported, "a hub is read-only"); }

}  // namespace

Result<HubCatalog*> HuggingFace::catalog() const {
  if (link_ == nullptr || link_->catalog == nullptr) return fail(Code::kNotFound, "no revision has been imported");
  return link_->catalog.load();
}

net::Task<HubCatalog::Location> HuggingFace::locate(std::string key) {
  KR_CO_TRY(const auto blob, split_hub_key<Digest>(key, "/blobs/"));
  KR_CO_TRY(HubCatalog* const imports, catalog());
  co_return co_await imports->locate(hub_, blob.first, blob.second);
}

net::Task<std::string> HuggingFace::read_small(std::string key, std::size_t) {
  KR_CO_TRY(const auto tag, split_hub_key<TagName>(key, "/manifests/"));
  KR_CO_TRY(HubCatalog* const imports, catalog());
  KR_CO_TRY(const Digest manifest, co_await imports->resolve(hub_, {tag.first, tag.second}));
  co_return manifest.str();
}

net::Task<http::ClientResponse> HuggingFace::download(std::string key, std::string range) {
  for (int commits = 1;; ++commits) {
    KR_CO_TRY(const auto at, co_await locate(key));
    auto response = co_await hub_.download(at.revision, at.file.path, range);
    if (response || response.error().code != Code::kNotFound) co_return response;
    catalog().value()->avoid(at.revision);
    if (commits == kCommitsTriedMax) co_return std::unexpected(response.error().as(Code::kUnavailable));
  }
}

net::Task<Object> HuggingFace::stat(std::string key) {
  KR_CO_TRY(const auto at, co_await locate(key));
  // Not HEAD: a CDN's URL may be signed for GET only.
  KR_CO_TRY(auto response, co_await download(key, at.file.bytes > 0 ? "bytes=0-0" : ""));
  KR_CO_CHECK(co_await discard_body(response));
  co_return Object{.bytes = at.file.bytes, .digest = std::nullopt};
}

net::Task<std::unique_ptr<Download>> HuggingFace::open(std::string key, std::uint64_t offset) {
  const std::string range = offset > 0 ? fmt::format("bytes={}-", offset) : "";
  auto whole = co_await download(key, range);
  if (whole) {
    const std::uint64_t skipped = whole->status == 206 ? 0 : offset;
    co_return co_await body_of(*std::move(whole), skipped);
  }
  if (whole.error().code != Code::kTooLarge) co_return std::unexpected(whole.error());
  KR_CO_TRY(const auto at, co_await locate(key));
  auto chain = std::make_unique<RangeChain>(*this, std::move(key), std::min(offset, at.file.bytes), at.file.bytes);
  if (offset < at.file.bytes) KR_CO_CHECK(co_await chain->open_next());
  co_return std::move(chain);
}

net::Task<std::unique_ptr<Download>> HuggingFace::open_range(std::string key, std::uint64_t offset,
                                                             std::uint64_t length) {
  KR_CO_TRY(const auto at, co_await locate(key));
  KR_CO_TRY(auto direct, co_await hub_.download_again(at.revision, at.file.path, range_header(offset, length)));
  if (direct) co_return co_await range_of(*std::move(direct), offset);
  KR_CO_TRY(auto response, co_await download(std::move(key), range_header(offset, length)));
  co_return co_await range_of(std::move(response), offset);
}

net::Task<std::vector<std::string>> HuggingFace::list(std::string, std::size_t) {
  co_return std::vector<std::string>();
}
net::Task<> HuggingFace::write(std::string, File) { co_return hub_is_read_only(); }
net::Task<> HuggingFace::put(std::string, std::string) { co_return hub_is_read_only(); }
net::Task<> HuggingFace::remove(std::string) { co_return hub_is_read_only(); }

}  // namespace kraken::backend
