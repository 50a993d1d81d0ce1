#include "src/api/binder.h"

#include <algorithm>

#include "config/values.h"

namespace kraken::api {

std::optional<std::string> find_parameter(const http::RequestHead& head, std::string_view name) {
  const std::string_view path = head.route.path;
  const std::size_t at = std::min(path.find(fmt::format("<{}>", name)), path.find(fmt::format("<{}...>", name)));
  if (at == std::string_view::npos) return head.query(name);
  return head.params.at(static_cast<std::size_t>(std::ranges::count(path.substr(0, at), '<')));
}

Result<> read_parameter(const char* /*name*/, std::string text, std::string& value) {
  value = std::move(text);
  return {};
}

Result<> read_parameter(const char* name, const std::string& text, bool& value) {
  const auto flag = config::parse_boolean(text);
  if (!flag) return fail(Code::kInvalidArgument, "{} must be true or false, not \"{:.20}\"", name, text);
  value = *flag;
  return {};
}

Result<> read_parameter(const char* name, const std::string& text, std::uint64_t& value) {
  const auto number = config::parse_integer(text);
  if (!number) return fail(Code::kInvalidArgument, "{} must be a number, not \"{:.20}\"", name, text);
  value = *number;
  return {};
}

net::Task<> failure(Error error) { co_return std::unexpected(std::move(error)); }

net::Task<> reply_text(http::Exchange& exchange, std::string text, int status) {
  return exchange.reply(status, {{"Content-Type", "text/plain; charset=utf-8"}}, std::move(text));
}

net::Task<> reply_json(http::Exchange& exchange, const std::string& json, int status) {
  return exchange.reply(
      status,
      {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}, {"X-Content-Type-Options", "nosniff"}},
      json + "\n");
}

}  // namespace kraken::api
