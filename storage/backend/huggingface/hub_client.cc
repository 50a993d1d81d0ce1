#include "storage/backend/huggingface/hub_client.h"

#include <nlohmann/json.hpp>

#include "src/base/json.h"
#include "src/base/text.h"
#include "src/core/artifact/hub_id.h"
#include "src/core/json_text.h"
#include "storage/backend/http_service.h"
#include "storage/backend/listing_bounds.h"
#include "storage/backend/secret_file.h"

namespace kraken::backend {
namespace {

constexpr std::string_view kUnusedMembers[] = {"siblings", "spaces"};
constexpr JsonLimits kHubJsonLimits{.bytes = 64 << 20, .depth = 64, .skipped = kUnusedMembers};
/// Directories are entries too. The bytes are those of the files' paths and hashes.
constexpr ListingBounds::Limits kTreeLimits{.items = 2'000'000, .bytes = 128 << 20, .idle_pages = 1000};
constexpr std::chrono::minutes kRedirectTtl{10};

std::string api_path(const std::string& id) {
  return (artifact::hub_type_of(id).empty() ? "/api/models/" : "/api/") + id;
}

std::string file_target(const HubRevision& revision, std::string_view path) {
  std::string target = fmt::format("/{}/resolve/{}", revision.id, revision.commit);
  for (const std::string_view name : split(path, '/')) target += "/" + http::path_escape(name);
  return target;
}

net::Task<nlohmann::json> read_hub_json(http::ClientResponse& response, net::FilePool& pool) {
  KR_CO_TRY(const std::string body, co_await response.read_all(kHubJsonLimits.bytes));
  auto parsed = co_await pool.run([&body] { return parse_json(body, kHubJsonLimits); });
  if (!parsed) co_return std::unexpected(parsed.error().within("the hub's response"));
  co_return parsed;
}

/// Only the query is used: a mirror's links may lead past it to the hub. Empty after the last page.
Result<std::string> next_query(const http::Headers& headers) {
  const std::string links = headers.get("Link").value_or("");
  for (const std::string_view link : split(links, '<')) {
    const std::string_view url = link.substr(0, link.find('>'));
    if (!link.substr(url.size()).contains("next")) continue;
    if (!url.contains('?')) return fail(Code::kProtocol, "the hub's link to the next page of files has no query");
    return std::string(url.substr(url.find('?')));
  }
  return "";
}

Result<HubFile> parse_tree_file(nlohmann::json& entry) {
  if (!entry["size"].is_number_unsigned()) return fail(Code::kProtocol, "the hub lists a file without a size");
  HubFile file{.path = text_at(entry, "path"), .bytes = entry["size"], .git_hash = text_at(entry, "oid")};
  if (!entry["lfs"].is_object()) return file;
  const std::string oid = text_at(entry["lfs"], "oid");
  if (oid.starts_with('*')) return fail(Code::kDenied, "the hub hides the checksums of this gated repository");
  const auto digest = Digest::from_hex(oid);
  if (!digest) return fail(Code::kProtocol, "the hub lists a file with an invalid SHA-256");
  file.digest = *digest;
  return file;
}

}  // namespace

http::ClientRequest HubClient::request_for(std::string target) const {
  const auto& [scheme, host, port, root] = options_.address;
  http::ClientRequest request;
  request.host = host;
  request.port = port;
  request.tls = scheme == "https" ? options_.tls : nullptr;
  request.target = std::string(trim_end(root, "/")) + target;
  request.timeout = std::chrono::seconds(30);
  return request;
}

net::Task<http::ClientResponse> HubClient::get(std::string target, std::string range) {
  http::ClientRequest request = request_for(std::move(target));
  if (!range.empty()) request.headers.set("Range", std::move(range));
  if (!options_.token_file.empty()) {
    KR_CO_TRY(const std::string token, co_await read_secret(files_, options_.token_file));
    request.headers.set("Authorization", "Bearer " + token);
  }
  const std::string mark = Pauses::mark_of(request.headers.first("Authorization"));
  // The hub limits downloads and its API separately.
  Pauses::Keys keys{.rate = (request.target.contains("/resolve/") ? "files " : "api ") + mark,
                    .login = "login " + mark};
  co_return co_await options_.pauses.run<http::ClientResponse>(std::move(keys), true, [&] { return send(request); });
}

net::Task<http::ClientResponse> HubClient::send(http::ClientRequest request) {
  KR_CO_TRY(auto response, co_await send_with_retries(client_, request));
  const std::string target = request.target;
  const bool is_redirected = is_redirect(response);
  KR_CO_TRY(response, co_await follow(client_, request, std::move(response), options_.elsewhere));
  if (const WallTime now = system_clock().wall();
      is_redirected && response.status / 100 == 2 && !request.headers.has("Authorization"))
    redirects_->add(target, request, heap_bytes(std::tie(request.host, request.target, request.headers)),
                    now + kRedirectTtl, now);
  if (response.status == 429) co_return co_await accept(std::move(response), "");
  if (response.status != 401 || !request.headers.has("Authorization") || response.headers.has("X-Error-Code"))
    co_return std::move(response);
  co_return std::unexpected(Error{Code::kUnavailable,
                                  options_.address.host + " returned HTTP 401; check the token in `token_file`",
                                  Refused::kLogin});
}

/// The bodies of errors are not quoted: they may repeat a token or a signed URL.
net::Task<http::ClientResponse> HubClient::accept(http::ClientResponse response, std::string id) const {
  if (response.status / 100 == 2) co_return std::move(response);
  KR_CO_CHECK(co_await discard_body(response));
  const std::string& host = options_.address.host;
  const std::string_view code = response.headers.first("X-Error-Code");
  const int status = response.status;
  // To anonymous clients, the hub answers 401 for a repository that does not exist.
  if (status == 404 || code == "RepoNotFound" || (status == 401 && code.empty() && options_.token_file.empty()))
    co_return fail(Code::kNotFound, "{} does not have {}", host, id);
  Error error{status == 429 ? Code::kOverloaded : Code::kUnavailable, fmt::format("{} returned HTTP {}", host, status)};
  if (status == 401 || status == 403)
    error = {Code::kDenied,
             fmt::format("{} denies access to {} (HTTP {}); check the token in `token_file`", host, id, status)};
  co_return std::unexpected(as_refusal(std::move(error), response));
}

net::Task<std::optional<HubRevision>> HubClient::find(std::string id, std::string revision) {
  KR_CO_TRY(auto response, co_await get(api_path(id) + "/revision/" + http::path_escape(revision)));
  if (response.headers.first("X-Error-Code") == "RevisionNotFound") co_return std::nullopt;
  const bool is_page = response.status == 404 && !response.headers.has("X-Error-Code");
  const bool is_unproven = response.status == 401 || response.status == 403 || is_page;
  auto granted = co_await accept(std::move(response), id);
  // As Place::tag describes it.
  if (is_unproven && granted.error().code == Code::kNotFound) granted.error().refused = Refused::kPaused;
  KR_CO_TRY(response, std::move(granted));
  KR_CO_TRY(const auto info, co_await read_hub_json(response, files_));
  if (const std::string current = text_at(info, "id"); !current.empty())
    id = std::string(artifact::hub_type_of(id)) + current;
  co_return HubRevision{std::move(id), text_at(info, "sha"), !response.headers.has("Kraken-Stale")};
}

net::Task<std::string> HubClient::describe(const HubRevision& revision) {
  const std::string subject = revision.commit.empty() ? "/refs?include_prs=1" : "/revision/" + revision.commit;
  return read_description(api_path(revision.id) + subject, revision.id);
}

net::Task<std::string> HubClient::describe_owner(std::string_view id) {
  id.remove_prefix(artifact::hub_type_of(id).size());
  const std::string owner(id.substr(0, id.find('/')));
  return read_description("/api/organizations/" + owner + "/overview", owner);
}

net::Task<std::string> HubClient::read_description(std::string target, std::string name) {
  KR_CO_TRY(auto response, co_await get(std::move(target)));
  KR_CO_TRY(response, co_await accept(std::move(response), std::move(name)));
  KR_CO_TRY(const auto description, co_await read_hub_json(response, files_));
  if (!description.is_object()) co_return fail(Code::kProtocol, "the hub returned an invalid description");
  co_return description.dump();
}

net::Task<std::vector<HubFile>> HubClient::list(HubRevision revision, std::size_t count_max) {
  std::vector<HubFile> files;
  std::string query = "?recursive=true";
  for (ListingBounds bounds(kTreeLimits); !query.empty() && files.size() <= count_max;) {
    KR_CO_TRY(auto response, co_await get(api_path(revision.id) + "/tree/" + revision.commit + query));
    KR_CO_TRY(response, co_await accept(std::move(response), revision.id));
    KR_CO_TRY(auto entries, co_await read_hub_json(response, files_));
    if (!entries.is_array()) co_return fail(Code::kProtocol, "the hub returned an invalid list of files");
    std::uint64_t bytes = 0;
    for (nlohmann::json& entry : entries) {
      if (text_at(entry, "type") != "file") continue;
      KR_CO_TRY(HubFile file, parse_tree_file(entry));
      bytes += file.path.size() + file.git_hash.size();
      files.push_back(std::move(file));
    }
    KR_CO_CHECK(bounds.add_page(entries.size(), bytes, "of the files of " + revision.id));
    KR_CO_TRY(query, next_query(response.headers));
  }
  co_return files;
}

net::Task<http::ClientResponse> HubClient::download(HubRevision revision, std::string path, std::string range) {
  KR_CO_TRY(auto response, co_await get(file_target(revision, path), std::move(range)));
  if (response.status == 400 || response.status == 413 || response.status == 416)
    co_return fail(Code::kTooLarge, "{} returned HTTP {} for {}", options_.address.host, response.status, path);
  co_return co_await accept(std::move(response), revision.id + "/" + path);
}

net::Task<std::optional<http::ClientResponse>> HubClient::download_again(HubRevision revision, std::string path,
                                                                         std::string range) {
  auto request = redirects_->find(request_for(file_target(revision, path)).target, system_clock().wall());
  if (!request) co_return std::nullopt;
  request->headers.set("Range", std::move(range));
  auto response = co_await client_.send(*std::move(request));
  if (!response || response->status != 206) co_return std::nullopt;
  co_return std::optional(*std::move(response));
}

net::Task<> HubClient::ping() {
  http::ClientRequest request = request_for("/");
  request.method = http::Method::kHead;
  KR_CO_TRY(const auto response, co_await client_.send(std::move(request)));
  if (response.status >= 502)
    co_return fail(Code::kUnavailable, "{} returned HTTP {}", options_.address.host, response.status);
  co_return Result<>();
}

net::Task<> HubClient::check_token() {
  if (options_.token_file.empty()) co_return co_await ping();
  KR_CO_TRY(auto response, co_await get("/api/whoami-v2"));
  if (response.status != 404) KR_CO_CHECK(co_await accept(std::move(response), "the account"));  // mirrors lack it
  co_return Result<>();
}

}  // namespace kraken::backend
