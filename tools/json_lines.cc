#include "tools/json_lines.h"

#include <nlohmann/json.hpp>

namespace kraken::tools {

using json = nlohmann::ordered_json;

Result<nlohmann::ordered_json> call_for_object(Caller& caller, http::ClientRequest request, std::string_view what) {
  KR_TRY(const Reply reply, caller.call(std::move(request)));
  if (reply.status != 200) return std::unexpected(error_of(reply, what));
  auto answer = nlohmann::ordered_json::parse(reply.body, nullptr, false);
  if (!answer.is_object())
    return fail(Code::kProtocol, "the server is not a kraken node; check the address and port in --host");
  return answer;
}

Result<> post_for_lines(Caller& caller, const Target& target, std::string path, const std::string& end,
                        const std::function<void(const json&)>& each) {
  http::ClientRequest request;
  request.method = http::Method::kPost;
  request.host = target.host;
  request.port = target.port;
  request.target = std::move(path);
  // Where there is much to look at and little to say nothing comes for a while.
  request.timeout = std::chrono::minutes(5);
  request.idle_timeout = std::chrono::minutes(5);
  std::string text;
  std::string error = "the node's response ended early; run the command again";
  const auto reply = caller.fetch(std::move(request), [&](std::string_view bytes) -> Result<> {
    text += bytes;
    std::size_t from = 0;
    for (std::size_t at = text.find('\n'); at != std::string::npos; at = text.find('\n', from)) {
      const json said = json::parse(text.begin() + static_cast<std::ptrdiff_t>(from),
                                    text.begin() + static_cast<std::ptrdiff_t>(at), nullptr, false);
      from = at + 1;
      if (!said.is_object())
        return fail(Code::kProtocol, "the server is not a kraken node; check the address and port in --host");
      error = said.value("error", said.contains(end) ? "" : error);
      if (!said.contains("error")) each(said);
    }
    text.erase(0, from);
    return {};
  });
  if (!reply) return std::unexpected(reply.error());
  if (reply->status != 200) return std::unexpected(error_of(*reply, target.host));
  if (!error.empty()) return fail(Code::kUnavailable, "{}", error);
  return {};
}

}  // namespace kraken::tools
