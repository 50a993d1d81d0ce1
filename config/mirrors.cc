#include "config/mirrors.h"

#include <algorithm>

#include "config/address.h"
#include "config/as.h"
#include "config/expression.h"
#include "config/plaintext.h"
#include "config/registry_name.h"
#include "src/base/assert.h"

namespace kraken::config {
namespace {

Result<> check_mirror_host(const std::string& host) { return check_mirror_name(host); }

Result<> check_mirror_url(const std::string& url) {
  if (url.find_first_of("?#@ ") != std::string::npos)
    return fail(Code::kInvalidArgument, "it must not have a login, a query, a fragment or a space");
  return check_web_address(url);
}

/// In a backend's address, the path is a prefix of the repositories. In a `url`, that is only what follows /v2/.
void set_address(RegistryBackend& server, std::string url) {
  if (!url.ends_with('/')) url += '/';
  const std::size_t path = url.find('/', url.contains("://") ? url.find("://") + 3 : 0);
  const std::size_t api = std::min(url.find("/v2/", path), url.size() - 1);
  server.api_path = url.substr(path, api - path);
  server.address = url.erase(path, api - path);
  server.address.pop_back();
}

bool names_same_host(const Mirror& one, const Mirror& other) {
  const std::vector<std::string> hosts = std::get<RegistryBackend>(one.upstream(false).settings).hosts();
  return std::ranges::any_of(std::get<RegistryBackend>(other.upstream(false).settings).hosts(),
                             [&hosts](const std::string& host) { return std::ranges::contains(hosts, host); });
}

Result<> check_mirror(Mirror& mirror, const std::vector<Mirror>& earlier) {
  if (mirror.is_bare()) return {};
  if (mirror.host == kEveryRegistry)
    return fail(Code::kInvalidArgument, "for * can have no settings, because it is no upstream; name a host");
  if (!mirror.server.key.empty() && mirror.server.certificate.empty())
    return fail(Code::kInvalidArgument, "sets `key` without `cert`");
  if (const auto wrong = check_security(mirror.server); !wrong.empty())
    return fail(Code::kInvalidArgument, "{}", wrong.front());
  // A bare host may repeat an entry, because installers join two lists.
  for (const Mirror& other : earlier)
    if (!other.is_bare() && names_same_host(mirror, other))
      return fail(Code::kInvalidArgument, "repeats a host of the entry for {}; merge the two", other.name());
  return check_plaintext(mirror.upstream(false));
}

constexpr EntryType<Mirror> kMirrorEntry{
    .name = "mirror", .subject = "mirror", .declare = fields, .check = check_mirror};

Field renamed(const Fields& declared, std::string_view key, std::string_view new_key) {
  const auto found = std::ranges::find(declared, key, &Field::key);
  KR_ASSERT(found != declared.end());
  return {new_key, found->binding, found->help};
}

}  // namespace

Backend Mirror::upstream(bool passthrough_by_default) const {
  RegistryBackend settings = server;
  settings.host = host;
  set_address(settings, url.empty() ? host : url);
  const bool may_get_secrets = entry.plaintext || !is_plaintext(settings.address, true);
  settings.passthrough = passthrough.value_or(passthrough_by_default && may_get_secrets);
  settings.is_mirror = !settings.has_login() && settings.certificate.empty();
  Backend backend = entry;
  backend.type = "registry_blob";
  if (backend.name.empty()) backend.name = "registry:" + host;
  backend.settings = std::move(settings);
  return backend;
}

std::vector<std::pair<std::string, std::string>> Mirror::tls_files() const {
  std::vector<std::pair<std::string, std::string>> files{
      {"cert", server.certificate}, {"key", server.key}, {"passphrase_file", server.passphrase}};
  for (const NamedFile& file : server.cas) files.emplace_back("ca", file.path);
  std::erase_if(files, [](const auto& file) { return file.second.empty(); });
  return files;
}

Fields fields(Mirror& mirror) {
  const Fields of_server = fields(mirror.server);
  const Fields of_entry = fields(mirror.entry);
  Fields declared{
      {"host", as::required(as::text(mirror.host, check_mirror_host), "name the registry, as in `host: quay.io`"),
       "The registry in image references, as `[http://]HOST[:PORT]`."},
      {"url", as::text(mirror.url, check_mirror_url),
       "Where the nodes reach it, as `[http://]HOST[:PORT][/PATH][/v2/PREFIX]`. If empty, `host`."},
      renamed(of_server, "security.basic.username", "username"),
      renamed(of_server, "security.basic.password", "password"),
      renamed(of_server, "security.basic.password_file", "password_file"),
      renamed(of_server, "security.basic.identitytoken", "identity_token"),
      renamed(of_server, "security.credsStore", "credential_helper"),
      renamed(of_server, "security.realms", "realms"),
      {"passthrough", as::flag(mirror.passthrough), "Replaces `registry.passthrough` for this registry."},
      {"ca", renamed(of_server, "security.tls.cas", "ca").binding, "PEM files of additional CAs."},
      renamed(of_server, "security.tls.name", "tls_name"),
      renamed(of_server, "security.tls.client.cert.path", "cert"),
      renamed(of_server, "security.tls.client.key.path", "key"),
      renamed(of_server, "security.tls.client.passphrase.path", "passphrase_file"),
      plaintext_field(mirror.entry.plaintext),
      {"namespace", as::text(mirror.entry.names, check_syntax),
       "Regular expression for the repositories to cache. If empty, all."},
  };
  for (const std::string_view key : {"aliases", "strip_prefix", "timeout", "keep_deleted_tags"})
    declared.push_back(renamed(of_server, key, key));
  for (const std::string_view key :
       {"name", "concurrency", "download_concurrency", "bandwidth", "allow_redirect", "must_ready"})
    declared.push_back(renamed(of_entry, key, key));
  return declared;
}

Binding binding_of(std::vector<Mirror>& mirrors) {
  std::vector<Tree> printed;
  printed.reserve(mirrors.size());
  for (const Mirror& mirror : mirrors)
    printed.push_back(mirror.is_bare() ? Tree::text(mirror.host) : kMirrorEntry.print(mirror));
  const auto read = [&mirrors](const Tree& tree, const ErrorScope& scope) -> Result<> {
    Mirror mirror;
    if (tree.kind == Tree::Kind::kScalar) {
      KR_CHECK(check_mirror_name(tree.scalar));
      mirror.host = tree.scalar;
    } else if (!kMirrorEntry.read(mirror, mirrors, tree, scope.entry(std::string(kMirrorEntry.subject)))) {
      return {};
    }
    mirrors.push_back(std::move(mirror));
    return {};
  };
  Shape item = kMirrorEntry.shape();
  item.kind = Kind::kText;
  return as::separated(as::items(item, std::move(printed), read));
}

}  // namespace kraken::config
