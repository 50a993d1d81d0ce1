#include "tools/json_lines.h"

#include <nlohmann/json.hpp>

namespace kraken::tools {

Result<nlohmann::ordered_json> call_for_object(Caller& caller, http::ClientRequest request, std::string_view what) {
  KR_TRY(const Reply reply, caller.call(std::move(request)));
  if (reply.status != 200) return std::unexpected(error_of(reply, what));
  auto answer = nlohmann::ordered_json::parse(reply.body, nullptr, false);
  if (!answer.is_object())
    return fail(Code::kProtocol, "the server is not a kraken node; check the address and port in --host");
  return answer;
}

}  // namespace kraken::tools
