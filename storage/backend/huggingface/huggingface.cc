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

net::Task<Object> HuggingFace::stat(std::string key) {
  KR_CO_TRY(const auto at, co_await locate(std::move(key)));
  // Not HEAD: a CDN's URL may be signed for GET only.
  KR_CO_TRY(auto response, co_await hub_.download(at.revision, at.file.path, at.file.bytes > 0 ? "bytes=0-0" : ""));
  KR_CO_CHECK(co_await discard_body(response));
  co_return Object{.bytes = at.file.bytes, .digest = std::nullopt};
}

net::Task<std::unique_ptr<Download>> HuggingFace::open(std::string key, std::uint64_t offset) {
  KR_CO_TRY(const auto at, co_await locate(std::move(key)));
  const std::string range = offset > 0 ? fmt::format("bytes={}-", offset) : "";
  KR_CO_TRY(auto response, co_await hub_.download(at.revision, at.file.path, range));
  const std::uint64_t skipped = response.status == 206 ? 0 : offset;
  co_return co_await body_of(std::move(response), skipped);
}

net::Task<std::unique_ptr<Download>> HuggingFace::open_range(std::string key, std::uint64_t offset,
                                                             std::uint64_t length) {
  KR_CO_TRY(const auto at, co_await locate(std::move(key)));
  const std::string range = range_header(offset, length);
  KR_CO_TRY(auto response, co_await hub_.download(at.revision, at.file.path, range));
  co_return co_await range_of(std::move(response), offset);
}

net::Task<std::vector<std::string>> HuggingFace::list(std::string, std::size_t) {
  co_return std::vector<std::string>();
}
net::Task<> HuggingFace::write(std::string, File) { co_return hub_is_read_only(); }
net::Task<> HuggingFace::put(std::string, std::string) { co_return hub_is_read_only(); }
net::Task<> HuggingFace::remove(std::string) { co_return hub_is_read_only(); }

}  // namespace kraken::backend
