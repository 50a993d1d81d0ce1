#include "storage/backend/testfs/testfs.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "src/base/json.h"
#include "src/base/number.h"
#include "src/base/text.h"

namespace kraken::backend {
namespace {

constexpr std::size_t kListBytesMax = 8 << 20;
constexpr std::size_t kTestFsKeysMax = 200'000;

/// "/files/<key>", each part escaped and the slashes left.
std::string testfs_target(std::string_view folder, std::string_view key) {
  return fmt::format("/{}/{}", folder, http::segments_escape(key));
}

http::ClientRequest request_of(http::Method method, std::string target) {
  http::ClientRequest request;
  request.method = method;
  request.target = std::move(target);
  return request;
}

}  // namespace

net::Task<Object> TestFs::stat(std::string key) {
  auto request = request_of(http::Method::kHead, testfs_target("files", key));
  KR_CO_TRY(const auto response, co_await service_.ask(std::move(request)));
  const auto size = parse_number<std::uint64_t>(response.headers.first("Size"));
  if (!size)
    co_return fail(Code::kProtocol, "{}: the server did not report the object size; check that it is a testfs server",
                   key);
  Object object;
  object.bytes = *size;
  co_return object;
}

net::Task<std::unique_ptr<Download>> TestFs::open(std::string key, std::uint64_t offset) {
  auto request = request_of(http::Method::kGet, testfs_target("files", key));
  return service_.download(std::move(request), offset);
}

net::Task<std::vector<std::string>> TestFs::list(std::string prefix, std::size_t limit) {
  prefix.resize(trim_end(prefix, "/").size());
  auto request = request_of(http::Method::kGet, testfs_target("list", prefix));
  std::vector<std::string> keys;
  // Uber Kraken's server returns 500 for a missing directory.
  auto response = co_await service_.ask(std::move(request), /*retries=*/false);
  if (!response && (response.error().code == Code::kNotFound || response.error().detail.contains("walk: lstat")))
    co_return keys;
  if (!response) co_return std::unexpected(std::move(response).error());
  KR_CO_TRY(const std::string body, co_await response->read_all(kListBytesMax));
  const auto parsed = parse_json(body);
  if (!parsed) co_return std::unexpected(parsed.error().within("the listing of " + prefix));
  const nlohmann::json& names = *parsed;
  if (!names.is_array() && !names.is_null())
    co_return fail(Code::kProtocol, "the listing of {} is not a JSON array", prefix);
  // It also lists whole keys, as plain text. Ours lists paths below the directory.
  const bool may_be_whole = response->headers.first("Content-Type") != "application/json";
  if (!prefix.empty()) prefix += '/';
  for (const auto& name : names) {
    if (keys.size() == limit) break;
    if (!name.is_string()) continue;
    const auto& path = name.get_ref<const std::string&>();
    keys.push_back(may_be_whole && path.starts_with(prefix) ? path : prefix + path);
  }
  co_return keys;
}

/// The service keeps `repository:tag` in a folder of the repository, among the folders of others.
net::Task<std::vector<std::string>> TestFs::names(std::string prefix, std::string after, std::size_t limit) {
  if (!prefix.ends_with(':')) co_return co_await Backend::names(std::move(prefix), std::move(after), limit);
  prefix.back() = '/';
  KR_CO_TRY(auto names, co_await list(prefix, kTestFsKeysMax));
  for (std::string& name : names) name.erase(0, prefix.size());
  std::erase_if(names, [&](const std::string& name) { return name.contains('/') || name <= after; });
  std::ranges::sort(names);
  if (names.size() > limit) names.resize(limit);
  co_return names;
}

net::Task<void> TestFs::write(std::string key, File file) {
  auto request = request_of(http::Method::kPost, testfs_target("files", key));
  request.body = http::FileBody{.fd = file.fd, .offset = 0, .length = file.bytes};
  KR_CO_CHECK(co_await service_.change(std::move(request)));
  co_return co_await check_stored(*this, std::move(key), file.bytes, file.digest);
}

net::Task<void> TestFs::put(std::string key, std::string value) {
  auto request = request_of(http::Method::kPost, testfs_target("files", key));
  request.body = std::move(value);
  return service_.change(std::move(request));
}

net::Task<void> TestFs::remove(std::string key) {
  auto request = request_of(http::Method::kDelete, testfs_target("files", key));
  auto removed = co_await service_.change(std::move(request));
  if (!removed && removed.error().code == Code::kNotFound) co_return Result<>();
  co_return removed;
}

}  // namespace kraken::backend
