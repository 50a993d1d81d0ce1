#include "src/registry/hub/imports.h"

#include "http/caching.h"
#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/registry/hub/unverified_ranges.h"

namespace kraken::hub {
namespace {

net::Task<Import> serve_poll(Imports& imports, api::ImportQuery query) {
  return imports.poll({std::move(query.tag), std::move(query.spelling), query.reference.is_set});
}

net::Task<api::VerbatimJson> serve_description(Imports& imports, api::ByQualifiedTag query) {
  // A failure is no error, because an agent would then ask the other nodes.
  const auto description = co_await imports.hub_description(std::move(query.tag));
  co_return api::VerbatimJson{description.value_or("{}")};
}

net::Task<> serve_excerpt(Imports& imports, http::Exchange& exchange, api::ExcerptQuery query) {
  KR_CO_TRY(const auto range, http::parse_range("bytes=" + query.bytes, INT64_MAX));
  if (!range || range->length > kHeaderBytesMax)
    co_return fail(Code::kInvalidArgument, "bytes must be FIRST-LAST, and at most {} bytes", kHeaderBytesMax);
  KR_CO_TRY(auto permit, content::Permit::for_request(exchange.request(), query.repository));
  KR_CO_TRY(Excerpt excerpt, co_await imports.excerpt(std::move(permit), query.digest, *range));
  using Reply = api::ExcerptReply;
  http::Answer answer = api::write_response(
      Reply{.status = excerpt.is_verified ? Reply::kVerified : Reply::kUnverified, .body = std::move(excerpt.bytes)});
  if (!excerpt.is_verified) http::mark_unverified(answer.headers);
  co_return co_await api::send_answer(exchange, std::move(answer));
}

}  // namespace

void add_imports_routes(http::Router& router, Imports& imports) {
  const api::Binder serve(router, std::ref(imports));
  serve(api::kBuildIndex.poll_import, serve_poll);
  serve(api::kBuildIndex.describe_import, serve_description);
  serve(api::kBuildIndex.excerpt, serve_excerpt);
}

api::Call<Import> poll_call(ImportRequest request) {
  return api::kBuildIndex.poll_import(
      {std::move(request.name), std::move(request.spelling), {request.takes_reference}});
}

}  // namespace kraken::hub
