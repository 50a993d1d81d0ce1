#include "config/pitfalls.h"

#include <re2/re2.h>

namespace kraken::config {
namespace {

/// The rest of a sentence that starts with the key; empty if the value is unremarkable.
std::string rule_pitfall(const std::string& key, const std::string& value) {
  static const RE2 months(R"(\s*(\d{1,4})\s*M\s*)");
  static const RE2 glob_star(R"(((?:^|[^\\])[\w-])\*)");  // repeats one literal character
  if (int count = 0;
      (key.ends_with("_within") || key == "hold" || key == "grace") && RE2::FullMatch(value, months, &count))
    return fmt::format("{0} is {1} minutes; write {2}d for {1} months, or {1}m for minutes", value, count, count * 30);
  if (std::string meant = value;
      (key == "tags" || key == "match") && RE2::GlobalReplace(&meant, glob_star, R"(\1.*)") > 0)
    return fmt::format(
        R"("{}" is a regular expression, in which * only repeats the preceding character; did you mean "{}"?)", value,
        meant);
  return {};
}

void add_rule_pitfalls(const Tree& tree, std::vector<std::string>& out) {
  for (const Tree& item : tree.list) add_rule_pitfalls(item, out);
  for (const auto& [key, value] : tree.map) {
    if (const std::string pitfall = rule_pitfall(key, value.scalar); !pitfall.empty())
      out.push_back(fmt::format("{}: {}: {}", value.where(), key, pitfall));
    add_rule_pitfalls(value, out);
  }
}

}  // namespace

std::vector<std::string> find_pitfalls(const Tree& tree, const NodeConfig& config) {
  std::vector<std::string> out;
  for (const char* section : {"retention", "protect", "gc"})
    if (const Tree* rules = tree.find(section)) add_rule_pitfalls(*rules, out);
  const Tree* const access = tree.find("access");
  if (access != nullptr && access->find("htpasswd") != nullptr && access->find("enabled") == nullptr &&
      !config.access.is_on())
    out.push_back(
        fmt::format("{}: access.htpasswd is empty, so authentication is disabled and anyone can push; name a file, or "
                    "set access.enabled",
                    access->where()));
  return out;
}

}  // namespace kraken::config
