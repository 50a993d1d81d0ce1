#include "storage/backend/hdfs/hdfs.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/base/text.h"
#include "src/net/dial.h"
#include "src/net/tls.h"
#include "storage/backend/http_service.h"
#include "storage/backend/listing_bounds.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kWalkedMax = 1'000'000;  // files and directories below a prefix
constexpr int kMovesMax = 3;
constexpr std::uint64_t kAbandonedAfterMs = 24 * 3600 * 1000;
constexpr Duration kTidyEvery = 24h;
constexpr int kTidyPagesMax = 10;  // of up to 1000 uploads

/// As stock Kraken names its uploads.
std::string fresh_uuid() {
  const std::uint64_t one = random_seed();
  const std::uint64_t two = random_seed();
  return fmt::format("{:08x}-{:04x}-4{:03x}-8{:03x}-{:012x}", one >> 32, one >> 16 & 0xFFFF, one & 0xFFF, two >> 52,
                     two & 0xFFFF'FFFF'FFFF);
}

bool is_uuid(std::string_view name) {
  return name.size() == 36 && name[8] == '-' && name[13] == '-' && name[18] == '-' && name[23] == '-';
}

/// Notices a body that ends too early where HTTP does not: one that only the connection's end ends.
class Counted final : public Download {
 public:
  /// `body` is null where nothing is left.
  Counted(std::unique_ptr<Download> body, std::uint64_t left) : body_(std::move(body)), left_(left) { bytes = left; }

  net::Task<std::size_t> read(std::span<char> into) override {
    if (left_ == 0) co_return std::size_t{0};
    KR_CO_TRY(const std::size_t got, co_await body_->read(into.first(std::min<std::uint64_t>(into.size(), left_))));
    if (got == 0) co_return fail(Code::kClosed, "the file ended {} bytes early", left_);
    left_ -= got;
    co_return got;
  }

 private:
  const std::unique_ptr<Download> body_;
  std::uint64_t left_;
};

}  // namespace

Result<Hdfs::Options> Hdfs::options_of(const config::HdfsBackend& settings) {
  const auto bare = [](std::string_view path) { return std::string(trim(path, "/")); };
  Options out;
  for (const std::string& text : settings.namenodes) {
    KR_TRY(auto namenode, net::parse_host_port(text));
    out.access.namenodes.push_back(std::move(namenode));
  }
  if (settings.https) {
    KR_TRY(out.access.tls,
           net::TlsClient::make(
               {.ca_file = settings.ca, .system_roots = true, .cert_file = "", .key_file = "", .name = ""}));
  }
  out.access.username = settings.username;
  out.access.token_file = settings.delegation_token;
  out.root = bare(settings.root_directory);
  if (!out.root.empty()) out.root.insert(0, "/");
  out.uploads = bare(settings.upload_directory);
  return out;
}

Hdfs::Hdfs(http::Client& client, net::FilePool& files, Options options, const Clock& clock)
    : options_(std::move(options)), clock_(clock), service_(client, files, options_.access) {}

std::string Hdfs::path_of(std::string_view key) const {
  std::string path = fmt::format("{}/{}", options_.root, key);
  path.resize(std::max<std::size_t>(trim_end(path, "/").size(), 1));
  return path;
}

net::Task<Object> Hdfs::stat(std::string key) {
  KR_CO_TRY(const hdfs_json::Status status, co_await service_.status(path_of(key)));
  if (status.is_folder) co_return fail(Code::kNotFound, "{} is a directory", key);
  co_return Object{.bytes = status.bytes, .digest = {}};
}

net::Task<std::unique_ptr<Download>> Hdfs::open_range(std::string key, std::uint64_t offset, std::uint64_t length) {
  HdfsRequest request{.operation = "OPEN",
                      .path = path_of(key),
                      .query = {{"offset", std::to_string(offset)}, {"length", std::to_string(length)}}};
  KR_CO_TRY(auto response, co_await service_.transfer(std::move(request), {}));
  co_return co_await body_of(std::move(response), 0);
}

net::Task<std::unique_ptr<Download>> Hdfs::open(std::string key, std::uint64_t offset) {
  KR_CO_TRY(const Object object, co_await stat(key));
  if (offset > object.bytes)
    co_return fail(Code::kRangeNotSatisfiable, "{} has {} bytes; offset {} is out of range", key, object.bytes, offset);
  const std::uint64_t left = object.bytes - offset;
  if (left == 0) co_return std::make_unique<Counted>(nullptr, 0);  // HDFS refuses an offset at the end
  HdfsRequest request{.operation = "OPEN", .path = path_of(key), .query = {{"offset", std::to_string(offset)}}};
  KR_CO_TRY(auto response, co_await service_.transfer(std::move(request), {}));
  KR_CO_TRY(auto body, co_await body_of(std::move(response), 0));
  co_return std::make_unique<Counted>(std::move(body), left);
}

net::Task<hdfs_json::Listing> Hdfs::listing(std::string folder, std::string after) {
  KR_CO_TRY(hdfs_json::Listing listing, co_await service_.listing(path_of(folder), std::move(after)));
  std::erase_if(listing.entries, [&](const auto& entry) { return folder + entry.name == options_.uploads; });
  co_return listing;
}

net::Task<std::vector<std::string>> Hdfs::list(std::string prefix, std::size_t limit) {
  struct Directory {
    std::string folder;
    std::string after;
  };
  std::vector<std::string> keys;
  std::vector<Directory> left{{prefix, ""}};
  for (ListingBounds bounds(ListingBounds::Limits{.items = kWalkedMax}); !left.empty() && keys.size() < limit;) {
    const Directory place = std::move(left.back());
    left.pop_back();
    KR_CO_TRY(const hdfs_json::Listing found, co_await listing(place.folder, place.after));
    if (!found.next.empty()) left.push_back({place.folder, found.next});
    std::uint64_t bytes = 0;
    for (const hdfs_json::Status& entry : found.entries) {
      bytes += place.folder.size() + entry.name.size();
      if (entry.is_folder) {
        left.push_back({fmt::format("{}{}/", place.folder, entry.name), ""});
      } else if (keys.size() < limit) {
        keys.push_back(place.folder + entry.name);
      }
    }
    // Reaching the end of an empty directory is progress too.
    KR_CO_CHECK(bounds.add_page(found.entries.size() + (found.next.empty() ? 1U : 0U), bytes, prefix));
  }
  co_return keys;
}

net::Task<std::vector<std::string>> Hdfs::names(std::string prefix, std::string after, std::size_t limit) {
  const std::string folder = prefix.substr(0, prefix.rfind('/') + 1);
  const std::string begin = prefix.substr(folder.size());  // of the names in it
  std::vector<std::string> out;
  std::string next = begin + after;
  for (ListingBounds bounds;;) {
    KR_CO_TRY(const hdfs_json::Listing found, co_await listing(folder, next));
    std::uint64_t bytes = 0;
    for (const hdfs_json::Status& entry : found.entries) {
      if (out.size() == limit || !entry.name.starts_with(begin)) co_return out;  // no later name does either
      bytes += out.emplace_back(entry.name.substr(begin.size())).size();
    }
    KR_CO_CHECK(bounds.add_page(found.entries.size(), bytes, folder));
    next = found.next;
    if (next.empty()) co_return out;
  }
}

net::Task<void> Hdfs::write(std::string key, File file) {
  const http::FileBody body{.fd = file.fd, .offset = 0, .length = file.bytes};
  return store(std::move(key), {.body = body, .bytes = file.bytes, .digest = file.digest});
}

net::Task<void> Hdfs::put(std::string key, std::string value) {
  Content content{.body = {}, .bytes = value.size(), .digest = Digest::of(value)};
  content.body = std::move(value);
  return store(std::move(key), std::move(content));
}

net::Task<void> Hdfs::store(std::string key, Content content) {
  if (key.contains(':'))
    co_return fail(Code::kUnsupported, "{}: HDFS does not allow colons in file names; remove `name_path`", key);
  // First, since it says what CREATE does not before it has the bytes: no right, no room, safe mode.
  KR_CO_CHECK(co_await make_folder_of(key));
  const std::string name = fmt::format("{}/{}", options_.uploads, fresh_uuid());
  auto stored = co_await upload(name, std::move(content));
  if (stored) stored = co_await move(name, key);
  if (!stored) {
    const auto removed = co_await remove_name(name);
    if (!removed) log::info("hdfs.upload_left", "key={} error=\"{}\"", key, removed.error().detail);
    // To whoever writes, "not found" would be the file.
    if (stored.error().code == Code::kNotFound) stored.error().code = Code::kUnavailable;
    co_return std::unexpected(std::move(stored).error().within(key));
  }
  const auto tidied = co_await tidy();
  if (!tidied) log::warn("hdfs.uploads_not_tidied", "folder={} error=\"{}\"", options_.uploads, tidied.error().detail);
  co_return stored;
}

/// What is under `name` then has been read back.
net::Task<void> Hdfs::upload(std::string name, Content content) {
  HdfsRequest request{
      .method = http::Method::kPut, .operation = "CREATE", .path = path_of(name), .query = {{"overwrite", "true"}}};
  const auto sent = co_await service_.transfer(std::move(request), std::move(content.body));
  // Where the answer was lost, what is there tells.
  if (!sent && of_change(sent.error()).code != Code::kOutcomeUnknown) co_return std::unexpected(sent.error());
  auto checked = co_await check_stored(*this, std::move(name), content.bytes, content.digest);
  if (!checked && !sent) co_return std::unexpected(sent.error());
  co_return checked;
}

net::Task<void> Hdfs::move(std::string from, std::string key) {
  for (int tries = 1;; ++tries) {
    const auto moved =
        co_await service_.ask({.method = http::Method::kPut,
                               .operation = "RENAME",
                               .path = path_of(from),
                               .query = {{"destination", path_of(key)}, {"renameoptions", "OVERWRITE"}}});
    if (moved && hdfs_json::is_done(*moved)) co_return Result<>();
    // Nobody else knows the name: once it is gone it was moved, whatever was answered.
    const auto left = co_await stat(from);
    if (!left && left.error().code == Code::kNotFound) co_return Result<>();
    if (tries == kMovesMax) co_return fail(Code::kUnavailable, "HDFS failed to rename the uploaded file");
    if (moved) {
      KR_CO_CHECK(co_await remove_name(key));  // HttpFS knows no rename over what is there
    } else if (moved.error().code == Code::kNotFound) {
      KR_CO_CHECK(co_await make_folder_of(key));  // somebody removed the last name in it
    } else {
      co_return std::unexpected(moved.error());
    }
  }
}

net::Task<void> Hdfs::make_folder_of(std::string key) {
  const std::string folder = path_of(key.substr(0, key.rfind('/') + 1));
  KR_CO_TRY(const std::string answer,
            co_await service_.ask({.method = http::Method::kPut, .operation = "MKDIRS", .path = folder}));
  if (hdfs_json::is_done(answer)) co_return Result<>();
  co_return fail(Code::kUnavailable, "HDFS failed to create directory {}", folder);
}

net::Task<void> Hdfs::remove_name(std::string key) {
  KR_CO_CHECK(co_await service_.ask({.method = http::Method::kDelete, .operation = "DELETE", .path = path_of(key)}));
  co_return Result<>();
}

net::Task<void> Hdfs::remove(std::string key) {
  auto removed = co_await remove_name(key);
  if (!removed) co_return removed;
  // HDFS keeps folders in which nothing is left, and `names` would show them. One that has something is not removed.
  while (removed && key.contains('/')) {
    key.resize(key.rfind('/'));
    removed = co_await remove_name(key);
  }
  co_return Result<>();
}

net::Task<void> Hdfs::tidy() {
  const MonotonicTime now = clock_.monotonic();
  MonotonicTime at = tidy_at_;
  if (now < at || !tidy_at_.compare_exchange_strong(at, now + kTidyEvery)) co_return Result<>();
  // By HDFS's own clock: the folder changed when the file that was just written left it.
  const std::string folder = path_of(options_.uploads);
  KR_CO_TRY(const hdfs_json::Status changed, co_await service_.status(folder));
  std::string next;
  for (int pages = 0; pages < kTidyPagesMax; ++pages) {
    KR_CO_TRY(const hdfs_json::Listing found, co_await service_.listing(folder, next));
    for (const hdfs_json::Status& entry : found.entries) {
      const bool is_old = entry.modified_ms + kAbandonedAfterMs < changed.modified_ms;
      if (is_old && is_uuid(entry.name))
        KR_CO_CHECK(co_await remove_name(fmt::format("{}/{}", options_.uploads, entry.name)));
    }
    next = found.next;
    if (next.empty()) break;
  }
  co_return Result<>();
}

}  // namespace kraken::backend
