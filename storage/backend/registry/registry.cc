#include "storage/backend/registry/registry.h"

#include <algorithm>
#include <cstring>

#include "src/base/json_fields.h"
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

constexpr std::string_view kManifests = "/manifests/";

/// "library/app" of "library/app/blobs/sha256:..".
std::string repository_of(std::string_view key) {
  key = key.substr(0, key.find('?'));
  return std::string(key.substr(0, key.rfind('/', key.rfind('/') - 1)));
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

}  // namespace

net::Task<http::ClientResponse> Registry::get(http::Method method, std::string key, http::Headers headers,
                                              Refused if_hidden) {
  const Options& options = client_.options();
  const std::string repository = repository_of(key);
  http::ClientRequest request;
  request.method = method;
  request.target = "/v2/" + (key.empty() ? key : options.prefix + key);
  request.headers = std::move(headers);
  request.timeout = options.timeout;
  if (options.secrets && !key.empty()) co_return co_await get_with_secrets(std::move(request), repository, if_hidden);
  auto response = co_await client_.send(std::move(request), repository);
  const bool is_private = !response && response.error().code == Code::kDenied && response.error().is_refusal();
  if (!key.empty() && (response ? hides_repository(*response) : is_private && options.is_mirror))
    co_return std::unexpected(Error{
        Code::kNotFound,
        fmt::format("{} has no repository {}, or denies access to it", options.address.host, repository), if_hidden});
  if (!response) co_return std::unexpected(std::move(response).error());
  co_return co_await accept(*std::move(response), if_hidden);
}

net::Task<http::ClientResponse> Registry::accept(http::ClientResponse response, Refused if_hidden) {
  const bool is_page = response.status == 404 && response.headers.first("Content-Type").starts_with("text/") &&
                       !response.headers.has("Docker-Distribution-Api-Version");
  auto result = co_await accepted(std::move(response), client_.options().address.host);
  if (!is_page || if_hidden == Refused::kNothing) co_return result;
  // A proxy that has lost its route to the registry has no /v2/ either.
  const auto greeting = co_await client_.greet();
  if (!greeting || greeting->status >= 404) result.error().refused = if_hidden;
  co_return result;
}

net::Task<http::ClientResponse> Registry::get_with_secrets(http::ClientRequest request, std::string repository,
                                                           Refused if_hidden) {
  LentSecrets& lent = *client_.options().secrets;
  const std::string name = client_.full_name(repository);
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
      auto response = co_await (secret.empty() ? client_.send(request, repository) : client_.send_as(request, secret));
      if (response) response = co_await accept(*std::move(response), if_hidden);
      if (response && borrows) lent.lend(name, secret);
      if (response || (response.error().code != Code::kDenied && response.error().code != Code::kOverloaded))
        co_return response;
      if (response.error().code == Code::kDenied) lent.drop(name, secret);
      if (!refusal) refusal = response.error();
    }
  }
  refusal->refused = Refused::kPaused;  // begins no pause: the next client brings another secret
  co_return std::unexpected(*std::move(refusal));
}

net::Task<void> Registry::ping(std::string) {
  KR_CO_CHECK(co_await client_.greet());
  co_return Result<>();
}

net::Task<void> Registry::check_login() {
  if (client_.options().credentials.empty()) {
    KR_CO_TRY(const auto greeting, co_await client_.greet());
    if (greeting.status < 500) co_return Result<>();
    co_return fail(Code::kUnavailable, "{} returned HTTP {}", client_.options().address.host, greeting.status);
  }
  const auto response = co_await get(http::Method::kGet, "", {});
  if (!response && response.error().code != Code::kNotFound)
    co_return std::unexpected(response.error().within("login"));
  co_return Result<>();
}

net::Task<std::string> Registry::tag(std::string key) {
  http::Headers headers = accepting_manifests();
  headers.add(std::string(kPullHeader), "1");
  // Of the refusals, this one begins no pause: the repository may be created at any moment.
  auto asked = co_await get(http::Method::kHead, key, std::move(headers), Refused::kPaused);
  if (!asked) co_return std::unexpected(std::move(asked).error());
  const bool is_stale = asked->headers.has("Kraken-Stale");
  if (const auto digest = Digest::parse(asked->headers.first("Docker-Content-Digest")); digest)
    co_return digest->str() + std::string(is_stale ? kUnconfirmed : std::string_view());
  KR_CO_TRY(auto whole, co_await get(http::Method::kGet, key, accepting_manifests(), Refused::kPaused));
  KR_CO_TRY(const std::string body, co_await whole.read_all(kManifestBytesMax));
  if (!Manifest::parse(body, whole.headers.first("Content-Type")))
    co_return fail(Code::kProtocol, "{} returned an invalid manifest", client_.options().address.host);
  co_return Digest::of(body).str();
}

net::Task<Object> Registry::stat(std::string key) {
  const http::Headers accepted = key.find(kManifests) == std::string::npos ? http::Headers{} : accepting_manifests();
  KR_CO_TRY(const auto response, co_await get(http::Method::kHead, std::move(key), accepted));
  co_return Object{.bytes = response.content_length.value_or(0), .digest = std::nullopt};
}

net::Task<std::unique_ptr<Download>> Registry::open(std::string key, std::uint64_t offset) {
  if (const auto at = key.rfind(kManifests); at != std::string::npos) {
    KR_CO_TRY(std::string digest, co_await tag(std::move(key)));
    co_return std::make_unique<TextDownload>(std::move(digest));
  }
  http::Headers range;
  if (offset > 0) range.set("Range", fmt::format("bytes={}-", offset));
  auto response = co_await get(http::Method::kGet, key, range);
  if (!response && response.error().code == Code::kNotFound) {
    // A manifest: registries have those elsewhere.
    const auto at = key.rfind("/blobs/");
    key.replace(at, std::strlen("/blobs/"), kManifests);
    range = accepting_manifests();
    response = co_await get(http::Method::kGet, key, range);
  }
  if (!response) co_return std::unexpected(std::move(response).error());
  const std::uint64_t skipped = response->status == 206 ? 0 : offset;
  KR_CO_TRY(auto download, co_await body_of(*std::move(response), skipped));
  if (const auto& secrets = client_.options().secrets)
    download->reopens_until = secrets->valid_until(client_.full_name(repository_of(key)));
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
                                                       : prefix.substr(0, prefix.size() - 1);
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
    auto page = prefix.ends_with("/tags/") ? add_tags(list) : add_referrers(list);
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

net::Task<std::vector<std::string>> Registry::list(std::string, std::size_t) { co_return only_read(); }
net::Task<void> Registry::write(std::string, File) { co_return only_read(); }
net::Task<void> Registry::put(std::string, std::string) { co_return only_read(); }
net::Task<void> Registry::remove(std::string) { co_return only_read(); }

}  // namespace kraken::backend
