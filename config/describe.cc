// Derives the JSON Schemas and the reference page from the options and the `fields()` of their entries.

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <nlohmann/json.hpp>

#include "config/load.h"
#include "config/options.h"
#include "config/policy.h"
#include "config/stock.h"
#include "config/values.h"

namespace kraken::config {
namespace {

using Schema = nlohmann::ordered_json;

Schema schema_of_type(Schema type) {
  Schema schema;
  schema["type"] = std::move(type);
  return schema;
}

Schema closed_object() {
  Schema schema = schema_of_type("object");
  schema["properties"] = Schema::object();
  schema["additionalProperties"] = false;
  return schema;
}

/// Returns the place of a dotted key's schema, and adds the sections on the way there.
Schema& property_at(Schema& object, std::string_view key) {
  const std::size_t dot = key.find('.');
  Schema& property = object["properties"][std::string(key.substr(0, dot))];
  if (dot == std::string_view::npos) return property;
  if (property.is_null()) {
    property = closed_object();
    property["type"] = Schema::array({"object", "null"});
  }
  return property_at(property, key.substr(dot + 1));
}

/// A duration or a size needs a unit unless it is 0, or Uber Kraken has the key.
Schema quantity_schema(const Shape& shape, const std::string& path) {
  if (!has_stock_unit(path) && shape.range.least > 0) return schema_of_type("string");
  Schema schema = schema_of_type(Schema::array({"string", "integer"}));
  if (!has_stock_unit(path)) schema["maximum"] = 0;
  return schema;
}

Schema scalar_schema(const Shape& shape, const std::string& path) {
  Schema schema = schema_of_type("string");
  switch (shape.kind) {
    case Kind::kBoolean:
      return schema_of_type("boolean");
    case Kind::kDuration:
    case Kind::kBytes:
      return quantity_schema(shape, path);
    case Kind::kBits:
    case Kind::kTextOrNumber:
      return schema_of_type(Schema::array({"string", "integer"}));
    case Kind::kInteger:
    case Kind::kPort:
      schema["type"] = "integer";
      schema["minimum"] = shape.range.least;
      if (shape.range.most != Range::kOpen) schema["maximum"] = shape.range.most;
      return schema;
    case Kind::kChoice:
      schema["enum"] = shape.choices;
      return schema;
    default:
      return schema_of_type(Schema::array({"string", "number"}));  // The loader takes a number as its text.
  }
}

Schema variable_schema() {
  Schema schema = schema_of_type("string");
  schema["pattern"] = R"(\$\{.+\})";
  return schema;
}

bool refuses_most_strings(Kind kind) {
  return kind == Kind::kBoolean || kind == Kind::kInteger || kind == Kind::kPort || kind == Kind::kChoice;
}

Shape or_null(Shape shape) {
  shape.takes_null = true;
  return shape;
}

Schema default_of(Kind kind, const std::string& printed) {
  if (kind == Kind::kBoolean) return printed == "true";
  if (kind == Kind::kInteger || kind == Kind::kPort) return parse_integer(printed).value_or(0);
  return printed;
}

/// Builds the schema of one file, in which each named section is defined once.
class SchemaBuilder {
 public:
  template <class C>
  std::string build(const std::string& title, const std::vector<Option<C>>& options) {
    Schema root = closed_object();
    property_at(root, "extends") =
        of_key({.kind = Kind::kPath}, "", "Base configuration file that this file overrides.", "");
    const C defaults;
    for (const Option<C>& option : options)
      property_at(root, option.path) =
          of_key(or_null(option.shape()), option.path, option.meaning, option.get(defaults).scalar);
    return file_of(title, root);
  }

  std::string build(const std::string& title, const Shape& section) { return file_of(title, of_section(section, "")); }

 private:
  std::string file_of(const std::string& title, const Schema& object) const {
    Schema root;
    root["$schema"] = "https://json-schema.org/draft/2020-12/schema";
    root["title"] = title;
    root.update(object);
    root["patternProperties"]["^x-"] = Schema::object();
    if (!definitions_.empty()) root["$defs"] = definitions_;
    return root.dump(2) + "\n";
  }

  Schema of_key(const Shape& shape, const std::string& path, std::string_view help, const std::string& by_default) {
    Schema schema = of_value(shape, path);
    schema["description"] = std::string(help);
    if (!by_default.empty()) schema["default"] = default_of(shape.kind, by_default);
    return schema;
  }

  Schema of_value(const Shape& shape, const std::string& path) {
    if (shape.kind == Kind::kAny) return Schema::object();
    Schema forms = Schema::array();
    if (shape.kind != Kind::kNone) forms.push_back(scalar_schema(shape, path));
    if (refuses_most_strings(shape.kind)) forms.push_back(variable_schema());
    if (shape.item) {
      Schema list = schema_of_type("array");
      list["items"] = of_value(*shape.item, path);
      if (shape.items_max != Range::kOpen) list["maxItems"] = shape.items_max;
      forms.push_back(std::move(list));
    }
    if (shape.map_value) {
      Schema map = schema_of_type("object");
      map["additionalProperties"] = of_value(*shape.map_value, path);
      forms.push_back(std::move(map));
    }
    if (shape.keys) forms.push_back(shape.name.empty() ? of_section(shape, path) : reference_to(shape, path));
    if (shape.takes_null) forms.push_back(schema_of_type("null"));
    if (forms.size() == 1) return forms.front();
    Schema schema;
    schema["anyOf"] = std::move(forms);
    return schema;
  }

  Schema of_section(const Shape& shape, const std::string& path) {
    Schema object = closed_object();
    for (const Field& field : shape.keys()) {
      const Binding& binding = field.binding;
      const Shape forms = shape.skips_null ? or_null(binding.shape) : binding.shape;
      property_at(object, field.key) = of_key(forms, fmt::format("{}.{}", path, field.key), field.help,
                                              binding.is_set ? binding.printed.scalar : "");
      if (!binding.advice_if_missing.empty()) object["required"].push_back(std::string(field.key));
    }
    return object;
  }

  Schema reference_to(const Shape& shape, const std::string& path) {
    const std::string name(shape.name);
    if (!definitions_.contains(name)) {
      definitions_[name] = nullptr;  // The section may contain itself.
      Schema section = of_section(shape, path);
      definitions_[name] = std::move(section);
    }
    Schema reference;
    reference["$ref"] = "#/$defs/" + name;
    return reference;
  }

  Schema definitions_ = Schema::object();
};

std::string_view kind_name(Kind kind) {
  switch (kind) {
    case Kind::kAny:
      return "any";
    case Kind::kBoolean:
      return "true or false";
    case Kind::kInteger:
      return "number";
    case Kind::kPort:
      return "port";
    case Kind::kDuration:
      return "duration";
    case Kind::kBytes:
      return "size";
    case Kind::kBits:
      return "bits per second";
    case Kind::kPath:
      return "path";
    case Kind::kSecret:
      return "secret";
    case Kind::kChoice:
      return "one of";
    default:
      return "text";
  }
}

/// Returns, for example, "number, 1 to 4096" or "one of murmur3, sha256, md5".
std::string scalar_type_text(const Shape& shape) {
  const std::string name(kind_name(shape.kind));
  std::vector<std::string> choices = shape.choices;
  std::erase(choices, "");
  if (!choices.empty()) return fmt::format("{} {}", name, fmt::join(choices, ", "));
  const std::string least = format_quantity(shape.kind, shape.range.least);
  if (shape.range.most != Range::kOpen)
    return fmt::format("{}, {} to {}", name, least, format_quantity(shape.kind, shape.range.most));
  return shape.range.least == 0 ? name : fmt::format("{}, at least {}", name, least);
}

std::string default_text(const Tree& tree) {
  std::vector<std::string> pairs;
  for (const auto& [key, value] : tree.map) pairs.push_back(key + ": " + value.scalar);
  if (!pairs.empty()) return fmt::format("`{{{}}}`", fmt::join(pairs, ", "));
  return tree.scalar.empty() ? "" : "`" + tree.scalar + "`";
}

/// Writes the tables of the reference page.
class PageBuilder {
 public:
  template <class C>
  std::string options_of(const std::vector<Option<C>>& options) {
    const C defaults;
    std::string out;
    std::string section;
    for (const Option<C>& option : options) {
      const std::string head = option.path.substr(0, option.path.find('.'));
      if (head != section) out += table_head(head);
      section = head;
      std::string meaning = option.meaning;
      if (!option.when.empty()) meaning += " *Change it when:* " + option.when + ".";
      if (option.reloads) meaning += " *Reloadable.*";
      out += row(option.path, option.shape(), option.get(defaults), meaning);
    }
    return out;
  }

  std::string section(const Shape& shape) { return table_head(shape.name) + rows_below("", shape); }

  /// Returns a table for each named section to which a row links, also a row of these tables.
  std::string linked_sections() {
    std::string out;
    for (std::size_t i = 0; i < linked_.size(); ++i) out += section(Shape(linked_[i]));  // The list may grow meanwhile.
    return out;
  }

 private:
  static std::string table_head(std::string_view title) {
    return fmt::format("\n### `{}`\n\n| Key | Type | Default | Description |\n|---|---|---|---|\n", title);
  }

  std::string row(const std::string& key, const Shape& shape, const Tree& by_default, const std::string& meaning) {
    return fmt::format("| `{}` | {} | {} | {} |\n", key, type_text(shape), default_text(by_default),
                       boost::replace_all_copy(meaning, "|", "\\|"));
  }

  std::string rows_below(const std::string& prefix, const Shape& section) {
    std::string out;
    for (const Field& field : section.keys()) {
      const Binding& binding = field.binding;
      const std::string key = prefix + std::string(field.key);
      const std::string meaning =
          fmt::format("{}{}", field.help, binding.advice_if_missing.empty() ? "" : " *Required.*");
      out += row(key, binding.shape, Tree::text(binding.is_set ? binding.printed.scalar : ""), meaning);
      if (binding.shape.keys && binding.shape.name.empty()) out += rows_below(key + ".", binding.shape);
    }
    return out;
  }

  std::string type_text(const Shape& shape) {
    std::vector<std::string> forms;
    if (shape.kind != Kind::kNone && !shape.item) forms.push_back(scalar_type_text(shape));
    if (shape.keys) forms.push_back(shape.name.empty() ? "map" : link_to(shape));
    if (shape.item) forms.push_back(container_text("list", *shape.item));
    if (shape.map_value) forms.push_back(container_text("map", *shape.map_value));
    return fmt::format("{}", fmt::join(forms, " or "));
  }

  std::string container_text(const std::string& container, const Shape& content) {
    const std::string inner = type_text(content);
    return inner == "text" ? container : fmt::format("{} ({})", container, inner);
  }

  std::string link_to(const Shape& section) {
    if (!std::ranges::contains(linked_, section.name, &Shape::name)) linked_.push_back(section);
    return fmt::format("[`{0}`](#{0})", section.name);
  }

  std::vector<Shape> linked_;
};

Shape document_shape() { return EntryType<Document>{.name = "document", .declare = fields}.shape(); }

}  // namespace

std::string reference_page() {
  std::string out =
      "# Configuration reference\n\n"
      "<!-- Generated by `kraken config reference` from the declarations in config/. Do not edit. -->\n\n"
      "Each process reads one YAML file. Validate it with `kraken config check FILE`.\n\n"
      "- **Editors** complete and check keys with the JSON Schema. Run `kraken config schema node > node.schema.json`, "
      "and begin the file with `# yaml-language-server: $schema=node.schema.json`.\n"
      "- **Lists** of values also take a single value, as in `repositories: team/**`. Entries with keys of their own "
      "are [listed at the end](#entries).\n"
      "- **Layering.** `extends: base.yaml` loads a base file, and `--secrets FILE` overrides both. Maps merge; lists "
      "and scalars replace.\n"
      "- **Environment variables.** `${NAME}` expands a variable, which must be set and not empty. `${NAME:-text}` "
      "supplies a default, `${NAME:-}` allows an empty value, and `$${` is a literal `${`.\n"
      "- **Durations** are written `300ms`, `5s`, `1h30m` or `1d`. `M` is refused, because it may mean minutes or "
      "months.\n"
      "- **Sizes** are written `4MB` or `10GB`, in powers of 1024 (`10GiB` is the same). **Rates** are written "
      "`200Mbit`, in powers of 1000.\n"
      "- **Units** are required in durations and sizes, except for `0`. Uber Kraken's own keys also take round numbers "
      "of nanoseconds and bytes.\n"
      "- **Regular expressions** are RE2. A `*` after a literal character is refused: write `v.*`, not `v*`. Uber "
      "Kraken's `namespace` and lists of remotes take any valid expression.\n"
      "- **Secrets** go in quotes, in a variable or in a file, never in an address. They leave the host only over TLS, "
      "unless their entry has `plaintext: true`.\n"
      "- **Case** is otherwise ignored in units and host names, and in enumerated values outside the entries of a "
      "list.\n"
      "- **Anchors.** Top-level keys that start with `x-` are ignored, so they can hold anchors for `<<: *name`.\n"
      "- **Unknown keys** are errors. Uber Kraken keys that have no effect here produce a warning.\n"
      "- **One verdict.** A file that fails `kraken config check` neither starts a process nor is reloaded. That "
      "includes a second YAML document, an unclosed quote, `~/` and `$NAME`.\n"
      "- **Reloading.** SIGHUP applies the settings marked *Reloadable*. The others need a restart.\n\n"
      "## `kraken node`\n";
  PageBuilder page;
  out += page.options_of(node_options());
  out += "\n## `kraken agent`\n" + page.options_of(agent_options());
  out +=
      "\n## `kraken apply`\n\nThe keys of a [policy document](../guides/policy.md). `kraken config schema policy` "
      "prints "
      "their JSON Schema.\n" +
      page.section(document_shape());
  return out + "\n## Entries\n" + page.linked_sections();
}

std::string node_schema() { return SchemaBuilder().build("kraken node", node_options()); }

std::string agent_schema() { return SchemaBuilder().build("kraken agent", agent_options()); }

std::string document_schema() { return SchemaBuilder().build("kraken apply", document_shape()); }

}  // namespace kraken::config
