#include "storage/backend/registry/registry.h"

#include <algorithm>

#include "src/base/abbreviate.h"
#include "src/base/json_fields.h"
#include "src/base/number.h"
#include "src/base/text.h"
#include "src/core/manifest.h"
#include "src/core/manifest_json.h"
#include "src/core/names.h"
#include "src/core/pull.h"
#include "storage/backend/http_service.h"
#include "storage/backend/text_download.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr ListingBounds::Limits kListLimits{.items = kUpstreamNamesMax, .bytes = 256 << 20, .idle_pages = 1000};
/// Some registries send all tags in one page, and Google's adds details about every manifest.
constexpr std::string_view kTagDetails[] = {"manifest", "child"};
constexpr JsonLimits kTagPageLimits{.bytes = 32 << 20, .values = 2 * kUpstreamNamesMax, .skipped = kTagDetails};
constexpr std::size_t kTagsPerPage = 1000;
constexpr std::size_t kLongListMin = 5000;
constexpr Duration kListKeptFor = 1min;

constexpr Duration kManifestKeptFor = 10min;
constexpr Duration kLimitReportedFor = 30s;  // at least
constexpr int kDenialsInARowMax = 20;
constexpr std::size_t kRefusalBytesMax = 64 << 10;
constexpr std::size_t kReasonBytesMax = 400;
constexpr std::string_view kCatalogKey = "_catalog";

/// The parts of "library/app/blobs/sha256:..". All are empty for /v2/ itself and for the catalog.
struct KeyParts {
  std::string repository, kind, name;

  explicit KeyParts(std::string_view key) {
    key = key.substr(0, key.find('?'));
    const std::size_t last = key.rfind('/');
    if (last == std::string_view::npos) return;
    const std::string_view folder = key.substr(0, last);
    repository = folder.substr(0, folder.rfind('/'));
    kind = folder.substr(folder.rfind('/') + 1);
    name = key.substr(last + 1);
  }
  std::string manifest_key() const { return fmt::format("{}/manifests/{}", repository, name); }
};

/// Registries and gateways that lack these APIs deny them in many ways.
bool is_optional_api(std::string_view key) { return key.starts_with(kCatalogKey) || KeyParts(key).kind == "referrers"; }

/// Whether the status may be a decision about this object, as of a policy or a scanner.
bool may_refuse_object(int status, std::string_view key) {
  constexpr int kOtherMeanings[] = {401, 404, 407, 408, 410, 416, 425, 429};
  const std::string kind = KeyParts(key).kind;
  if (kind != "manifests" && kind != "blobs") return kind == "tags" && status == 403;
  return status / 100 == 4 && !std::ranges::contains(kOtherMeanings, status);
}

Error withheld(std::string reason) { return {Code::kDenied, std::move(reason), Refused::kObject, 0, Blame::kPolicy}; }

struct ErrorEntry {
  std::string code{}, message{};
  void fields(this auto& s, auto each) { KR_NULLABLE(code, message) }
};
struct ErrorList {
  std::vector<ErrorEntry> errors{};
  void fields(this auto& s, auto each) { KR_REQUIRED(errors) }
};

/// The words of an error response, as one line. A web page has none.
std::string reason_in(const std::string& body) {
  std::string reason(trim(body, " \t\r\n"));
  if (reason.starts_with('<')) return "";
  if (const auto list = parse_message<ErrorList>(reason); list && !list->errors.empty()) {
    const ErrorEntry& first = list->errors.front();
    reason = first.message.empty() ? first.code : first.message;
  }
  std::ranges::replace_if(reason, [](unsigned char c) { return c < ' '; }, ' ');
  return abbreviate(reason, kReasonBytesMax);
}

bool is_schema_1(std::string_view content_type, const std::string& body) {
  if (content_type.starts_with("application/vnd.docker.distribution.manifest.v1+")) return true;
  const auto document = parse_manifest_json(body);
  return document && document->contains("schemaVersion") && document->at("schemaVersion") == 1;
}

/// Of the whole object, or 0 if the response does not say.
std::uint64_t object_size_in(const http::ClientResponse& response) {
  if (response.status != 206) return response.content_length.value_or(0);
  const std::string_view range = response.headers.first("Content-Range");
  return parse_number<std::uint64_t>(range.substr(range.rfind('/') + 1)).value_or(0);
}

/// The key of a list's next page; empty after the last. Only the query of the Link header is used.
std::string next_page(const std::string& key, const http::ClientResponse& response) {
  std::string_view link = response.headers.first("Link");
  link = link.substr(0, link.find('>'));
  return link.contains('?') ? key.substr(0, key.find('?')) + std::string(link.substr(link.find('?'))) : "";
}

/// Docker Hub and Quay issue a token for a repository that they lack, and then reject it.
bool hides_repository(const http::ClientResponse& response) {
  if (response.status != 401) return false;
  return std::ranges::any_of(
      parse_challenges(response.headers.get("WWW-Authenticate").value_or("")),
      [](const Challenge& one) { return one.scheme == "bearer" && one.value("error") != "invalid_token"; });
}

bool means_no_list(Code code) {
  return code == Code::kNotFound || code == Code::kUnsupported || code == Code::kInvalidArgument;
}

std::unexpected<Error> only_read() { return fail(Code::kUnsupported, "an upstream registry is read-only"); }

struct TagPage {
  Lenient<std::vector<Lenient<std::string>>> tags{};  // Some registries write null for none.
  void fields(this auto& s, auto each) { KR_REQUIRED(tags) }
};

struct CatalogPage {
  Lenient<std::vector<Lenient<std::string>>> repositories{};
  void fields(this auto& s, auto each) { KR_REQUIRED(repositories) }
};

}  // namespace

net::Task<http::ClientResponse> Registry::get(http::Method method, std::string key, http::Headers headers) {
  const Options& options = client_.options();
  const KeyParts parts(key);
  http::ClientRequest request = client_.request_for(method, parts.repository.empty() ? key : options.prefix + key);
  request.headers = std::move(headers);
  if (method == http::Method::kGet && parts.kind == "blobs") request.timeout = options.blob_timeout;
  if (parts.repository.empty()) co_return co_await get_as(std::move(request), std::move(key), "");
  auto getting = options.secrets ? get_with_secrets(std::move(request), key) : get_as(std::move(request), key, "");
  auto response = co_await std::move(getting);
  note(response ? nullptr : &response.error());
  co_return response;
}

void Registry::note(const Error* error) {
  if (error == nullptr || (error->code == Code::kNotFound && !error->is_refusal())) {
    denials_left_ = kDenialsInARowMax;
    limited_until_ = MonotonicTime();
  } else if (error->code == Code::kOverloaded && error->is_refusal()) {
    const Duration asked = std::chrono::seconds(error->retry_after_s);
    limited_until_ = system_clock().monotonic() + std::max(asked, kLimitReportedFor);
  }
}

net::Task<http::ClientResponse> Registry::get_with_secrets(http::ClientRequest request, std::string key) {
  LentSecrets& lent = *client_.options().secrets;
  const std::string name = client_.full_name(KeyParts(key).repository);
  std::set<std::string> tried;
  std::optional<Error> refusal;
  for (const bool borrows : {false, true}) {
    LentSecrets::Secrets secrets = lent.of(name);
    if (borrows && lent.borrow) {
      KR_CO_TRY(secrets, co_await lent.borrow(name));
    }
    if (borrows) secrets.emplace_back();
    for (const std::string& secret : secrets) {
      if (!tried.insert(secret).second) continue;
      auto response = co_await get_as(request, key, secret);
      if (response && borrows) lent.lend(name, secret);
      if (response) co_return response;
      const Code code = response.error().code;
      if (code != Code::kDenied && code != Code::kOverloaded && code != Code::kUnsupported) co_return response;
      if (code == Code::kDenied && !response.error().is_withheld()) lent.drop(name, secret);
      if (!refusal) refusal = response.error();
    }
  }
  refusal->refused = Refused::kPaused;  // begins no pause: the next client brings another secret
  co_return std::unexpected(*std::move(refusal));
}

net::Task<http::ClientResponse> Registry::send(http::ClientRequest request, std::string repository,
                                               std::string secret) {
  if (secret.empty()) return client_.send(std::move(request), std::move(repository));
  return client_.send_as(std::move(request), std::move(secret));
}

net::Task<http::ClientResponse> Registry::get_as(http::ClientRequest request, std::string key, std::string secret) {
  const std::string repository = KeyParts(key).repository;
  auto response = co_await send(request, repository, secret);
  if (response && request.method == http::Method::kHead && refuses_head(response->status)) {
    replace_head(request);
    response = co_await send(request, repository, secret);
  }
  if (!response) co_return std::unexpected(explain_login(std::move(response).error(), key));
  if (response->status / 100 == 2) co_return response;
  co_return co_await explain(*std::move(response), std::move(key), std::move(secret));
}

/// It begins no pause, because the repository may be created at any moment.
Error Registry::hidden(const std::string& key) const {
  return {Code::kNotFound,
          fmt::format("{} has no repository {}, or denies access to it", client_.options().address.host,
                      KeyParts(key).repository),
          Refused::kPaused};
}

/// A login that fails with Refused::kObject lacks credentials, or has good ones that do not cover the repository.
Error Registry::explain_login(Error error, const std::string& key) {
  const Options& options = client_.options();
  if (key.empty() || error.code != Code::kDenied || error.refused != Refused::kObject) return error;
  if (is_optional_api(key)) return {Code::kUnsupported, std::move(error.detail)};
  if (options.secrets) return error;
  if (!options.credentials.empty()) return withheld(std::move(error.detail));
  if (denials_left_ > 0) --denials_left_;
  return options.is_mirror ? hidden(key) : error;
}

net::Task<http::ClientResponse> Registry::explain(http::ClientResponse response, std::string key, std::string secret) {
  const Options& options = client_.options();
  const int status = response.status;
  if (is_optional_api(key) && (status == 401 || status == 403))
    co_return fail(Code::kUnsupported, "{} returned HTTP {} for {}", options.address.host, status, key);
  if (!key.empty() && !options.secrets && hides_repository(response)) {
    if (options.credentials.empty() && denials_left_ > 0) --denials_left_;
    co_return std::unexpected(hidden(key));
  }
  if (may_refuse_object(status, key)) co_return co_await explain_refusal(std::move(response), key, std::move(secret));
  const bool is_page = status == 404 && response.headers.first("Content-Type").starts_with("text/") &&
                       !response.headers.has("Docker-Distribution-Api-Version");
  auto result = co_await accepted(std::move(response), options.address.host);
  const std::string kind = KeyParts(key).kind;
  if (!is_page || (kind != "manifests" && kind != "tags")) co_return result;
  // A proxy that has lost its route to the registry has no /v2/ either.
  const auto greeting = co_await client_.greet();
  if (!greeting || greeting->status >= 404) result.error().refused = Refused::kPaused;
  co_return result;
}

/// What /v2/ gets as well is about this node's login or address, and not about the object.
net::Task<http::ClientResponse> Registry::explain_refusal(http::ClientResponse response, std::string key,
                                                          std::string secret) {
  const auto body = co_await response.read_all(kRefusalBytesMax);
  const std::string reason = reason_in(body.value_or(""));
  const std::string said = fmt::format("HTTP {}{}{}", response.status, reason.empty() ? "" : ": ", reason);
  const std::string& host = client_.options().address.host;
  auto root = co_await send(client_.request_for(http::Method::kGet, ""), "", std::move(secret));
  if (!root && (root.error().retryable() || root.error().refused == Refused::kPaused)) co_return root;
  if (root) KR_CO_CHECK(co_await discard_body(*root));
  if (root && root->status == response.status)
    co_return std::unexpected(
        Error{Code::kDenied, fmt::format("{} refuses every request with {}", host, said), Refused::kObject});
  co_return std::unexpected(withheld(fmt::format("{} refuses {} with {}", host, key.substr(0, key.find('?')), said)));
}

net::Task<void> Registry::ping(std::string) {
  KR_CO_CHECK(co_await client_.greet());
  co_return Result<>();
}

net::Task<void> Registry::check_login() {
  const std::string& host = client_.options().address.host;
  if (denials_left_ <= 0)
    co_return fail(Code::kDenied, "{} refuses every pull for lack of credentials; add an account to its entry", host);
  if (system_clock().monotonic() < limited_until_.load())
    co_return fail(Code::kOverloaded, "{} limits the rate of requests (HTTP 429); wait, or raise the limit", host);
  if (client_.options().credentials.empty()) {
    KR_CO_TRY(const auto greeting, co_await client_.greet());
    if (greeting.status < 400 || greeting.status == 401 || greeting.status == 404) co_return Result<>();
    co_return fail(Code::kUnavailable, "{} returned HTTP {}", host, greeting.status);
  }
  const auto response = co_await get(http::Method::kGet, "", {});
  if (!response && response.error().code != Code::kNotFound)
    co_return std::unexpected(response.error().within("login"));
  co_return Result<>();
}

void Registry::expect_manifest(const std::string& key) {
  const WallTime now = system_clock().wall();
  if (!manifests_.find(key, now)) manifests_.add(key, ExpectedManifest(), now + kManifestKeptFor, now);
}

net::Task<std::string> Registry::manifest_in(http::ClientResponse& response) {
  KR_CO_TRY(std::string body, co_await response.read_all(kManifestBytesMax));
  if (!is_schema_1(response.headers.first("Content-Type"), body)) co_return body;
  co_return std::unexpected(withheld(client_.options().address.host +
                                     " has this image only with a manifest of Docker's schema 1, which is "
                                     "obsolete; push it there with a current tool"));
}

net::Task<std::string> Registry::get_manifest(std::string key) {
  KR_CO_TRY(auto response, co_await get(http::Method::kGet, std::move(key), accepting_manifests()));
  co_return co_await manifest_in(response);
}

net::Task<std::string> Registry::tag(std::string key) {
  http::Headers headers = accepting_manifests();
  headers.add(std::string(kPullHeader), "1");
  KR_CO_TRY(auto response, co_await get(http::Method::kHead, key, std::move(headers)));
  KR_CO_TRY(std::string body, co_await manifest_in(response));
  auto digest = Digest::parse(response.headers.first("Docker-Content-Digest"));
  if (!digest && body.empty()) {
    KR_CO_TRY(body, co_await get_manifest(key));
  }
  if (!digest || !body.empty()) {
    // Some registries call every manifest text/plain.
    if (!Manifest::parse(body, ""))
      co_return fail(Code::kProtocol, "{} returned an invalid manifest", client_.options().address.host);
    digest = Digest::of(body);
  }
  const WallTime now = system_clock().wall();
  manifests_.add(fmt::format("{}/blobs/{}", KeyParts(key).repository, *digest), ExpectedManifest{key, std::move(body)},
                 now + kManifestKeptFor, now);
  co_return digest->str() + std::string(response.headers.has("Kraken-Stale") ? kUnconfirmed : std::string_view());
}

net::Task<std::string> Registry::manifest(std::string key, ExpectedManifest expected) {
  if (!expected.body.empty()) co_return std::move(expected.body);
  const KeyParts parts(key);
  auto body = co_await get_manifest(parts.manifest_key());
  if (body || expected.tag_key.empty() || body.error().code == Code::kOverloaded ||
      body.error().code == Code::kCancelled)
    co_return body;
  // Some registries serve manifests only by tag.
  auto tagged = co_await get_manifest(expected.tag_key);
  if (tagged && Digest::of(*tagged).str() == parts.name) co_return tagged;
  co_return body;
}

net::Task<Object> Registry::stat(std::string key) {
  if (const auto expected = manifests_.find(key, system_clock().wall())) {
    if (!expected->body.empty()) co_return Object{.bytes = expected->body.size(), .digest = std::nullopt};
    const auto found = co_await stat(KeyParts(key).manifest_key());
    if (!found && expected->tag_key.empty()) manifests_.remove(key);
    if (found || found.error().code != Code::kNotFound) co_return found;
  }
  const http::Headers types = KeyParts(key).kind == "manifests" ? accepting_manifests() : http::Headers();
  KR_CO_TRY(const auto response, co_await get(http::Method::kHead, std::move(key), types));
  co_return Object{.bytes = object_size_in(response), .digest = std::nullopt};
}

// Build caches list plain blobs as manifests, and Uber Kraken's agents ask for manifests as blobs. So what is missing
// as one is tried as the other.
net::Task<std::unique_ptr<Download>> Registry::open(std::string key, std::uint64_t offset) {
  if (KeyParts(key).kind == "manifests") {
    KR_CO_TRY(std::string digest, co_await tag(std::move(key)));
    co_return std::make_unique<TextDownload>(std::move(digest));
  }
  const auto expected = manifests_.find(key, system_clock().wall());
  if (!expected) {
    auto blob = co_await open_blob(key, offset);
    if (blob || blob.error().code != Code::kNotFound) co_return blob;
    co_return co_await open_manifest(std::move(key), ExpectedManifest(), offset);
  }
  auto opened = co_await open_manifest(key, *expected, offset);
  if (opened) co_return opened;
  manifests_.remove(key);  // a client may have asked for a layer as a manifest
  if (opened.error().code != Code::kNotFound && opened.error().code != Code::kTooLarge) co_return opened;
  co_return co_await open_blob(std::move(key), offset);
}

net::Task<std::unique_ptr<Download>> Registry::open_manifest(std::string key, ExpectedManifest expected,
                                                             std::uint64_t offset) {
  KR_CO_TRY(std::string body, co_await manifest(std::move(key), std::move(expected)));
  body.erase(0, offset);
  co_return std::make_unique<TextDownload>(std::move(body));
}

net::Task<std::unique_ptr<Download>> Registry::open_blob(std::string key, std::uint64_t offset) {
  http::Headers range;
  if (offset > 0) range.set("Range", fmt::format("bytes={}-", offset));
  KR_CO_TRY(auto response, co_await get(http::Method::kGet, key, range));
  const std::uint64_t skipped = response.status == 206 ? 0 : offset;
  KR_CO_TRY(auto download, co_await body_of(std::move(response), skipped));
  if (const auto& secrets = client_.options().secrets)
    download->reopens_until = secrets->valid_until(client_.full_name(KeyParts(key).repository));
  co_return download;
}

net::Task<std::unique_ptr<Download>> Registry::open_range(std::string key, std::uint64_t offset, std::uint64_t length) {
  const http::Headers range{{"Range", range_header(offset, length)}};
  KR_CO_TRY(auto response, co_await get(http::Method::kGet, std::move(key), range));
  co_return co_await range_of(std::move(response), offset);
}

// Registries differ in the order of names and in the meaning of `last`, so the whole list is read.
net::Task<std::vector<std::string>> Registry::names(std::string prefix, std::string after, std::size_t limit) {
  auto list = lists_.find(prefix, system_clock().wall()).value_or(nullptr);
  const bool is_interrupted = list != nullptr && !list->next.empty();
  const bool is_read_now = list == nullptr || is_interrupted || after.empty();
  if (is_read_now) {
    if (!is_interrupted) list.reset();
    KR_CO_TRY(list, co_await whole_list(prefix, list));
  }
  std::vector<std::string> found;
  for (auto at = list->names.upper_bound(after); at != list->names.end() && found.size() < limit; ++at)
    found.push_back(*at);
  if (found.size() < limit) {
    lists_.remove(prefix);
  } else if (is_read_now) {
    const WallTime now = system_clock().wall();
    lists_.add(prefix, list, now + kListKeptFor, now);
  }
  co_return found;
}

net::Task<std::shared_ptr<const Registry::NameList>> Registry::whole_list(std::string prefix,
                                                                          std::shared_ptr<const NameList> begun) {
  const std::string first = prefix.ends_with("/tags/") ? fmt::format("{}list?n={}", prefix, kTagsPerPage)
                                                       : std::string(trim_end(prefix, "/"));
  const auto list = std::make_shared<NameList>(
      begun != nullptr ? *begun : NameList{.names = {}, .next = first, .bounds = ListingBounds(kListLimits)});
  const std::size_t before = list->names.size();
  const auto completed = co_await complete(prefix, *list);
  if (completed) co_return std::shared_ptr<const NameList>(list);
  const Code code = completed.error().code;
  if (code == Code::kTooLarge || code == Code::kProtocol) {
    lists_.remove(prefix);
  } else if (list->names.size() > before) {
    const WallTime now = system_clock().wall();
    lists_.add(prefix, list, now + kListKeptFor, now);
  }
  co_return std::unexpected(completed.error());
}

net::Task<void> Registry::complete(std::string prefix, NameList& list) {
  std::optional<Slots::Slot> slot;
  while (!list.next.empty()) {
    if (!slot && list.names.size() >= kLongListMin) {
      KR_CO_TRY(slot, co_await long_listings_.take());
    }
    auto page = prefix == kCatalogKey        ? add_repositories(list)
                : prefix.ends_with("/tags/") ? add_tags(list)
                                             : add_referrers(list);
    const auto added = co_await std::move(page);
    // These would say that there is no list, although a part of it has come.
    if (!added && !list.names.empty() && means_no_list(added.error().code))
      co_return std::unexpected(added.error().as(Code::kProtocol).within("a later page of the list"));
    KR_CO_CHECK(added);
  }
  co_return Result<>();
}

net::Task<void> Registry::add_tags(NameList& list) {
  const std::string key = list.next;
  const std::string path = key.substr(0, key.find('?'));
  KR_CO_TRY(auto response, co_await get(http::Method::kGet, key, {}));
  KR_CO_TRY(const std::string body, co_await response.read_all(kTagPageLimits.bytes));
  const auto page = parse_message<TagPage>(body, kTagPageLimits);
  if (!page)
    co_return std::unexpected(page.error().within(client_.options().address.host + " returned an invalid tag list"));
  const std::size_t before = list.names.size();
  for (const auto& tag : page->tags.value)
    if (TagName::parse(tag.value)) list.names.insert(tag.value);
  const std::size_t added = list.names.size() - before;
  list.next = next_page(key, response);
  // The Link header is optional.
  if (list.next.empty() && added == kTagsPerPage &&
      std::ranges::is_sorted(page->tags.value, {}, &Lenient<std::string>::value))
    list.next = fmt::format("{}?n={}&last={}", path, kTagsPerPage, *list.names.rbegin());
  co_return list.bounds.add_page(added, body.size(), path);
}

net::Task<void> Registry::add_referrers(NameList& list) {
  const std::string key = list.next;
  KR_CO_TRY(auto response, co_await get(http::Method::kGet, key, {}));
  KR_CO_TRY(const std::string body, co_await response.read_all(kManifestBytesMax));
  const auto index = Manifest::parse(body, media_type::kOciIndex);
  if (!index) {
    KR_CO_CHECK(check_manifest_is_legible(body));
    co_return std::unexpected(index.error());  // as from a registry without that API
  }
  const std::size_t before = list.names.size();
  for (const Descriptor& referrer : index->references)
    if (!referrer.sha512) list.names.insert(referrer.digest.hex());
  list.next = next_page(key, response);
  co_return list.bounds.add_page(list.names.size() - before, body.size(), key.substr(0, key.find('?')));
}

net::Task<void> Registry::add_repositories(NameList& list) {
  const std::string key = list.next;
  KR_CO_TRY(auto response, co_await get(http::Method::kGet, key, {}));
  KR_CO_TRY(const std::string body, co_await response.read_all(kTagPageLimits.bytes));
  const auto page = parse_message<CatalogPage>(body, kTagPageLimits);
  if (!page)
    co_return std::unexpected(page.error().within(client_.options().address.host + " returned an invalid catalog"));
  const std::string& prefix = client_.options().prefix;
  const std::size_t before = list.names.size();
  for (const auto& name : page->repositories.value)
    if (name.value.starts_with(prefix) && Repository::parse(name.value))
      list.names.insert(name.value.substr(prefix.size()));
  list.next = next_page(key, response);
  co_return list.bounds.add_page(list.names.size() - before, body.size(), key.substr(0, key.find('?')));
}

net::Task<std::vector<std::string>> Registry::list(std::string, std::size_t) { co_return only_read(); }
net::Task<void> Registry::write(std::string, File) { co_return only_read(); }
net::Task<void> Registry::put(std::string, std::string) { co_return only_read(); }
net::Task<void> Registry::remove(std::string) { co_return only_read(); }

}  // namespace kraken::backend
