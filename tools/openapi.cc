#include "tools/openapi.h"

#include <fmt/format.h>

#include <boost/core/demangle.hpp>
#include <cctype>
#include <typeinfo>

#include "http/headers.h"
#include "src/api/messages/common.h"
#include "src/api/messages/retention.h"
#include "src/api/messages/teams.h"
#include "src/api/teams.h"
#include "src/base/build_info.h"
#include "src/base/json_fields.h"
#include "src/base/text.h"
#include "tools/ports.h"

namespace kraken::tools {
namespace {

using json_fields::Json;

/// Returns "TeamsUsage" for kraken::teams::Usage, and "Tag" for kraken::api::Tag.
std::string schema_name(const std::type_info& type) {
  const std::string qualified = boost::core::demangle(type.name());
  std::string name;
  for (std::string_view word : split(qualified, ':')) {
    if (word == "upkeep") word = "tasks";  // generated clients name their classes after the published schemas
    if (!word.empty() && word != "kraken" && word != "api")
      name += upper_case(word.substr(0, 1)).append(word.substr(1));
  }
  std::erase_if(name, [](unsigned char c) { return std::isalnum(c) == 0; });
  return name;
}

/// Follows json_fields::encode, and adds each message to `named`. Without a format, generators give a number 32 bits.
template <class T>
Json schema_of(Json& named) {
  if constexpr (std::is_same_v<T, bool>) {
    return {{"type", "boolean"}};
  } else if constexpr (std::is_integral_v<T>) {
    return {{"type", "integer"}, {"format", "int64"}};
  } else if constexpr (std::is_floating_point_v<T>) {
    return {{"type", "number"}, {"format", "double"}};
  } else if constexpr (std::is_same_v<T, WallTime>) {
    return {{"type", "string"}, {"format", "date-time"}};
  } else if constexpr (std::is_same_v<T, std::string> || requires(T value) { value.str(); }) {
    return {{"type", "string"}};
  } else if constexpr (requires(T value) { value.has_value(); }) {
    Json schema = schema_of<typename T::value_type>(named);
    if (schema.contains("$ref")) return {{"anyOf", Json::array({schema, Json{{"type", "null"}}})}};
    schema["type"] = Json::array({schema["type"], "null"});
    return schema;
  } else if constexpr (json_fields::Keyed<T>) {
    return {{"type", "object"}, {"additionalProperties", schema_of<typename T::value_type::second_type>(named)}};
  } else if constexpr (requires(T value) { value.begin(); }) {
    return {{"type", "array"}, {"items", schema_of<typename T::value_type>(named)}};
  } else {
    Json schema{{"type", "object"}, {"properties", Json::object()}, {"required", Json::array()}};
    const T message{};
    message.fields([&]<class Member>(const char* key, const Member&, Presence presence = Presence::kSparse) {
      schema["properties"][key] = schema_of<Member>(named);
      if (presence == Presence::kRequired) schema["required"].push_back(key);
    });
    const std::string name = schema_name(typeid(T));
    named[name] = std::move(schema);
    return {{"$ref", "#/components/schemas/" + name}};
  }
}

bool has_word(std::string_view words, std::string_view word) {
  return fmt::format(" {} ", words).contains(fmt::format(" {} ", word));
}

Json content_of(const char* type, Json schema) { return {{type, {{"schema", std::move(schema)}}}}; }

Json server(int port) {
  return {{"url", fmt::format("https://{{node}}:{}", port)}, {"variables", {{"node", {{"default", "localhost"}}}}}};
}

class Document {
 public:
  /// `used`: the parameters that this operation reads, separated by spaces; empty: all of its message.
  /// `needed`: those that it requires although other operations with that message do not.
  template <class Parameters, class Response, class Body>
  Json& add(const char* id, const api::Typed<Parameters, Response, Body>& route, const char* summary,
            std::string_view used = {}, std::string_view needed = {}) {
    std::string path(route.path);
    std::erase(path, '.');
    std::ranges::replace(path, '<', '{');
    std::ranges::replace(path, '>', '}');
    Json operation{{"operationId", id}, {"summary", summary}, {"parameters", Json::array()}};
    if constexpr (!std::is_void_v<Parameters>) {
      const Parameters parameters{};
      parameters.fields([&]<class Member>(const char* name, const Member&, Presence presence = Presence::kSparse) {
        const bool is_in_path = path.contains(fmt::format("{{{}}}", name));
        if (!is_in_path && !used.empty() && !has_word(used, name)) return;
        operation["parameters"].push_back(
            {{"name", name},
             {"in", is_in_path ? "path" : "query"},
             {"required", is_in_path || presence == Presence::kRequired || has_word(needed, name)},
             {"schema", schema_of<Member>(schemas)}});
      });
    }
    if constexpr (api::HasFields<Body>)
      operation["requestBody"] = {{"required", true},
                                  {"content", content_of("application/json", schema_of<Body>(schemas))}};
    operation["responses"] = {
        {"200", {{"description", "Done"}, {"content", content_of("application/json", schema_of<Response>(schemas))}}},
        {"default",
         {{"description", "An error, as one sentence"},
          {"content", content_of("text/plain", schema_of<std::string>(schemas))}}}};
    if (!route.ports.overlaps({api::kRegistryPort, api::kTeamsPort}))
      operation["servers"] = Json::array({server(Ports().admin)});
    const std::string method = lower_case(http::name_of(api::Request(route).method));
    return paths[path][method] = std::move(operation);
  }

  Json paths = Json::object();
  Json schemas = Json::object();
};

}  // namespace

std::string openapi_document() {
  using api::kCatalog, api::kPermissions, api::kPreheat, api::kTeams;
  Document all;
  all.add("listRepositories", kCatalog.repositories, "List repositories", "q after limit");
  all.add("listTags", kCatalog.tags, "List the tags of a repository");
  all.add("getRepositorySize", kCatalog.size, "Count what a repository stores");
  all.add("getStoredName", kCatalog.stored_name, "Translate HOST/NAME into the name that the other operations take");
  all.add("getTag", kCatalog.tag, "Show a tag, given as REPOSITORY:TAG", " ");
  all.add("setTag", kCatalog.set_tag, "Point a tag at a digest or another tag, or revert it");
  all.add("deleteTag", kCatalog.remove_tag, "Delete a tag", "if_revision");
  all.add("getTagHistory", kCatalog.history, "List the earlier values of a tag", " ");
  all.add("listPermissions", kPermissions.list, "List users, groups and permissions");
  // Some generators leave out an operation whose body can only be text/plain.
  Json hash = content_of("text/plain", schema_of<std::string>(all.schemas));
  hash.update(content_of("application/octet-stream", {{"type", "string"}, {"format", "binary"}}));
  all.add("putUser", kPermissions.put_user, "Create a user, or with `replace` change the password", "",
          "name")["requestBody"] = {
      {"description", "The bcrypt hash of the password"}, {"required", true}, {"content", hash}};
  all.add("deleteUser", kPermissions.remove_user, "Delete a user");
  all.add("addMember", kPermissions.add_member, "Add a subject to a group", "", "name who");
  all.add("removeMember", kPermissions.remove_member, "Remove a subject from a group", "", "name who");
  all.add("grant", kPermissions.grant, "Grant comma-separated permissions", "", "to repositories may");
  all.add("revoke", kPermissions.revoke, "Revoke permissions, or without `may` all", "", "to repositories");
  all.add("applyPolicy", kTeams.apply_policy, "Apply or remove policy documents, all or none");
  all.add("exportPolicy", kTeams.export_policy, "Export the policy documents, and list all entries");
  all.add("listTokens", kTeams.tokens, "List robot tokens");
  all.add("createToken", kTeams.create_token, "Create a robot token", "name may on ttl", "name may on");
  all.add("rotateToken", kTeams.rotate_token, "Give a robot token a new secret", "name ttl overlap", "name");
  all.add("deleteToken", kTeams.remove_token, "Delete a robot token", "name", "name");
  all.add("getUsage", kTeams.usage, "Show storage, quotas and the last hour's pushes", "repositories");
  all.add("setQuota", kTeams.set_quota, "Set a quota, such as 500GB", "", "repositories size");
  all.add("deleteQuota", kTeams.remove_quota, "Remove a quota", "repositories", "repositories");
  all.add("listRetentionRules", kTeams.retention_rules, "List the stored retention rules");
  all.add("setRetentionRule", kTeams.set_retention, "Store a retention rule, or with `replace` change one");
  all.add("deleteRetentionRule", kTeams.remove_retention, "Remove a stored retention rule", "repositories");
  all.add("listPreheats", kPreheat.list, "List recent preheat jobs");
  all.add("startPreheat", kPreheat.start, "Start a preheat job");
  all.add("getPreheat", kPreheat.get, "Show a preheat job");
  all.add("cancelPreheat", kPreheat.cancel, "Cancel a preheat job");
  const Json document{
      {"openapi", "3.1.0"},
      {"info", {{"title", "Kraken administration"}, {"version", build_version()}}},
      {"servers", Json::array({server(Ports().balanced), server(Ports().admin)})},
      {"security",
       Json::array({{{"password", Json::array()}}, {{"token", Json::array()}}, {{"certificate", Json::array()}}})},
      {"paths", all.paths},
      {"components",
       {{"schemas", all.schemas},
        {"securitySchemes",
         {{"password", {{"type", "http"}, {"scheme", "basic"}}},
          {"token", {{"type", "http"}, {"scheme", "bearer"}}},
          {"certificate", {{"type", "mutualTLS"}}}}}}}};
  return document.dump(2) + "\n";
}

}  // namespace kraken::tools
