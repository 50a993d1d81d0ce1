#include "storage/backend/gcs/gcs.h"

#include <algorithm>
#include <iterator>

#include "src/base/file.h"
#include "src/base/text.h"
#include "src/net/listen.h"
#include "src/net/tls.h"
#include "storage/backend/gcs/gcs_upload.h"
#include "storage/backend/http_service.h"

namespace kraken::backend {
namespace {

constexpr std::string_view kGoogle = "https://storage.googleapis.com";
constexpr std::size_t kGcsPageBytesMax = 8 << 20;
constexpr std::size_t kGcsPageKeysMax = 1000;
constexpr int kWritesMax = 3;
// The first character behind the slash. Keys begin with a letter or a digit, and those come later.
constexpr std::string_view kBehindSlash = "0";

Result<GcsAccess> access_of(const config::GcsBackend& settings) {
  GcsAccess access;
  access.bucket = settings.bucket;
  std::string endpoint = settings.endpoint.empty() ? std::string(kGoogle) : settings.endpoint;
  if (!endpoint.contains("://")) endpoint.insert(0, "https://");
  KR_TRY(access.endpoint, http::parse_url(endpoint));
  if (access.endpoint.target != "/")
    return fail(Code::kInvalidArgument, "`endpoint` must be a host with an optional port and no path");
  KR_TRY(access.tls, net::TlsClient::make({}));
  access.elsewhere.tls = access.tls;
  return access;
}

/// A login goes through TLS, or stays on this host, unless the entry allows plaintext.
Result<> check_way(const GcsAccess& access, bool plaintext) {
  const bool is_secure = access.endpoint.scheme == "https";
  if (!is_secure && !plaintext && !net::is_loopback(access.endpoint.host))
    return fail(
        Code::kInvalidArgument,
        "refusing to send credentials to {} without TLS; use an https endpoint, or add `plaintext: true` to the entry",
        access.endpoint.host);
  const auto check_tokens = [&](const http::Url& server, std::string_view name) -> Result<> {
    if (server.scheme == "https" || (!is_secure && (plaintext || net::is_loopback(server.host)))) return {};
    return fail(Code::kInvalidArgument, "the account's `{}` must use https", name);
  };
  if (const auto* const account = std::get_if<GcsAccount>(&*access.who))
    return check_tokens(account->token_server, "token_uri");
  const auto* const identity = std::get_if<GcsIdentity>(&*access.who);
  if (identity == nullptr) return {};  // a host's metadata service knows no TLS, and is on its link
  KR_CHECK(check_tokens(identity->token_server, "token_url"));
  if (!identity->impersonated) return {};
  return check_tokens(*identity->impersonated, "service_account_impersonation_url");
}

}  // namespace

Result<Gcs::Options> Gcs::options_of(const config::GcsBackend& settings, const config::Environment& environment,
                                     bool plaintext) {
  Options options;
  KR_TRY(options.access, access_of(settings));
  KR_TRY(options.access.who, GcsLogin::who(settings, environment));
  if (options.access.who) {
    KR_CHECK(check_way(options.access, plaintext));
  } else if (options.access.endpoint.scheme == "https") {
    return fail(Code::kInvalidArgument,
                "missing credentials; set `access_file` to a service account key, or set `credentials: instance` to "
                "use this host's service account");
  }
  const std::string_view root = trim(settings.root_directory, "/");
  if (!root.empty()) options.root = std::string(root) + "/";
  if (settings.key_style == "docker") options.key_style = KeyStyle::kDocker;
  if (settings.key_style == "kraken") options.key_style = KeyStyle::kKraken;
  options.chunk_bytes = chunk_bytes_for(settings.upload_part_size);
  return options;
}

Gcs::Gcs(http::Client& client, net::FilePool& files, Options options, const Clock& clock)
    : options_(std::move(options)),
      files_(files),
      service_(client, files, options_.access, clock),
      key_style_(options_.key_style) {}

net::Task<Gcs::Forms> Gcs::forms() {
  if (key_style_ == KeyStyle::kUnknown) {
    // Stock Kraken finds nothing in any other form, so that what it began goes on in its own.
    KR_CO_TRY(const auto of_stock, co_await list_keys(pages("/"), options_.root, 1));
    key_style_ = of_stock.empty() ? KeyStyle::kDocker : KeyStyle::kKraken;
  }
  co_return key_style_ == KeyStyle::kKraken ? Forms{.own = "/", .other = ""} : Forms{.own = "", .other = "/"};
}

net::Task<gcs_json::Stored> Gcs::stored(std::string name) {
  GcsRequest request{.target = service_.object(name, {{"fields", "size,generation,md5Hash,metadata"}}), .name = name};
  KR_CO_TRY(auto response, co_await service_.ask(std::move(request)));
  KR_CO_TRY(const std::string text, co_await response.read_all(kGcsPageBytesMax));
  co_return gcs_json::parse_stored(text);
}

net::Task<Object> Gcs::stat(std::string key) {
  KR_CO_TRY(const Forms forms, co_await this->forms());
  auto found = co_await stored(std::string(forms.own) + key);
  if (!found && found.error().code == Code::kNotFound) found = co_await stored(std::string(forms.other) + key);
  if (!found) co_return std::unexpected(std::move(found).error());
  co_return Object{.bytes = found->bytes, .digest = found->digest};
}

net::Task<std::unique_ptr<Download>> Gcs::open_named(std::string name, std::uint64_t offset, std::uint64_t length) {
  GcsRequest request{.target = service_.object(name, {{"alt", "media"}}), .name = name};
  // Else an object that was stored as gzip comes unpacked, and is not its digest's.
  request.headers.set("Accept-Encoding", "gzip");
  if (offset > 0) request.headers.set("Range", fmt::format("bytes={}-", offset));
  if (length > 0) request.headers.set("Range", range_header(offset, length));
  KR_CO_TRY(auto response, co_await service_.ask(std::move(request)));
  if (length > 0) co_return co_await range_of(std::move(response), offset);
  const bool is_from_offset = response.status == 206;
  co_return co_await body_of(std::move(response), is_from_offset ? 0 : offset);
}

net::Task<std::unique_ptr<Download>> Gcs::open(std::string key, std::uint64_t offset) {
  return open_range(std::move(key), offset, 0);
}

net::Task<std::unique_ptr<Download>> Gcs::open_range(std::string key, std::uint64_t offset, std::uint64_t length) {
  KR_CO_TRY(const Forms forms, co_await this->forms());
  auto opened = co_await open_named(std::string(forms.own) + key, offset, length);
  if (!opened && opened.error().code == Code::kNotFound)
    opened = co_await open_named(std::string(forms.other) + key, offset, length);
  co_return opened;
}

net::Task<KeyPage> Gcs::page(std::string_view form, KeysAsked asked) {
  GcsService::Query query{{"prefix", std::string(form) + asked.prefix},
                          {"maxResults", std::to_string(std::min(asked.limit, kGcsPageKeysMax))},
                          {"fields", "items(name,size),prefixes,nextPageToken"}};
  if (asked.wants_folders) query.emplace_back("delimiter", "/");
  if (!asked.after.empty()) {
    query.emplace_back("startOffset", std::string(form) + asked.after);
  } else if (form.empty() && asked.prefix.empty()) {
    query.emplace_back("startOffset", kBehindSlash);  // without the names of the other form
  }
  if (!asked.next.empty()) query.emplace_back("pageToken", asked.next);
  KR_CO_TRY(auto response, co_await service_.ask({.target = service_.objects(query)}));
  KR_CO_TRY(const std::string text, co_await response.read_all(kGcsPageBytesMax));
  KR_CO_TRY(KeyPage page, gcs_json::parse_page(text));
  for (auto* const names : {&page.keys, &page.folders})
    for (std::string& name : *names) name.erase(0, name.starts_with(form) ? form.size() : 0);
  co_return page;
}

AskPage Gcs::pages(std::string_view form) {
  return [this, form](KeysAsked asked) { return page(form, std::move(asked)); };
}

net::Task<std::vector<std::string>> Gcs::list(std::string prefix, std::size_t limit) {
  KR_CO_TRY(const Forms forms, co_await this->forms());
  KR_CO_TRY(auto keys, co_await list_keys(pages(forms.own), prefix, limit));
  if (keys.size() == limit) co_return keys;
  KR_CO_TRY(auto others, co_await list_keys(pages(forms.other), prefix, limit - keys.size()));
  std::ranges::move(others, std::back_inserter(keys));
  co_return keys;
}

net::Task<void> Gcs::list_sizes(std::string prefix, EachSize each) {
  KR_CO_TRY(const Forms forms, co_await this->forms());
  co_return co_await list_key_sizes(pages(forms.own), std::move(prefix), std::move(each));
}

net::Task<std::vector<std::string>> Gcs::names(std::string prefix, std::string after, std::size_t limit) {
  KR_CO_TRY(const Forms forms, co_await this->forms());
  KR_CO_TRY(const auto own, co_await list_names(pages(forms.own), prefix, after, limit));
  KR_CO_TRY(const auto others, co_await list_names(pages(forms.other), prefix, after, limit));
  std::vector<std::string> names;
  std::ranges::set_union(own, others, std::back_inserter(names));
  if (names.size() > limit) names.resize(limit);
  co_return names;
}

net::Task<void> Gcs::write(std::string key, File file) {
  KR_CO_TRY(const Forms forms, co_await this->forms());
  KR_CO_TRY(std::string md5, co_await md5_of(files_, file));
  gcs_json::Intended object{.name = std::string(forms.own) + key, .md5 = std::move(md5), .digest = file.digest};
  co_return co_await replace(std::move(object), file);
}

net::Task<void> Gcs::put(std::string key, std::string value) {
  KR_CO_TRY(const Forms forms, co_await this->forms());
  const auto hash = md5(value);
  gcs_json::Intended object{
      .name = std::string(forms.own) + key, .md5 = {hash.begin(), hash.end()}, .digest = Digest::of(value)};
  co_return co_await replace(std::move(object), std::move(value));
}

/// Most objects are new, so the first try expects that nothing is there. The next one writes over what it found.
net::Task<void> Gcs::replace(gcs_json::Intended object, Content content) {
  std::uint64_t over = 0;
  for (int writes = 1;; ++writes) {
    auto sent = co_await send(object, content, over);
    const bool is_unknown = !sent && sent.error().code == Code::kOutcomeUnknown;
    if (sent || (!is_unknown && sent.error().code != Code::kConflict)) co_return sent;
    const auto there = co_await stored(object.name);
    if (there && there->digest == object.digest) co_return Result<>();
    if (writes == kWritesMax || (!there && there.error().code != Code::kNotFound)) co_return sent;
    const std::uint64_t generation = there ? there->generation : 0;
    // It may have been written, and somebody else's value over it, which must stay.
    if (is_unknown && generation != over) co_return sent;
    over = generation;
  }
}

net::Task<void> Gcs::send(gcs_json::Intended object, Content content, std::uint64_t over) {
  if (const File* const file = std::get_if<File>(&content)) {
    if (file->bytes > options_.single_bytes_max)
      co_return co_await upload(service_, std::move(object), *file, options_.chunk_bytes, over);
    KR_CO_TRY(content, co_await content_of(files_, *file));
  }
  co_return co_await insert(service_, std::move(object), std::get<std::string>(std::move(content)), over);
}

net::Task<void> Gcs::remove(std::string key) {
  for (const std::string_view form : {"", "/"}) {
    const std::string name = std::string(form) + key;
    GcsRequest request{.method = http::Method::kDelete, .target = service_.object(name, {}), .name = name};
    const auto removed = co_await service_.change(std::move(request));
    if (!removed && removed.error().code != Code::kNotFound) co_return std::unexpected(removed.error());
  }
  co_return Result<>();
}

}  // namespace kraken::backend
