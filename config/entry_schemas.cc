#include "config/entry_schemas.h"

#include <sstream>

namespace kraken::config {
namespace {

using json = nlohmann::ordered_json;

json typed(json type) { return {{"type", std::move(type)}}; }
json text() { return typed("string"); }
json text_or_number() { return typed(json::array({"string", "integer"})); }
json duration_schema() { return {{"type", json::array({"string", "integer"})}, {"maximum", 0}}; }  // only 0 has no unit
json list_of(json item) { return {{"type", "array"}, {"items", std::move(item)}}; }
json texts() { return {{"type", json::array({"array", "string"})}, {"items", text()}}; }
json map_of(json value) { return {{"type", "object"}, {"additionalProperties", std::move(value)}}; }

/// `text_keys`: separated by spaces.
json object(const std::string& text_keys, json others = json::object()) {
  std::istringstream keys(text_keys);
  for (std::string key; keys >> key;) others[key] = text();
  return {{"type", "object"}, {"properties", std::move(others)}, {"additionalProperties", false}};
}

json keep() { return object("", {{"newest", typed("integer")}, {"pushed_within", text()}, {"pulled_within", text()}}); }

json remote() {
  const json file = object("path");
  const json client = object("", {{"disabled", typed("boolean")}, {"cert", file}, {"key", file}, {"passphrase", file}});
  const json security = object("credsStore", {{"basic", object("username password password_file identitytoken")},
                                              {"realms", texts()},
                                              {"tls", object("ca name", {{"client", client}})}});
  return object("address", {{"type", {{"enum", {"kraken", "registry", "stock"}}}},
                            {"match", texts()},
                            {"deletes", typed("boolean")},
                            {"plaintext", typed("boolean")},
                            {"allow_redirect", texts()},
                            {"security", security}});
}

json backend() {
  const json flag = typed("boolean");
  const json bandwidth = object("", {{"enable", flag},
                                     {"enabled", flag},
                                     {"egress_bits_per_sec", text_or_number()},
                                     {"ingress_bits_per_sec", text_or_number()},
                                     {"token_size", text_or_number()}});
  json by_type = map_of(typed(json::array({"object", "null"})));
  by_type["properties"]["name_path"] = text();
  json entry = object("namespace name", {{"backend", by_type},
                                         {"durable", flag},
                                         {"must_ready", flag},
                                         {"plaintext", flag},
                                         {"delete", {{"enum", {"tags", "all", "never"}}}},
                                         {"tls", object("ca cert key")},
                                         {"concurrency", typed("integer")},
                                         {"download_concurrency", typed("integer")},
                                         {"allow_redirect", texts()},
                                         {"bandwidth", bandwidth}});
  entry["required"] = {"namespace", "backend"};
  return entry;
}

}  // namespace

std::optional<json> entry_schema(std::string_view path, Kind kind) {
  if (kind == Kind::kBackends) return list_of(backend());
  if (kind == Kind::kRemotes) {
    json target = remote();  // or only its expressions
    target.update({{"type", json::array({"object", "array"})}, {"items", text()}});
    return map_of(target);
  }
  if (kind == Kind::kAccessRules) {
    json rule = object("", {{"repositories", list_of(text())}, {"to", list_of(text())}, {"may", list_of(text())}});
    rule["required"] = {"repositories", "to", "may"};
    return list_of(rule);
  }
  if (kind == Kind::kIssuers)
    return list_of(
        object("issuer audience jwks certificates user groups realm discovery ca token_file client_id client_secret "
               "scopes login_lifetime",
               {{"algorithms", list_of(text())}, {"claims", map_of(texts())}, {"group_map", map_of(texts())}}));
  if (path == "agent.local_users") return list_of(text_or_number());
  if (path == "retention")
    return list_of(object("", {{"repositories", texts()},
                               {"tags", list_of(object("match", {{"keep", keep()}}))},
                               {"untagged", object("", {{"keep", keep()}})}}));
  if (path == "protect") return list_of(object("tags", {{"repositories", texts()}, {"from", texts()}}));
  if (path == "notifications.endpoints")
    return list_of(object("name url", {{"headers", map_of(texts())},
                                       {"timeout", duration_schema()},
                                       {"threshold", typed("integer")},
                                       {"backoff", duration_schema()},
                                       {"pulls", typed("boolean")},
                                       {"plaintext", typed("boolean")},
                                       {"tls", object("ca cert key")},
                                       {"repositories", texts()},
                                       {"ignore", object("", {{"mediatypes", texts()}, {"actions", texts()}})}}));
  return std::nullopt;
}

}  // namespace kraken::config
