#include "tools/deploy/site.h"

#include <fnmatch.h>

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "config/host.h"
#include "config/host_list.h"
#include "config/registry_name.h"
#include "config/shared_secret.h"
#include "config/values.h"
#include "config/yaml_merge.h"
#include "src/base/file.h"
#include "src/base/json.h"
#include "src/base/text.h"
#include "tools/client/target.h"

namespace kraken::tools::deploy {
namespace {

enum class ValueType {
  kText,
  kFlag,
  kNumber,
  kCount,
  kSize,
  kDiskAmount,
  kPath,
  kHost,
  kHosts,
  kEndpoints,
  kMirrors,
  kZones,
  kUnused
};

struct Variable {
  ValueType type;
  const char* fallback = "";  // of kUnused: the reason
};

constexpr int kNodeNumberMax = 256;

std::string node_variable(int number) { return fmt::format("CLUSTER_NODE_{}", number); }

std::map<std::string, Variable> known_variables() {
  using enum ValueType;
  std::map<std::string, Variable> known{
      {"NODE_ID", {kNumber}},
      {"NODE_IP", {kHost}},
      {"AGENT_HOSTS", {kHosts}},
      {"AGENT_HOSTS_FILE", {kPath}},
      {"ZONES", {kZones}},
      {"SSH_USER", {kText}},
      {"SSH_OPTS", {kText}},
      {"KRAKEN_VERSION", {kText}},
      {"PACKAGE_DIR", {kPath}},
      {"ENABLE_TLS", {kFlag, "true"}},
      {"CERT_PATH", {kPath}},
      {"KEY_PATH", {kPath}},
      {"ENABLE_AUTH", {kFlag}},
      {"AUTH_SECRET", {kText}},
      {"MAX_REPLICA", {kNumber}},
      {"NODE_CONFIG", {kPath}},
      {"AGENT_CONFIG", {kPath}},
      {"CACHE_SIZE", {kSize}},
      {"CACHE_RESERVE", {kDiskAmount}},
      {"VM_IP", {kHost}},
      {"VM_ID", {kText}},
      {"CONFIGURE_RUNTIMES", {kFlag, "true"}},
      {"UNPACK_IMAGES", {kFlag}},
      {"MIRROR_REGISTRIES", {kMirrors}},
      {"MIRROR_FILES", {kPath}},
      {"PULL_SECRETS", {kFlag}},
      {"TRUSTED_PROXIES", {kText}},
      {"REGISTRY_NAMES", {kEndpoints}},
      {"CLUSTER_LB_PROXY", {kEndpoints}},
      {"CLUSTER_LB_TRACKER", {kEndpoints}},
      {"PROXY_PORT", {kNumber, "15000"}},
      {"ORIGIN_PORT", {kNumber, "15002"}},
      {"TRACKER_PORT", {kNumber, "15003"}},
      {"BUILD_INDEX_PORT", {kNumber, "15004"}},
      {"LB_PROXY_PORT", {kNumber, "5000"}},
      {"LB_TRACKER_PORT", {kNumber, "5003"}},
      {"AGENT_REGISTRY_PORT", {kNumber, "16000"}},
      {"AGENT_PEER_PORT", {kNumber, "16001"}},
      {"AGENT_SERVER_PORT", {kNumber, "16002"}},
      {"REDIS_*", {kUnused, "Redis is not needed"}},
      {"RECOVERY_ENABLED", {kFlag}},
      {"CHECK_INTERVAL", {kNumber}},
      {"MAX_RECOVERY_ATTEMPTS", {kCount}},
      {"AUTO_BACKUP", {kFlag}},
      {"BACKUP_SCHEDULE", {kText, "0 */6 * * *"}},
      {"BACKUP_DIR", {kText}},
  };
  for (int number = 1; number <= kNodeNumberMax; ++number) known[node_variable(number)] = {kHost};
  return known;
}

std::vector<std::string> split_list(std::string text) {
  std::ranges::replace(text, ',', ' ');
  std::istringstream stream(text);
  std::vector<std::string> items;
  for (std::string item; stream >> item;) items.push_back(item);
  return items;
}

/// Hosts become file names and arguments of ssh.
Result<> check_host_name(const std::string& host) {
  if (host.contains('@')) return fail(Code::kInvalidArgument, "a host must not have a user or password; see SSH_USER");
  const auto is_allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_'; };
  const bool is_name = host.find_first_not_of("0123456789.") != std::string::npos && host[0] != '-' && host[0] != '.' &&
                       std::ranges::all_of(host, is_allowed);
  if (is_name || (config::is_address(host) && host[0] != '[')) return {};
  return fail(Code::kInvalidArgument, "\"{}\" is not a host name or IP address; omit any scheme and port", host);
}

Result<> check_value(ValueType type, const std::string& value) {
  using enum ValueType;
  if (type == kFlag) KR_CHECK(config::parse_boolean(value));
  if (type == kCount) KR_CHECK(config::parse_integer(value));
  if (type == kSize) KR_CHECK(config::parse_bytes(value));
  if (type == kDiskAmount) KR_CHECK(config::parse_disk_amount(value));
  if (type == kHost) KR_CHECK(check_host_name(value));
  if (std::error_code ec; type == kPath && !std::filesystem::exists(value, ec))
    return fail(Code::kInvalidArgument, "{} does not exist", value);
  if (const auto number = config::parse_integer(value).value_or(0); type == kNumber && (number < 1 || number > 65535))
    return fail(Code::kInvalidArgument, "\"{}\" is not a number from 1 to 65535", value);
  for (const std::string& item : split_list(value)) {
    if (type == kHosts || (type == kEndpoints && item.contains('@'))) KR_CHECK(check_host_name(item));
    if (type == kMirrors && item != "_default") KR_CHECK(config::check_mirror_name(item));
    if (type == kZones && (std::ranges::count(item, '=') != 1 || item.starts_with('=') || item.ends_with('=')))
      return fail(Code::kInvalidArgument, "\"{}\" is not HOSTS=ZONE, as in 10.0.1.*=east", item);
    if (type != kEndpoints) continue;
    KR_TRY(const client::Target target, client::parse_target(item, 0));
    KR_CHECK(check_host_name(item.contains('/') ? item : target.host));
  }
  return {};
}

Result<Assignments> gather_assignments(const SiteSources& sources, const std::map<std::string, Variable>& known,
                                       std::vector<std::string>& warnings) {
  Assignments all;
  const Environment lookup = [&](const std::string& name) {
    const auto value = sources.environment(name);
    return !value && all.contains(name) ? std::optional(all.at(name).value) : value;
  };
  for (const std::string& path : sources.files) {
    KR_TRY(const std::string text, file::read_all(path, 4 << 20));
    KR_TRY(Assignments assignments, parse_env_file(path, text, lookup));
    for (auto& [name, next] : assignments) {
      if (known.contains(name) && known.at(name).type == ValueType::kPath && !next.value.empty()) {
        if (next.value.starts_with("~/")) next.value.replace(0, 1, sources.environment("HOME").value_or("~"));
        next.value = std::filesystem::path(path).parent_path() / next.value;
      }
      if (!next.replaces.empty())
        warnings.push_back(fmt::format("{} at {} overrides {}", name, next.origin, next.replaces));
      Assignment& first = all[name];
      if (first.value.empty()) first = next;
      if (!next.value.empty() && first.value != next.value)
        warnings.push_back(fmt::format("{} at {} overrides {}", name, first.origin, next.origin));
    }
  }
  for (const auto& [name, variable] : known)
    if (const auto value = sources.environment(name)) all[name] = {*value, "environment"};
  for (int number = 1; !sources.nodes.empty() && number <= kNodeNumberMax; ++number) {
    const auto index = static_cast<std::size_t>(number - 1);
    const std::string host = index < sources.nodes.size() ? sources.nodes[index] : "";
    const Assignment before = std::exchange(all[node_variable(number)], {host, "arguments"});
    if (!before.value.empty() && before.value != host)
      warnings.push_back(
          fmt::format("the arguments override {} at {}; update it", node_variable(number), before.origin));
  }
  if (!sources.agents.empty()) all.erase("AGENT_HOSTS_FILE");
  if (!sources.agents.empty()) all["AGENT_HOSTS"] = {fmt::to_string(fmt::join(sources.agents, " ")), "arguments"};
  return all;
}

/// Appends AGENT_HOSTS_FILE to AGENT_HOSTS.
Result<> read_host_file(Site& site) {
  const std::string& path = site.text("AGENT_HOSTS_FILE");
  if (path.empty()) return {};
  KR_TRY(std::string text, file::read_all(path, 4 << 20));
  if (text.contains('\0')) return fail(Code::kInvalidArgument, "{} is UTF-16 or binary; save it as UTF-8", path);
  if (text.starts_with("\xEF\xBB\xBF")) text.erase(0, 3);
  std::ranges::replace(text, '\r', '\n');
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    line.resize(std::min(line.find('#'), line.size()));
    if (const auto valid = check_value(ValueType::kHosts, line); !valid)
      return std::unexpected(valid.error().within(path));
    site.values["AGENT_HOSTS"] += " " + line;
  }
  return {};
}

/// Finds the values of ${NAME} in NODE_CONFIG and AGENT_CONFIG. Returns all such names.
Result<std::set<std::string>> collect_secrets(Site& site, const Assignments& assignments,
                                              const Environment& environment) {
  const std::set<std::string> of_each_host{"AUTH_SECRET", "ENABLE_AUTH", "HOME", "HOSTNAME",
                                           "KRAKEN_HOST", "PATH",        "USER"};
  std::set<std::string> names;
  for (const auto& [role, variable] : {std::pair("node", "NODE_CONFIG"), {"agent", "AGENT_CONFIG"}}) {
    auto& secrets = site.secrets[role];
    if (!assignments.contains(variable)) continue;
    const std::string raw =
        file::read_all(assignments.at(variable).value, 1 << 30).value_or("");  // errors are reported later
    const std::string text = config::merge_yaml(raw, "").value_or(raw);        // without comments
    for (auto at = text.find("${"); at != std::string::npos; at = text.find("${", at + 1)) {
      const std::string name = text.substr(at + 2, text.find_first_of(":}", at) - at - 2);
      if ((at > 0 && text[at - 1] == '$') || of_each_host.contains(name)) continue;
      names.insert(name);
      auto value = environment(name);
      if (!value && assignments.contains(name)) value = assignments.at(name).value;
      if (value && value->find_first_of("\r\n") != std::string::npos)
        return fail(Code::kInvalidArgument, "{} must not contain a line break", name);
      if (value) secrets[name] = *value;
    }
  }
  // Only from a file: the operator's own proxy need not be that of the nodes.
  for (const char* name : {"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy"}) {
    if (!assignments.contains(name)) continue;
    const std::string& value = assignments.at(name).value;
    if (value.find_first_of("\r\n") != std::string::npos)
      return fail(Code::kInvalidArgument, "{} must not contain a line break", name);
    if (value.contains("://") && !value.starts_with("http://"))
      return fail(Code::kInvalidArgument, "{} must have the form http://[user:password@]host:port", name);
    names.insert(name);
    site.secrets["node"][name] = value;
  }
  return names;
}

Result<> collect_hosts(Site& site) {
  KR_CHECK(read_host_file(site));
  if (const int id = site.number("NODE_ID"); id != 0) {
    std::string& host = site.values[node_variable(id)];
    if (!site.text("NODE_IP").empty()) host = site.text("NODE_IP");
    if (host.empty() || id > kNodeNumberMax)
      return fail(Code::kInvalidArgument, "NODE_ID must be at most {}, and requires NODE_IP or {}", kNodeNumberMax,
                  node_variable(id));
    site.own_label = fmt::format("origin{}", id - 1);
  }
  std::set<std::string> seen;
  for (int number = 1; number <= kNodeNumberMax; ++number) {
    const std::string& host = site.text(node_variable(number));
    if (host.empty()) continue;
    if (!seen.insert(config::plain_host(host)).second)
      return fail(Code::kInvalidArgument, "{}: {} is already another node's host", node_variable(number), host);
    site.nodes[fmt::format("origin{}", number - 1)] = host;
  }
  if (site.nodes.empty())
    return fail(Code::kInvalidArgument, "CLUSTER_NODE_1 is not set; copy .env.template to .env and list the nodes");
  if (site.nodes.size() < 3) site.warnings.emplace_back("with fewer than three nodes, every restart interrupts writes");
  seen.clear();
  for (const std::string& host : site.list("AGENT_HOSTS"))
    if (seen.insert(config::plain_host(host)).second) site.agents.push_back(host);
  return {};
}

/// `item` is HOSTS=ZONE, with a shell pattern or a subnet.
bool is_in_zone(const std::string& item, const std::string& host) {
  const std::string hosts = item.substr(0, item.find('='));
  if (!hosts.contains('/')) return ::fnmatch(hosts.c_str(), host.c_str(), FNM_CASEFOLD) == 0;
  return config::HostList::parse({hosts}).value_or(config::HostList()).has("", host);
}

void check_zones(Site& site) {
  const std::vector<std::string> items = site.list("ZONES");
  std::set<std::string> hosts(site.agents.begin(), site.agents.end());
  for (const auto& [label, host] : site.nodes) hosts.insert(host);
  for (const std::string& item : items)
    if (std::erase_if(hosts, std::bind_front(is_in_zone, item)) == 0)
      site.warnings.push_back(fmt::format(
          "ZONES: {} applies to no host; hosts are compared as they are written, and the first match wins", item));
  if (!items.empty() && !hosts.empty())
    site.warnings.push_back(fmt::format("ZONES: {} hosts have no zone, such as {}", hosts.size(), *hosts.begin()));
}

/// Whether NODE_CONFIG has a value at this JSON pointer. An invalid file is reported later.
bool has_own_setting(const Site& site, const std::string& pointer) {
  const std::string text = file::read_all(site.text("NODE_CONFIG"), 1 << 30).value_or("");
  const auto own = json_or_null(config::yaml_as_json(text).value_or("null"));
  const nlohmann::json::json_pointer path(pointer);
  return own.contains(path) && !own.at(path).is_null() && own.at(path) != nlohmann::json("");
}

Result<> check_security(const Site& site) {
  if (site.text("CERT_PATH").empty() != site.text("KEY_PATH").empty())
    return fail(Code::kInvalidArgument, "set both CERT_PATH and KEY_PATH, or neither");
  if (!site.flag("ENABLE_TLS") && (site.flag("ENABLE_AUTH") || !site.text("CERT_PATH").empty()))
    return fail(Code::kInvalidArgument, "ENABLE_AUTH and CERT_PATH require ENABLE_TLS=true");
  for (const std::string key : {"htpasswd", "issuers", "rules"})
    if (!site.flag("ENABLE_AUTH") && has_own_setting(site, "/access/" + key))
      return fail(Code::kInvalidArgument,
                  "the cluster would be open, but NODE_CONFIG has access.{}; set ENABLE_AUTH=true, or remove that key",
                  key);
  const std::string& secret = site.text("AUTH_SECRET");
  if (secret.empty() || !site.flag("ENABLE_AUTH")) return {};
  if (secret.find_first_of("'\n") != std::string::npos)
    return fail(Code::kInvalidArgument, "AUTH_SECRET must not contain a single quote or a line break");
  KR_CHECK(config::shared_secret(
      [&](const std::string& name) { return std::optional<std::string>(name == "AUTH_SECRET" ? secret : "true"); }));
  return {};
}

Result<> check_backup_directory(const Site& site) {
  const std::string& directory = site.text("BACKUP_DIR");
  if (directory.find_first_of("\"\\%\n") != std::string::npos)  // it goes into a systemd unit
    return fail(Code::kInvalidArgument,
                "BACKUP_DIR must not contain a double quote, backslash, percent sign or line break");
  const bool is_scheduled = site.flag("AUTO_BACKUP") || has_own_setting(site, "/backup/schedule");
  if (is_scheduled && directory.empty() && !has_own_setting(site, "/backup/to"))
    return fail(Code::kInvalidArgument,
                "{} requires BACKUP_DIR, or the backups would be lost with the nodes; set it to storage that all nodes "
                "mount, or accept that with BACKUP_DIR=/var/backups/kraken",
                site.flag("AUTO_BACKUP") ? "AUTO_BACKUP" : "backup.schedule in NODE_CONFIG");
  return {};
}

}  // namespace

bool Site::flag(const std::string& name) const { return config::parse_boolean(text(name)).value_or(false); }

std::uint16_t Site::number(const std::string& name) const {
  return static_cast<std::uint16_t>(config::parse_integer(text(name)).value_or(0));
}

std::vector<std::string> Site::list(const std::string& name) const { return split_list(text(name)); }

std::string Site::zone_of(const std::string& host) const {
  for (const std::string& item : list("ZONES"))
    if (is_in_zone(item, host)) return item.substr(item.find('=') + 1);
  return {};
}

Result<Site> read_site(const SiteSources& sources) {
  const auto known = known_variables();
  Site site;
  for (const auto& [name, variable] : known)
    if (variable.type != ValueType::kUnused) site.values[name] = variable.fallback;
  KR_TRY(const Assignments assignments, gather_assignments(sources, known, site.warnings));
  KR_TRY(const auto referenced, collect_secrets(site, assignments, sources.environment));
  std::vector<std::string> errors;
  for (const auto& [name, assigned] : assignments) {
    const auto found = known.find(name.starts_with("REDIS_") ? "REDIS_*" : name);
    if (referenced.contains(name) && !site.values.contains(name)) continue;
    if (found == known.end()) {
      const std::string upper = upper_case(name.substr(0, 64));
      const auto nearest =
          std::ranges::min_element(known, {}, [&](const auto& one) { return config::edit_distance(upper, one.first); });
      errors.push_back(fmt::format("{}: unknown variable {}; did you mean {}?", assigned.origin, name, nearest->first));
    } else if (assigned.value.empty()) {
      continue;
    } else if (found->second.type == ValueType::kUnused) {
      site.warnings.push_back(fmt::format("{}: {} has no effect: {}", assigned.origin, name, found->second.fallback));
    } else if (const auto valid = check_value(found->second.type, assigned.value); !valid) {
      errors.push_back(fmt::format("{}: {}: {}", assigned.origin, name, valid.error().detail));
    } else {
      site.values[name] = assigned.value;
    }
  }
  if (!errors.empty()) return fail(Code::kInvalidArgument, "{}", fmt::join(errors, "\n"));
  if (site.text("ENABLE_AUTH").empty()) site.values["ENABLE_AUTH"] = site.text("ENABLE_TLS");
  KR_CHECK(collect_hosts(site));
  check_zones(site);
  KR_CHECK(check_security(site));
  KR_CHECK(check_backup_directory(site));
  return site;
}

}  // namespace kraken::tools::deploy
