// registries.conf of Podman and CRI-O. Only the entry with the longest prefix applies, and a later file replaces the
// whole entry of a prefix. So each entry that is written here repeats the one that applied before.

#include <algorithm>
#include <sstream>

#include "src/base/json.h"
#include "src/base/text.h"
#include "src/registry/oci/mirror_request.h"
#include "tools/runtime/edits.h"
#include "tools/runtime/toml_text.h"

namespace kraken::tools::runtime {
namespace {

struct RegistryEntry {
  std::string file;
  toml::table settings;
};
using RegistryEntries = std::map<std::string, RegistryEntry>;  // by prefix

std::string host_of_location(const std::string& location) { return location.substr(0, location.find('/')); }

std::string without_last_slashes(const std::string& text) { return std::string(trim_end(text, "/")); }

Result<RegistryEntries> read_entries(const HostFiles& files) {
  RegistryEntries entries;
  std::vector<std::string> paths = files.list("/etc/containers/registries.conf.d", ".conf");
  paths.insert(paths.begin(), "/etc/containers/registries.conf");
  for (const std::string& path : paths) {
    KR_TRY(const std::string text, files.text_to_edit(path));
    KR_TRY(const toml::table settings, parse_toml(path, text));
    for (const auto& [list, key] : {std::pair("insecure", "insecure"), {"block", "blocked"}})  // the format's version 1
      for (const std::string& name : strings_of(settings["registries"][list]["registries"]))
        entries[without_last_slashes(name)].settings.insert(key, true);
    if (!settings["registry"].is_array_of_tables()) continue;
    for (const toml::node& item : *settings["registry"].as_array()) {
      const toml::table& entry = *item.as_table();
      const std::string prefix = entry["prefix"].value_or("");
      RegistryEntry& known = entries[without_last_slashes(prefix.empty() ? entry["location"].value_or("") : prefix)];
      if (known.file != path) known = {path, entry};  // within a file, the first wins
    }
  }
  return entries;
}

/// How much of `name` a prefix or a *.DOMAIN matches; 0 if it does not apply.
std::size_t matched_length(const std::string& prefix, const std::string& name) {
  if (prefix.starts_with("*.")) {
    const std::string host = name.substr(0, name.find_first_of(":/"));
    return host.ends_with(prefix.substr(1)) ? host.size() : 0;
  }
  return name == prefix || name.starts_with(prefix + '/') || name.starts_with(prefix + ':') ? prefix.size() : 0;
}

/// An entry for exactly this prefix that changes nothing.
toml::table entry_in_effect(const RegistryEntries& entries, const std::string& name) {
  std::string best;
  for (const auto& [prefix, entry] : entries)
    if (prefix.size() > best.size() && matched_length(prefix, name) > 0) best = prefix;
  toml::table entry = best.empty() ? toml::table() : entries.at(best).settings;
  const auto extend = [&](toml::table& source) {
    const std::string location = without_last_slashes(source["location"].value_or(""));
    source.insert_or_assign("location", location.empty() ? name : location + name.substr(matched_length(best, name)));
  };
  extend(entry);
  if (entry["mirror"].is_array_of_tables())
    for (toml::node& source : *entry["mirror"].as_array()) extend(*source.as_table());
  entry.insert_or_assign("prefix", name);
  return entry;
}

void add_agent_mirror(toml::table& entry, const Mirror& mirror) {
  const std::string location = entry["location"].value_or("");
  const std::string host = host_of_location(location);
  if (mirror.is_agent(host)) return;
  if (!entry["mirror"].is_array()) entry.insert_or_assign("mirror", toml::array{});
  toml::array& sources = *entry["mirror"].as_array();
  bool site_resolves_tags = false;
  for (const toml::node& source : sources) {
    if (mirror.is_agent(source.at_path("location").value_or(""))) return;
    site_resolves_tags = site_resolves_tags || source.at_path("pull-from-mirror").value<std::string>() != "digest-only";
  }
  site_resolves_tags = site_resolves_tags && !mirror.is_own(host) && !entry["mirror-by-digest-only"].value_or(false);
  const auto agent = [&](bool resolves_tags) {
    const std::string path = mirror.is_own(host) ? "" : "/" + registry::mirror_path(host, resolves_tags);
    return toml::table{{"location", mirror.agent() + path + location.substr(host.size())}, {"insecure", true}};
  };
  sources.insert(sources.cbegin(), agent(!site_resolves_tags));
  if (site_resolves_tags) sources.push_back(agent(true));
}

/// Podman, and CRI-O from 1.35 on, use plain HTTP only for a registry whose entry allows it.
toml::table local_entry(const RegistryEntries& entries, const Mirror& mirror) {
  const std::string name = mirror.local_registry();
  toml::table entry = entry_in_effect(entries.contains(name) ? entries : RegistryEntries(), name);
  if (mirror.is_agent(entry["location"].value_or(""))) entry.insert_or_assign("insecure", true);
  return entry;
}

/// Signatures are looked up under the mirror's name, where there are none, and the pull does not fall back.
Result<> check_signature_policy(const HostFiles& files, const std::string& prefix) {
  for (const char* path : {"/etc/containers/policy.json", "/etc/crio/policy.json"}) {
    KR_TRY(const Content text, files.read(path));
    KR_TRY(const auto policy, parse_json_object(text.value_or("{}"), path));
    const auto scopes = policy.value(nlohmann::json::json_pointer("/transports/docker"), nlohmann::json::object());
    std::string nearest;
    std::string rules;
    for (const auto& scope : scopes.items()) {
      if (scope.key().starts_with(prefix + '/')) rules += scope.value().dump();
      if (matched_length(scope.key(), prefix) > 0 && scope.key().size() > nearest.size()) nearest = scope.key();
    }
    rules += (scopes.contains(nearest) ? scopes[nearest] : policy.value("default", nlohmann::json())).dump();
    if (rules.contains("\"signedBy\"") || rules.contains("\"sigstoreSigned\""))
      return fail(Code::kConflict,
                  "{} requires signatures for {}, which would not be found through a mirror; leave that registry out",
                  path, prefix);
  }
  return {};
}

}  // namespace

Result<Edits> edit_containers(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  KR_TRY(const RegistryEntries before, read_entries(files));
  Edits edits{{}, {"a user's own ~/.config/containers/registries.conf replaces these settings"}};
  std::map<std::string, toml::table> written;
  std::set<std::string> prefixes = mirror.registries;
  for (const auto& [prefix, entry] : before) {
    if (entry.file == main_file) written[prefix] = entry.settings;
    if (entry.file <= main_file && mirror.registries.contains(host_of_location(prefix))) prefixes.insert(prefix);
  }
  // The prefix HOST also matches HOST:PORT, and makes such pulls fail. An entry of their own protects the known ones.
  for (const char* root : {"/etc/containers/certs.d", "/etc/docker/certs.d"}) {
    for (const std::string& directory : files.list(root, "")) {
      const std::string name = std::filesystem::path(directory).filename();
      if (files.is_site_directory(directory) && name.contains(':') &&
          prefixes.contains(name.substr(0, name.find(':'))) && !before.contains(name))
        written[name] = entry_in_effect(before, name);
    }
  }
  for (const std::string& prefix : prefixes) {
    if (before.contains(prefix) && before.at(prefix).file > main_file)
      return fail(Code::kConflict, "{} would override the mirror of {}; rename it to sort before {}",
                  before.at(prefix).file, prefix, main_file);
    toml::table entry = entry_in_effect(before, prefix);
    if (entry["blocked"].value_or(false)) {
      edits.notes.push_back(prefix + " is blocked, so it keeps its settings");
      continue;
    }
    if (!mirror.is_own(prefix)) KR_CHECK(check_signature_policy(files, prefix));
    add_agent_mirror(entry, mirror);
    written[prefix] = entry;
  }
  toml::array all;
  std::map<std::string, bool> is_insecure;  // must be the same for a location throughout a file
  for (const auto& [prefix, entry] : written) {
    const bool insecure = entry["insecure"].value_or(false);
    if (const auto at = is_insecure.emplace(entry["location"].value_or(prefix), insecure).first; at->second != insecure)
      return fail(Code::kConflict, "registries.conf marks {} as insecure for some prefixes only; make them agree",
                  at->first);
    all.push_back(entry);
  }
  if (!written.contains(mirror.local_registry())) all.push_back(local_entry(before, mirror));
  std::ostringstream text;
  text << toml::table{{"registry", all}} << "\n";
  edits.files[main_file] = text.str();
  return edits;
}

}  // namespace kraken::tools::runtime
