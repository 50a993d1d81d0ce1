#include <algorithm>
#include <array>
#include <string>

#include <nlohmann/json.hpp>

#include "config/load.h"
#include "config/entry_schemas.h"
#include "config/exposure.h"
#include "config/expression.h"
#include "config/options.h"
#include "config/shared.h"
#include "config/stock.h"
#include "src/core/digest.h"

namespace kraken::config {
namespace {

using json = nlohmann::ordered_json;

template <class C>
Tree printed_tree(const C& config, const std::vector<Option<C>>& options) {
  Tree tree;
  for (const Option<C>& option : options) tree.at_path(option.path) = option.get(config);
  return tree;
}

std::string cell(std::string text) {
  std::string out;
  for (const char c : text) {
    if (c == '|') out += '\\';
    out += c;
  }
  return out;
}

std::string default_text(const Tree& tree) {
  switch (tree.kind) {
    case Tree::Kind::kScalar: return tree.scalar.empty() ? "" : "`" + tree.scalar + "`";
    case Tree::Kind::kMap: {
      std::string out;
      for (const auto& [key, value] : tree.map) out += (out.empty() ? "" : ", ") + key + ": " + value.scalar;
      return out.empty() ? "" : "`{" + out + "}`";
    }
    default: return "";
  }
}

template <class C>
void page_of(std::string& out, const std::vector<Option<C>>& options) {
  const C defaults;
  std::string section;
  for (const Option<C>& option : options) {
    const std::string head = option.path.substr(0, option.path.find('.'));
    if (head != section) {
      section = head;
      out += "\n### `" + head + "`\n\n| Key | Type | Default | Description |\n|---|---|---|---|\n";
    }
    std::string kind(kind_name(option.kind));
    if (const std::string range = option.range(); !range.empty()) {
      kind += option.kind == Kind::kChoice ? " " + range : ", " + range;
    }
    std::string meaning = option.meaning;
    if (!option.when.empty()) meaning += " *Change it when:* " + option.when + ".";
    if (option.reloads) meaning += " *Reloadable.*";
    out += fmt::format("| `{}` | {} | {} | {} |\n", option.path, cell(kind), cell(default_text(option.get(defaults))), cell(meaning));
  }
}

nlohmann::ordered_json schema_of(Kind kind, std::uint64_t least, std::uint64_t most, const std::vector<std::string>& choices) {
  switch (kind) {
    case Kind::kBoolean: return {{"type", "boolean"}};
    case Kind::kInteger:
    case Kind::kPort: return {{"type", "integer"}, {"minimum", least}, {"maximum", most}};
    case Kind::kDuration:
    case Kind::kBytes:
    case Kind::kBits: return {{"type", json::array({"string", "integer"})}};
    case Kind::kChoice: return {{"type", "string"}, {"enum", choices}};
    case Kind::kList: return {{"type", "array"}, {"items", {{"type", "string"}}}};
    case Kind::kFiles:
      return {{"type", "array"}, {"items", {{"type", json::array({"string", "object"})}, {"properties", {{"path", {{"type", "string"}}}}}}}};
    case Kind::kHashstate:
      return {{"type", "object"},
              {"additionalProperties",
               {{"type", "object"},
                {"properties", {{"label", {{"type", "string"}}}, {"weight", {{"type", "integer"}, {"minimum", 1}}}}},
                {"required", json::array({"label"})},
                {"additionalProperties", false}}}};
    case Kind::kPieceLengths:
      return {{"type", "object"}, {"additionalProperties", {{"type", json::array({"string", "integer"})}}}};
    case Kind::kLocation: return {{"type", json::array({"string", "object"})}};
    default: return {{"type", "string"}};
  }
}

template <class C>
std::string schema(const std::string& title, const std::vector<Option<C>>& options) {
  json root{{"$schema", "https://json-schema.org/draft/2020-12/schema"},
            {"title", title},
            {"type", "object"},
            {"properties", {{"extends", {{"type", "string"}, {"description", "Base configuration file that this file overrides."}}}}},
            {"patternProperties", {{"^x-", json::object()}}},
            {"additionalProperties", false}};
  const C defaults;
  for (const Option<C>& option : options) {
    json* at = &root;
    std::string_view rest = option.path;
    for (std::size_t dot = rest.find('.'); dot != std::string_view::npos; dot = rest.find('.')) {
      json& child = (*at)["properties"][std::string(rest.substr(0, dot))];
      if (child.is_null()) child = {{"type", "object"}, {"properties", json::object()}, {"additionalProperties", false}};
      at = &child;
      rest.remove_prefix(dot + 1);
    }
    json leaf = entry_schema(option.path, option.kind).value_or(schema_of(option.kind, option.least, option.most, option.choices));
    const bool needs_unit = (option.kind == Kind::kDuration || option.kind == Kind::kBytes) && !has_stock_unit(option.path);
    if (needs_unit) leaf["maximum"] = 0;  // of a number; it does not apply to text
    leaf["description"] = option.meaning;
    if (const Tree value = option.get(defaults); value.kind == Tree::Kind::kScalar && !value.scalar.empty()) {
      if (option.kind == Kind::kBoolean) {
        leaf["default"] = value.scalar == "true";
      } else if (option.kind == Kind::kInteger || option.kind == Kind::kPort) {
        leaf["default"] = std::stoull(value.scalar);
      } else {
        leaf["default"] = value.scalar;
      }
    }
    (*at)["properties"][std::string(rest)] = std::move(leaf);
  }
  return root.dump(2) + "\n";
}

/// Services such as Slack and Jenkins put a webhook's token in its path or query.
std::string without_secrets(std::string url) {
  const std::size_t host = url.find("//") + 2, path = url.find_first_of("/?#", host);
  if (path != url.npos && url.substr(path) != "/") url.replace(path, url.npos, "/***");
  return url;
}

}  // namespace

std::string print(const NodeConfig& config) {
  // Not in the option's getter, because shared_values must keep agreeing with other releases.
  NodeConfig shown = config;
  for (NotifiedEndpoint& endpoint : shown.notifications.endpoints) endpoint.url = without_secrets(endpoint.url);
  // Uber Kraken's lists are printed as `match`, where an expression says where it starts.
  for (auto* remotes : {&shown.remotes, &shown.build_index.remotes})
    for (Remote& remote : *remotes)
      for (std::string& expression : remote.match)
        if (!check_search_expression(expression)) expression = ".*(?:" + expression + ")";
  Tree tree = printed_tree(shown, node_options());
  drop_implied(tree, config);
  return to_yaml(tree);
}

std::string print(const AgentConfig& config) { return to_yaml(printed_tree(config, agent_options())); }

std::map<std::string, std::string> shared_values(const NodeConfig& config) {
  static constexpr std::array kSharedKeys{"access.issuers", "access.rules", "backends", "backup.schedule", "build_index.backends", "build_index.remotes",
                                          "gc.hold", "hashring.hash", "hashring.max_replica", "metainfogen.piece_lengths", "notifications.endpoints",
                                          "origin.backends", "p2p.access", "protect", "registry.mirrors", "registry.names", "registry.passthrough", "registry.sparse_indexes", "remotes", "retention"};
  std::map<std::string, std::string> values{{"access", config.access.is_on() ? "on" : "off"}};
  for (const Option<NodeConfig>& option : node_options()) {
    if (std::find(kSharedKeys.begin(), kSharedKeys.end(), option.path) == kSharedKeys.end()) continue;
    const Tree value = option.get(config);
    if (value.kind == Tree::Kind::kScalar) {
      values[option.path] = value.scalar;
    } else if (!value.list.empty() || !value.map.empty()) {
      Tree document;
      document.at_path(option.path) = value;
      values[option.path] = "checksum " + Digest::of(to_yaml(document)).hex().substr(0, 8);
    }
  }
  return values;
}

std::string reference_page() {
  std::string out =
      "# Configuration reference\n\n"
      "<!-- Generated by `kraken config reference` from config/options.cc. Do not edit. -->\n\n"
      "Each process reads one YAML file. Validate it with `kraken config check FILE`.\n\n"
      "- **Editors** complete and check keys with the JSON Schema. Run `kraken config schema node > node.schema.json`, and begin the file with `# yaml-language-server: $schema=node.schema.json`.\n"
      "- **Layering.** `extends: base.yaml` loads a base file, and `--secrets FILE` overrides both. Maps merge; lists and scalars replace.\n"
      "- **Environment variables.** `${NAME}` expands a variable, which must be set and not empty. `${NAME:-text}` supplies a default, `${NAME:-}` allows an empty value, and `$${` is a literal `${`.\n"
      "- **Durations** are written `300ms`, `5s`, `1h30m` or `1d`. `M` is refused, because it may mean minutes or months.\n"
      "- **Sizes** are written `4MB` or `10GB`, in powers of 1024 (`10GiB` is the same). **Rates** are written `200Mbit`, in powers of 1000.\n"
      "- **Units** are required in durations and sizes, except for `0`. Uber Kraken's own keys also take round numbers of nanoseconds and bytes.\n"
      "- **Regular expressions** are RE2. A `*` after a literal character is refused: write `v.*`, not `v*`. Uber Kraken's `namespace` and lists of remotes take any valid expression.\n"
      "- **Secrets** go in quotes, in a variable or in a file, never in an address. They leave the host only over TLS, unless their entry has `plaintext: true`.\n"
      "- **Case** is otherwise ignored in units, host names and enumerated values.\n"
      "- **Anchors.** Top-level keys that start with `x-` are ignored, so they can hold anchors for `<<: *name`.\n"
      "- **Unknown keys** are errors. Uber Kraken keys that have no effect here produce a warning.\n"
      "- **One verdict.** A file that fails `kraken config check` neither starts a process nor is reloaded. That includes a second YAML document, an unclosed quote, `~/` and `$NAME`.\n"
      "- **Reloading.** SIGHUP applies the settings marked *Reloadable*. The others need a restart.\n\n"
      "## `kraken node`\n";
  page_of(out, node_options());
  out += "\n## `kraken agent`\n";
  page_of(out, agent_options());
  return out;
}

std::string node_schema() { return schema("kraken node", node_options()); }

std::string agent_schema() { return schema("kraken agent", agent_options()); }

}  // namespace kraken::config
