#include "src/api/binder.h"

#include <algorithm>

namespace kraken::api {
namespace {

void forbid_storing(http::Headers& headers) {
  headers.add("Cache-Control", "no-store");
  headers.add("X-Content-Type-Options", "nosniff");
}

net::Task<> reply_code_on_error(const http::Handler& handler, http::Exchange& exchange) {
  const Result<> done = co_await handler(exchange);
  if (done || exchange.started()) co_return done;
  co_return co_await send_answer(exchange, answer_with_code(done.error()));
}

}  // namespace

std::optional<std::string> find_parameter(const http::RequestHead& head, std::string_view name) {
  const Capture capture = find_capture(head.route.path, name);
  if (capture.size == 0) return head.query(name);
  return head.params.at(static_cast<std::size_t>(std::ranges::count(head.route.path.substr(0, capture.at), '<')));
}

net::Task<> failure(Error error) { co_return std::unexpected(std::move(error)); }

net::Task<> reply_text(http::Exchange& exchange, std::string text, int status) {
  return exchange.reply(status, {{"Content-Type", kTextType}}, std::move(text));
}

net::Task<> reply_json(http::Exchange& exchange, const std::string& json, int status) {
  http::Headers headers{{"Content-Type", kJsonType}};
  forbid_storing(headers);
  return exchange.reply(status, std::move(headers), json + "\n");
}

net::Task<> send_answer(http::Exchange& exchange, http::Answer answer) {
  if (answer.headers.first("Content-Type") == kJsonType) forbid_storing(answer.headers);
  return exchange.reply(answer.status, std::move(answer.headers), std::move(answer.body));
}

net::Task<> reply_when_done(http::Exchange& exchange, net::Task<> work) {
  KR_CO_CHECK(co_await std::move(work));
  if (exchange.started()) co_return Result<>();
  co_return co_await exchange.reply(200);
}

http::Handler with_error_codes(http::Handler handler) {
  return [inner = std::move(handler)](http::Exchange& exchange) { return reply_code_on_error(inner, exchange); };
}

}  // namespace kraken::api
