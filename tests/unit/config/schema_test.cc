// Gives every key of the JSON Schemas a value of each type, and compares the verdicts of the schema and the loader.
//
// The probe stands alone on line 2 of a file that is otherwise incomplete. So an error on that line concerns the probe,
// and all other errors are disregarded.

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <nlohmann/json.hpp>
#include <set>

#include "config/load.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using Json = nlohmann::json;

/// The text around a value in a file.
struct Position {
  std::string before = {};
  std::string key = {};  // It includes the colon, and is empty for an item of a list.
  std::string after = {};

  Position at_key(const std::string& name) const { return {before + key + "{", "\"" + name + "\": ", "}" + after}; }
  Position at_item() const { return {before + key + "[", "", "]" + after}; }
  std::string file_with(const Json& value) const { return before + "\n" + key + value.dump() + "\n" + after; }
};

std::string type_of(const Json& value) { return value.is_number() ? "integer" : value.type_name(); }

bool has_type(const Json& form, const std::string& type) {
  const Json& types = form.at("type");
  return types.is_array() ? std::count(types.begin(), types.end(), Json(type)) > 0 : types == Json(type);
}

/// Judges a probe by one form. The content of lists and open maps is left to the probes inside them.
bool form_accepts(const Json& form, const Json& value) {
  if (!has_type(form, type_of(value))) return false;
  if (value.is_object()) return form.at("additionalProperties").is_object();
  if (form.contains("pattern")) return value.get<std::string>().contains("${");
  if (form.contains("enum")) return std::count(form.at("enum").begin(), form.at("enum").end(), value) > 0;
  if (!value.is_number()) return true;
  const auto number = value.get<std::int64_t>();
  return number >= form.value("minimum", number) && number <= form.value("maximum", number);
}

/// Returns values of each type, among which every key finds one that it accepts.
std::vector<Json> samples_for(const Json& schema, const std::vector<Json>& forms) {
  std::vector<Json> samples = Json::parse(R"([true, "a", ".*", "1s", "4MB", "1Gbit", "https://a", "user:a",
      0, 4194304, 1000000000, -1, ["a"], {"unknown": "a"}])")
                                  .get<std::vector<Json>>();
  if (schema.contains("default")) samples.push_back(schema.at("default"));
  for (const Json& form : forms) {
    for (const Json& choice : form.value("enum", Json::array())) samples.push_back(choice);
    for (const char* const limit : {"minimum", "maximum"}) {
      if (!form.contains(limit)) continue;
      for (const int step : {-1, 0, 1}) samples.emplace_back(form.at(limit).get<std::int64_t>() + step);
    }
  }
  return samples;
}

class Comparison {
 public:
  using Loader = std::string (*)(const LoadOptions&);

  Comparison(const std::string& schema, Loader errors_of) : root_(Json::parse(schema)), errors_of_(errors_of) {
    root_.at("properties").erase("extends");  // It names a file, which would have to exist.
    descend(root_, Position());
  }

  std::size_t positions() const { return positions_; }
  bool has_visited(const std::string& section) const { return visited_.contains(section); }

 private:
  bool loader_accepts(const Position& position, const Json& value) const {
    LoadOptions options;
    options.file = folder_.path() / "probe.yaml";
    std::ofstream(options.file) << position.file_with(value);
    return !errors_of_(options).contains("probe.yaml:2:");
  }

  void visit(const Json& schema, const Position& position) {
    std::vector<Json> forms;
    std::vector<Json> unvisited;
    for (const Json& form : schema.value("anyOf", Json::array({schema}))) {
      const std::string reference = form.value("$ref", "");
      const std::string name = reference.substr(reference.rfind('/') + 1);
      forms.push_back(name.empty() ? form : root_.at("$defs").at(name));
      if (name.empty() || visited_.insert(name).second) unvisited.push_back(forms.back());
    }
    ++positions_;
    if (!forms.front().contains("type")) {
      for (const Json& value : samples_for(schema, forms))
        EXPECT_TRUE(loader_accepts(position, value)) << "only the schema accepts " << position.file_with(value);
      return;
    }
    compare(samples_for(schema, forms), forms, position);
    for (const Json& form : unvisited) descend(form, position);
  }

  void descend(const Json& form, const Position& position) {
    if (form.contains("items")) visit(form.at("items"), position.at_item());
    if (form.contains("properties")) {
      for (const auto& property : form.at("properties").items())
        visit(property.value(), position.at_key(property.key()));
    } else if (form.contains("additionalProperties")) {
      visit(form.at("additionalProperties"), position.at_key("0"));
    }
  }

  void compare(const std::vector<Json>& samples, const std::vector<Json>& forms, const Position& position) const {
    const auto schema_accepts = [&forms](const Json& value) {
      return std::ranges::any_of(forms, [&value](const Json& form) { return form_accepts(form, value); });
    };
    std::set<std::string> offered;
    std::set<std::string> taken;
    for (const Json& value : samples) {
      // The loader sees only text, so a number or a boolean also counts as the string that spells it.
      const bool is_bare = value.is_number() || value.is_boolean();
      if (!schema_accepts(value) && !(is_bare && schema_accepts(Json(value.dump())))) {
        EXPECT_FALSE(loader_accepts(position, value)) << "only the loader accepts " << position.file_with(value);
      } else if (schema_accepts(value) && value.is_primitive()) {
        // The schema does not know the grammar of strings, so one accepted value of each type is enough.
        offered.insert(type_of(value));
        if (!taken.contains(type_of(value)) && loader_accepts(position, value)) taken.insert(type_of(value));
      }
    }
    EXPECT_EQ(taken, offered) << "only the schema accepts a type in " << position.file_with("VALUE");
  }

  test::TemporaryFolder folder_;
  Json root_;
  Loader errors_of_;
  std::set<std::string> visited_;
  std::size_t positions_ = 0;
};

template <auto kLoad>
std::string load_errors(const LoadOptions& options) {
  const auto loaded = kLoad(options);
  return loaded ? "" : loaded.error().detail;
}

TEST(SchemaAndLoader, AgreeOnEveryKeyOfANode) {
  const Comparison comparison(node_schema(), load_errors<load_node>);
  EXPECT_GT(comparison.positions(), 400U);
  for (const char* section : {"s3_backend", "shadow_backend", "remote", "tag_rule", "issuer", "webhook_endpoint"})
    EXPECT_TRUE(comparison.has_visited(section)) << section;
}

TEST(SchemaAndLoader, AgreeOnEveryKeyOfAnAgent) {
  EXPECT_GT(Comparison(agent_schema(), load_errors<load_agent>).positions(), 80U);
}

}  // namespace
}  // namespace kraken::config
