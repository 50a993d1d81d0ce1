#include "src/node/replication/event.h"

#include <nlohmann/json.hpp>

#include "config/host.h"
#include "http/url.h"
#include "src/base/rng.h"
#include "src/base/time_text.h"
#include "src/net/dial.h"

namespace kraken::replication {
namespace {

using json = nlohmann::ordered_json;

constexpr std::pair<std::string_view, std::string RequestInfo::*> kRequestFields[] = {
    {"id", &RequestInfo::id},         {"addr", &RequestInfo::address},         {"host", &RequestInfo::host},
    {"method", &RequestInfo::method}, {"useragent", &RequestInfo::user_agent}, {"actor", &RequestInfo::actor}};

/// `name` is HOST[:PORT]. Such a name means something else on another host.
bool is_local_name(const std::string& name) {
  const auto parsed = net::parse_host_port(name);
  const std::string& host = parsed ? parsed->host : name;
  return config::is_loopback(host) || config::is_every_address(host);
}

/// Receivers build the image's name from `host`, so it is the registry's unless the request has a better one.
json request_json(const Event& event, const std::string& own_host) {
  const RequestInfo& request = event.request;
  const char* const method = event.action == Action::kPush ? "PUT" : event.action == Action::kPull ? "GET" : "DELETE";
  const bool is_usable = !request.host.empty() && (!is_local_name(request.host) || is_local_name(own_host));
  json out{{"id", request.id.empty() ? event.id : request.id},
           {"host", is_usable ? request.host : own_host},
           {"method", request.method.empty() ? method : request.method},
           {"useragent", request.user_agent}};
  if (!request.address.empty()) out["addr"] = request.address;
  if (!request.agent.empty()) out["agent"] = request.agent;
  return out;
}

std::string utc_timestamp(WallTime time) {
  const auto milliseconds = time.time_since_epoch() / std::chrono::milliseconds(1);
  return fmt::format("{}.{:03}Z", format_time(time, TimeForm::kDateTime), milliseconds % 1000);
}

json target_of(const Event& event, const std::string& address) {
  json target{{"digest", event.digest.str()}, {"repository", event.repository.str()}};
  if (event.tag) target["tag"] = event.tag->str();
  if (event.action == Action::kDelete) return target;
  if (event.media_type && !event.media_type->empty()) {
    target["mediaType"] = *event.media_type;
    target["size"] = target["length"] = event.size;
  }
  target["url"] = fmt::format("{}/v2/{}/manifests/{}", address, event.repository, event.digest);
  return target;
}

}  // namespace

std::string_view name(Action action) {
  switch (action) {
    case Action::kPush:
      return "push";
    case Action::kPull:
      return "pull";
    case Action::kDelete:
      break;
  }
  return "delete";
}

std::string encode_request(const RequestInfo& request) {
  std::string out;
  for (const auto& [key, field] : kRequestFields)
    if (!(request.*field).empty())
      out += fmt::format("{}{}={}", out.empty() ? '\n' : '&', key, http::query_escape(request.*field));
  return out;
}

RequestInfo decode_request(std::string_view target) {
  RequestInfo request;
  if (!target.contains('\n')) return request;
  for (const auto& [found, value] : http::parse_query(target.substr(target.find('\n') + 1)))
    for (const auto& [key, field] : kRequestFields)
      if (key == found) request.*field = value;
  return request;
}

Sender sender_of(const std::vector<std::string>& names, const std::string& host, std::uint16_t port, bool has_tls) {
  const std::string node = config::host_with_port(host, port);
  const auto name = std::ranges::find_if_not(names, is_local_name);
  if (name == names.end()) return {(has_tls ? "https://" : "http://") + node, node};
  // Without a port, clients use 443, where a proxy may have the certificate.
  const auto parsed = net::parse_host_port(*name);
  return {(has_tls || !parsed || parsed->port == 443 ? "https://" : "http://") + *name, node};
}

std::string envelope_of(std::span<const Event> events, const Sender& sender) {
  const std::string& address = sender.registry;
  static const std::string instance = fmt::format("{:016x}", random_seed());
  const std::string own_host = address.substr(address.find("//") + 2);
  json told = json::array();
  for (const Event& event : events) {
    json actor = json::object();
    if (!event.request.actor.empty()) actor["name"] = event.request.actor;
    told.push_back({{"id", event.id},
                    {"timestamp", utc_timestamp(event.happened)},
                    {"action", name(event.action)},
                    {"target", target_of(event, address)},
                    {"request", request_json(event, own_host)},
                    {"actor", std::move(actor)},
                    {"source", {{"addr", sender.node}, {"instanceID", instance}}}});
  }
  return json{{"events", std::move(told)}}.dump(-1, ' ', false, json::error_handler_t::replace);
}

}  // namespace kraken::replication
