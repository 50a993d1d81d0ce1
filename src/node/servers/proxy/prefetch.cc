#include "src/node/servers/proxy/prefetch.h"

#include <algorithm>

#include "http/errors.h"
#include "src/base/json_fields.h"
#include "src/registry/oci/image_blobs.h"

namespace kraken::proxy {

namespace {

constexpr std::size_t kPrefetchBodyBytesMax = 64 * 1024;

struct PrefetchRequest {
  Lenient<std::string> tag{}, trace_id{};
  void fields(this auto& s, auto each) { KR_SPARSE(tag, trace_id) }
};

struct PrefetchSuccess {
  std::string tag, trace_id;
  bool prefetched = true;
  std::string status = "success", message = "prefetching initiated successfully";
  void fields(this auto& s, auto each) { KR_REQUIRED(tag, prefetched, status, message, trace_id) }
};

struct PrefetchFailure {
  std::string error, message, trace_id;
  bool prefetched = false;
  std::string status = "failure";
  void fields(this auto& s, auto each) { KR_REQUIRED(error, prefetched, status, message) KR_SPARSE(trace_id) }
};

net::Task<> reply(http::Exchange& exchange, int status, std::string json) {
  return exchange.reply(status, {{"Content-Type", "application/json"}}, std::move(json));
}

net::Task<> failure(http::Exchange& exchange, int status, const std::string& message, const std::string& trace_id) {
  return reply(exchange, status, message_text(PrefetchFailure{std::string(http::reason_of(status)), message, trace_id}));
}

/// Stock takes exactly <host>/<namespace>/<image:tag>; here the repository may be deeper.
Result<QualifiedTag> parse_tag(const std::string& text) {
  const auto host = text.find('/');
  if (std::ranges::count(text, '/') < 2)
    return fail(Code::kInvalidArgument, "tag: {}, invalid tag format: invalid tag format: {}", text, text);
  auto tag = QualifiedTag::parse(std::string_view(text).substr(host + 1));
  if (!tag) return fail(Code::kInvalidArgument, "tag: {}, invalid tag format: {}", text, tag.error().detail);
  return tag;
}

}  // namespace

net::Task<> Prefetch::blob(Repository repository, Digest digest, std::uint64_t bytes) {
  if (bytes < deps_.prefetch_bytes_min || bytes > deps_.prefetch_bytes_max) co_return Result<>{};
  KR_CO_TRY(const content::Checked checked, deps_.registry.store->check(content::Permit::for_preheat(repository), digest));
  if (deps_.ensure) co_return co_await deps_.ensure(checked);
  KR_CO_CHECK(co_await deps_.registry.store->stat(checked.permit, digest));
  co_return Result<>{};
}

net::Task<> Prefetch::image(Repository repository, registry::Reference reference) {
  KR_CO_TRY(const auto blobs, co_await registry::image_blobs(deps_.registry, content::Permit::for_preheat(repository), std::move(reference), std::string(registry::kAllPlatforms)));
  for (const auto& [digest, bytes] : blobs) KR_CO_CHECK(co_await blob(repository, digest, bytes));
  co_return Result<>{};
}

net::Task<> Prefetch::handle(http::Exchange& exchange) {
  KR_CO_TRY(const auto body, co_await exchange.read_all(kPrefetchBodyBytesMax));
  const auto request = parse_message<PrefetchRequest>(body);
  if (!request)
    co_return co_await failure(exchange, 400, "invalid request body: not a JSON object", "");
  const std::string& text = request->tag.value;
  const std::string& trace_id = request->trace_id.value;
  auto tag = parse_tag(text);
  if (!tag) co_return co_await failure(exchange, 400, tag.error().detail, trace_id);
  auto fetching = image(std::move(tag->repository), registry::Reference(std::move(tag->tag)));
  const auto done = co_await std::move(fetching);
  if (!done) co_return co_await failure(exchange, 500, "tag: " + text + ": " + done.error().detail, trace_id);
  co_return co_await reply(exchange, 200, message_text(PrefetchSuccess{text, trace_id}));
}

}  // namespace kraken::proxy
