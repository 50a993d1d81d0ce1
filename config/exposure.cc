#include "config/exposure.h"

#include <algorithm>
#include <cctype>
#include <filesystem>

#include "config/host.h"
#include "config/load.h"
#include "config/values.h"

namespace kraken::config {
namespace {

/// False if the variable is unset or empty.
Result<bool> is_switched_on(const Environment& environment, const std::string& name) {
  const std::string text = environment(name).value_or("");
  if (text.empty()) return false;
  auto value = parse_boolean(text);
  if (!value) return fail(Code::kInvalidArgument, "{} is \"{}\"; it must be true or false", name, text);
  return value;
}

/// An empty list is a value.
bool has_no_value(const Tree& tree) {
  return tree.kind != Tree::Kind::kList && tree.scalar.empty() && tree.map.empty();
}

/// A key that has an effect only with logins. Empty if none is set.
std::string_view key_for_logins(const Access& access) {
  if (access.enabled) return "access.enabled";
  if (!access.htpasswd.empty()) return "access.htpasswd";
  if (!access.rules.empty()) return "access.rules";
  if (!access.issuers.empty()) return "access.issuers";
  if (!access.audit.file.empty() || access.audit.required || access.audit.pulls) return "access.audit";
  return access.realm.empty() ? "" : "access.realm";
}

bool says_no_logins(const Access& access, const Tree* section) {
  const Tree* const enabled = section == nullptr ? nullptr : section->find("enabled");
  return enabled != nullptr && !has_no_value(*enabled) && !access.enabled;
}

/// A value that got lost must not decide who gets in.
Result<> check_no_value_lost(const Tree& section) {
  if (has_no_value(section))
    return fail(Code::kInvalidArgument, "access is empty; to require logins, write `access: {{enabled: true}}`. {}",
                kWayToOpen);
  for (const auto& [key, value] : section.map)
    if (key != "realm" && has_no_value(value))
      return fail(Code::kInvalidArgument,
                  "access.{} is empty; give it a value, or remove the key. `access: {{enabled: true}}` requires logins "
                  "without any other key",
                  key);
  return {};
}

std::string_view key_against_tls(const Tls& tls) {
  if (tls.server.disabled) return "tls.server.disabled";
  return tls.client.disabled ? "tls.client.disabled" : "";
}

/// Sets `open`, `enabled` and `is_implied`.
Result<> settle_logins(NodeConfig& config, const Tree* section, const Environment& environment) {
  Access& access = config.access;
  KR_TRY(const bool has_open_variable, is_switched_on(environment, "KRAKEN_OPEN"));
  KR_TRY(const bool has_auth_variable, is_switched_on(environment, "ENABLE_AUTH"));
  const bool is_switched_off = says_no_logins(access, section);
  if (has_open_variable && !has_auth_variable && (section == nullptr || is_switched_off)) access.open = true;
  if (access.open && has_auth_variable)
    return fail(Code::kInvalidArgument, "access.open contradicts ENABLE_AUTH=true; remove one of them");
  if (access.open) return {};
  if (is_switched_off)
    return fail(Code::kInvalidArgument,
                "access.enabled: false does not open a cluster. To require logins, remove that key. On loopback alone, "
                "remove the whole section instead. {}",
                kWayToOpen);
  if (section != nullptr) KR_CHECK(check_no_value_lost(*section));
  const bool is_asked_for = access.is_on();
  // Without TLS, logins are no default that could work. check_exposure then names both ways on.
  access.enabled =
      section != nullptr || has_auth_variable || (serves_other_hosts(config) && key_against_tls(config.tls).empty());
  access.is_implied = access.enabled && !is_asked_for;
  return {};
}

std::string directory_beside(const std::string& path, const char* name) {
  const std::filesystem::path folder = std::filesystem::path(path).lexically_normal();
  return ((folder.has_filename() ? folder : folder.parent_path()).parent_path() / name).string();
}

Result<> check_certificate_keys(const Tls& tls, const std::string& encryption) {
  if (tls.server.cert.path.empty() && !tls.server.key.path.empty())
    return fail(Code::kInvalidArgument, "tls.server.key is set without a certificate; set tls.server.cert");
  if (encryption == "on" && !tls.has_certificate())
    return fail(Code::kInvalidArgument,
                "p2p.encryption needs tls.dir, because peers authenticate with certificates; see docs/guides/tls.md");
  return {};
}

Result<> check_groups_can_match(const Access& access) {
  if (std::ranges::any_of(access.issuers, [](const Issuer& issuer) { return !issuer.groups.empty(); })) return {};
  for (const AccessRule& rule : access.rules)
    for (const std::string& to : rule.to)
      if (to.starts_with("group:") && to != "group:users" && to != "group:agents")
        return fail(Code::kInvalidArgument,
                    "access.rules: \"{}\" cannot match any user; set the `groups` claim in an entry of access.issuers",
                    to);
  return {};
}

/// A node is known by its certificate. Without one, any host could claim to be a node.
Result<> check_logins(const Access& access, const Tls& tls) {
  if (access.open)
    return fail(Code::kInvalidArgument,
                "access.open (or KRAKEN_OPEN=true) lets everybody in, so {} would have no effect; remove one of them",
                key_for_logins(access));
  KR_CHECK(check_groups_can_match(access));
  if (const std::string_view key = key_against_tls(tls); !key.empty())
    return fail(Code::kInvalidArgument,
                "access cannot be combined with {0}, which would expose passwords and let any host impersonate a node; "
                "remove {0}",
                key);
  if (!tls.has_certificate())
    return fail(Code::kInvalidArgument,
                "access needs tls.dir, because nodes use their certificates to authenticate each other and sign "
                "tokens; run `kraken cert issue node`, or remove the `tls` section to have certificates generated");
  return {};
}

bool fits_certificate(const std::string& label) {
  constexpr std::size_t kLabelBytesMax = 64;
  return label.size() <= kLabelBytesMax && std::ranges::all_of(label, [](unsigned char c) {
           return std::isalnum(c) != 0 || std::string_view(".-_:").contains(static_cast<char>(c));
         });
}

void erase_key(Tree& section, std::string_view key) {
  std::erase_if(section.map, [key](const auto& entry) { return entry.first == key; });
}

}  // namespace

bool serves_other_hosts(const NodeConfig& config) {
  const auto all = members(config);
  return !is_loopback(config.node.host) ||
         (all && !std::ranges::all_of(*all, [](const Member& member) { return is_loopback(member.host); }));
}

Result<> settle_exposure(NodeConfig& config, const Tree& file, const Environment& environment) {
  KR_CHECK(settle_logins(config, file.find("access"), environment));
  Tls& tls = config.tls;
  const bool names_files = tls.has_certificate() || !tls.cas.empty() || !tls.client.cert.path.empty();
  if (names_files || !key_against_tls(tls).empty() || (!config.access.is_on() && !serves_other_hosts(config)))
    return {};
  tls.dir = directory_beside(config.metadata.path, "tls");
  tls.is_generated = true;
  if (!config.cluster.token.empty() && environment("AUTH_SECRET") == config.cluster.token)
    return fail(
        Code::kInvalidArgument,
        "cluster.token is the same as AUTH_SECRET, so every agent could become a node; give each its own value");
  return {};
}

void drop_implied(Tree& printed, const NodeConfig& config) {
  const Access& access = config.access;
  if (config.tls.is_generated) printed.at_path("tls.dir") = Tree::text("");
  if (access.is_on() && access.htpasswd.empty()) erase_key(printed.at_path("access"), "htpasswd");
  if (!access.is_on() && !access.open) erase_key(printed, "access");
}

Result<> check_exposure(const NodeConfig& config) {
  const Tls& tls = config.tls;
  KR_CHECK(check_certificate_keys(tls, config.p2p.encryption));
  if (!key_for_logins(config.access).empty()) return check_logins(config.access, tls);
  if (!serves_other_hosts(config)) return {};
  if (!config.access.open)
    return fail(Code::kInvalidArgument,
                "this node would serve other hosts without TLS or logins. {}. To get TLS and logins instead, remove {}",
                kWayToOpen, key_against_tls(tls));
  if (!tls.has_certificate() && !tls.server.disabled)
    return fail(Code::kInvalidArgument,
                "other hosts can reach this node, but `tls` names no certificate for it. Set tls.dir, remove the "
                "section to have certificates generated, or set tls.server.disabled: true on a trusted network");
  return {};
}

Result<> check_exposure(const AgentConfig& config) {
  KR_CHECK(check_certificate_keys(config.tls, config.p2p.encryption));
  if (is_loopback(config.agent.host) || config.tls.server.disabled || config.tls.has_certificate()) return {};
  return fail(
      Code::kInvalidArgument,
      "agent.host is {0}, which is reachable from other hosts, but no TLS certificate is configured. Create one "
      "with `kraken cert issue agent --label LABEL --host {0}` and set tls.dir (docs/guides/tls.md), set "
      "tls.server.disabled: true on a trusted network, or bind 127.0.0.1",
      config.agent.host);
}

Result<> check_token(const NodeConfig& config) {
  if (!config.tls.is_generated) return {};
  KR_TRY(const auto all, members(config));
  for (const Member& member : all)
    if (!fits_certificate(member.label))
      return fail(
          Code::kInvalidArgument,
          "the label \"{:.100}\" does not fit into a certificate; use up to 64 letters, digits, '.', '-', '_' or ':'",
          member.label);
  if (all.size() == 1 || config.cluster.token.size() >= kClusterTokenBytesMin) return {};
  return fail(
      Code::kInvalidArgument,
      "cluster.token is {}: nodes that generate their certificates need the same one, of at least {} characters. "
      "Copy it from another node or, for a new cluster, create one with `openssl rand -hex 24`. For plain HTTP "
      "without logins on a trusted network, set access.open: true and tls.server.disabled: true instead",
      config.cluster.token.empty() ? "not set" : "too short", kClusterTokenBytesMin);
}

}  // namespace kraken::config
