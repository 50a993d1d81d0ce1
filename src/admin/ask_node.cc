#include "src/admin/ask_node.h"

#include <nlohmann/json.hpp>

#include "http/client.h"
#include "http/errors.h"

namespace kraken::admin {
namespace {

constexpr std::size_t kAnswerBytesMax = 8 << 20;
constexpr Duration kPatience = std::chrono::seconds(5);

}  // namespace

http::ClientRequest request_for(const std::string& label, const ring::Address& address, std::string target,
                                Duration patience) {
  http::ClientRequest request;
  request.host = address.host;
  request.port = address.port;
  request.target = address.by_way ? blobs::passed_on(label, target) : std::move(target);
  request.dial_timeout = std::chrono::seconds(1);
  request.timeout = patience;
  request.idle_timeout = patience;
  return request;
}

net::Task<nlohmann::ordered_json> ask_node(http::Client& client, ring::Addresses addresses, std::string label,
                                           http::Method method, std::string target) {
  const auto address = addresses(label);
  if (!address) co_return fail(Code::kUnavailable, "the address of node {} is unknown", label);
  http::ClientRequest request = request_for(label, *address, std::move(target), kPatience);
  request.method = method;
  KR_CO_TRY(http::ClientResponse response, co_await client.send(std::move(request)));
  KR_CO_TRY(const std::string body, co_await response.read_all(kAnswerBytesMax));
  if (response.status != 200) co_return std::unexpected(http::error_from(response.status, body, "node " + label));
  auto answer = nlohmann::ordered_json::parse(body, nullptr, false);
  if (!answer.is_object()) co_return fail(Code::kProtocol, "node {} returned invalid JSON", label);
  co_return answer;
}

}  // namespace kraken::admin
