// Webhooks, mirrors and remotes: the services that nodes call.

#include <algorithm>

#include "config/registry_name.h"
#include "src/node/metadata/setting_kinds.h"
#include "src/node/policy/kind.h"

namespace kraken::policy {
namespace {

using config::Mirror, config::NotifiedEndpoint, config::Remote, config::WebhookHost;

constexpr std::size_t kServicesMax = 2000;
/// Each push has a task for each of them, and a log entry has room for 64 with the webhooks.
constexpr std::size_t kRemotesMax = 16;

/// As YAML on one line, without quotes.
std::string one_line(const config::Tree& tree) {
  Names parts;
  for (const config::Tree& item : tree.list) parts.push_back(one_line(item));
  if (tree.kind == config::Tree::Kind::kList) return fmt::format("[{}]", fmt::join(parts, ", "));
  for (const auto& [key, value] : tree.map) parts.push_back(key + ": " + one_line(value));
  return tree.kind == config::Tree::Kind::kMap ? fmt::format("{{{}}}", fmt::join(parts, ", ")) : tree.scalar;
}

std::vector<std::string*> secrets_of(config::RegistryBackend& server) {
  std::vector<std::string*> all{&server.password.text, &server.identity_token.text};
  std::erase_if(all, [](const std::string* secret) { return secret->empty(); });
  return all;
}

/// A node's files are for whoever runs it, which an administrator of the registry need not be.
Result<> check_reads_no_secret(const config::RegistryBackend& server) {
  if (!server.password_file.empty())
    return fail(Code::kInvalidArgument,
                "a document cannot have `password_file`, which is a file on each node; write `password: "
                "\"${{file:PATH}}\"`, and the command reads it");
  if (server.credential_helper.empty()) return {};
  return fail(Code::kInvalidArgument, "a document cannot run a credential helper; keep this entry in node.yaml");
}

Result<> check_node_paths(const Names& paths) {
  for (const std::string& path : paths)
    if (!path.empty() && !path.starts_with('/'))
      return fail(Code::kInvalidArgument, "{} must be the absolute path of a file that every node has", path);
  return {};
}

Result<> check_server(const config::RegistryBackend& server) {
  KR_CHECK(check_reads_no_secret(server));
  Names paths{server.ca, server.certificate, server.key, server.passphrase};
  for (const config::NamedFile& file : server.cas) paths.push_back(file.path);
  return check_node_paths(paths);
}

/// Its row has the YAML of a policy with only this entry.
template <class T, std::vector<T> config::Policy::* Section>
class ServiceKind : public Kind {
 public:
  using Kind::Kind;

  std::vector<Value> split(const config::Policy& policy) const override {
    return {(policy.*Section).begin(), (policy.*Section).end()};
  }
  void join(const Value& value, config::Policy& policy) const override { (policy.*Section).push_back(of(value)); }
  std::string text(const Value& value) const override { return config::to_yaml(printed(value)); }
  Result<Value> read(std::string_view, const std::string& text) const override {
    KR_TRY(config::Policy policy, config::parse_policy(text));
    if ((policy.*Section).size() != 1) return fail(Code::kCorrupt, "the row does not have one {}", facts.noun);
    return std::move((policy.*Section).front());
  }
  std::string show(const Value& value) const override {
    const config::Tree section = printed(value).map.front().second;
    config::Tree entry = section.list.empty() ? section.map.front().second : section.list.front();
    std::erase_if(entry.map, [&](const auto& setting) { return setting.second.scalar == key(value); });
    return entry.kind == config::Tree::Kind::kScalar && entry.scalar == key(value) ? "" : one_line(entry);
  }

 protected:
  static const T& of(const Value& value) { return std::get<T>(value); }

 private:
  config::Tree printed(const Value& value) const {
    config::Policy policy;
    join(value, policy);
    return config::print(std::move(policy));
  }
};

class WebhookHostKind final : public Kind {
 public:
  WebhookHostKind() : Kind({"webhook host", metadata::kWebhookHosts.prefix, kServicesMax}) {}

  std::vector<Value> split(const config::Policy& policy) const override {
    return {policy.webhook_hosts.begin(), policy.webhook_hosts.end()};
  }
  void join(const Value& value, config::Policy& policy) const override { policy.webhook_hosts.push_back({key(value)}); }
  bool merge(Value&, const Value&) const override { return true; }
  std::string key(const Value& value) const override { return std::get<WebhookHost>(value).address; }
  std::string text(const Value&) const override { return {}; }
  Result<Value> read(std::string_view key, const std::string&) const override { return WebhookHost{std::string(key)}; }
  std::string show(const Value&) const override { return {}; }
};

class WebhookKind final : public ServiceKind<NotifiedEndpoint, &config::Policy::webhooks> {
 public:
  WebhookKind() : ServiceKind({"webhook", metadata::kWebhooks.prefix, kServicesMax, true, false, true}) {}

  std::string key(const Value& value) const override { return of(value).name; }
  /// Many teams call theirs "scanner".
  std::string identity(const Value& value) const override { return key(value) + "\n" + of(value).url; }
  std::vector<std::string*> secrets(Value& value) const override {
    auto& webhook = std::get<NotifiedEndpoint>(value);
    std::vector<std::string*> all;
    if (config::without_secrets(webhook.url).ends_with(config::kHiddenSecret)) all.push_back(&webhook.url);
    for (auto& [name, text] : webhook.headers) all.push_back(&text);
    return all;
  }
  Names scope(const Value& value) const override {
    return of(value).repositories.empty() ? Names{"**"} : of(value).repositories;
  }

  Result<> check_author(const Value& value, const Author& author) const override {
    if (of(value).repositories.empty() && !author.administers_all())
      return fail(Code::kDenied, "a team's webhook needs `repositories` below the team's prefix");
    return Kind::check_author(value, author);
  }
  Result<> check(const Value& value, const Author& author) const override {
    const NotifiedEndpoint& webhook = of(value);
    if (webhook.tls != config::OutboundTls() && !author.administers_all())
      return fail(Code::kDenied, "`tls` names files on the nodes, so only the cluster's administrator can set it");
    return check_node_paths({webhook.tls.ca, webhook.tls.cert, webhook.tls.key});
  }
};

class MirrorKind final : public ServiceKind<Mirror, &config::Policy::mirrors> {
 public:
  MirrorKind() : ServiceKind({"mirror", metadata::kMirrors.prefix, kServicesMax}) {}

  std::string key(const Value& value) const override { return config::canonical_host(of(value).host); }
  std::vector<std::string*> secrets(Value& value) const override { return secrets_of(std::get<Mirror>(value).server); }
  Result<> check(const Value& value, const Author& author) const override {
    const Mirror& mirror = of(value);
    if (mirror.passthrough.value_or(false) && !author.has_logins)
      return fail(Code::kInvalidArgument, "passthrough requires authentication, or anyone could read private images");
    if (!mirror.is_bare() && author.is_backend(key(value)))
      return fail(Code::kConflict, "a backend in node.yaml stands for that registry; remove it there first");
    return check_server(mirror.server);
  }
};

class RemoteKind final : public ServiceKind<Remote, &config::Policy::remotes> {
 public:
  RemoteKind() : ServiceKind({"remote", metadata::kRemotes.prefix, kRemotesMax}) {}

  std::string key(const Value& value) const override { return of(value).name; }
  std::vector<std::string*> secrets(Value& value) const override { return secrets_of(std::get<Remote>(value).server); }
  Result<> check(const Value& value, const Author&) const override { return check_server(of(value).server); }
};

}  // namespace

const Kind& kind_for(std::type_identity<WebhookHost> /*type*/) {
  static const WebhookHostKind kKind;
  return kKind;
}

const Kind& kind_for(std::type_identity<NotifiedEndpoint> /*type*/) {
  static const WebhookKind kKind;
  return kKind;
}

const Kind& kind_for(std::type_identity<Mirror> /*type*/) {
  static const MirrorKind kKind;
  return kKind;
}

const Kind& kind_for(std::type_identity<Remote> /*type*/) {
  static const RemoteKind kKind;
  return kKind;
}

}  // namespace kraken::policy
