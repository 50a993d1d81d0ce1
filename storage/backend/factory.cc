#include "storage/backend/factory.h"

#include <cctype>
#include <cstdlib>
#include <variant>

#include "config/connection_string.h"
#include "http/host_line.h"
#include "src/base/secret.h"
#include "src/base/text.h"
#include "src/net/dial.h"
#include "storage/backend/gcs/gcs.h"
#include "storage/backend/hdfs/hdfs.h"
#include "storage/backend/http_files/http_files.h"
#include "storage/backend/huggingface/huggingface.h"
#include "storage/backend/redis/redis.h"
#include "storage/backend/registry/registry.h"
#include "storage/backend/s3/s3.h"
#include "storage/backend/shadow/shadow.h"
#include "storage/backend/sql/sql.h"
#include "storage/backend/sql/sql_mysql.h"
#include "storage/backend/sql/sql_sqlite.h"
#include "storage/backend/testfs/testfs.h"
#include "storage/backend/tls_clients.h"

namespace kraken::backend {
namespace {

std::optional<std::string> environment(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

OfType of(const std::string& ca) {
  OfType files;
  if (!ca.empty()) files.authorities.push_back(ca);
  return files;
}

/// Instead of those that know no more than the system's authorities.
Result<> use_files(const config::Backend::Tls& files, std::shared_ptr<const net::TlsClient>& own,
                   Elsewhere& elsewhere) {
  if (files == config::Backend::Tls()) return {};
  KR_TRY(TlsClients clients, tls_clients(files, {}));
  if (own != nullptr) own = std::move(clients.own);
  elsewhere.tls = std::move(clients.elsewhere);
  return {};
}

Layout layout_of(std::string_view name_path, std::string_view root) {
  return {name_path == "identity" ? Layout::Names::kPlain : Layout::Names::kDocker, root};
}

Result<std::unique_ptr<Backend>> make(const config::TestFsBackend& settings, const config::Backend&,
                                      const Means& means) {
  KR_TRY(auto address, net::parse_host_port(settings.addr));
  return std::make_unique<TestFs>(HttpService(means.client, std::move(address)));
}

/// "project/" for "/project" or "/v2/project". Docker's configuration files end some addresses in /v1/ or /v2/.
std::string repository_prefix(std::string path) {
  if (!path.ends_with('/')) path += '/';
  return path.substr(path.starts_with("/v1/") || path.starts_with("/v2/") ? 4 : 1);
}

/// "index.docker.io", "registry.example.com:5000", "http://10.0.0.1:5000".
Result<http::Url> address_of(const config::RegistryBackend& settings) {
  const bool has_scheme = settings.address.find("://") != std::string::npos;
  KR_TRY(auto url,
         http::parse_url(has_scheme ? settings.address : (settings.plain ? "http://" : "https://") + settings.address));
  if (url.host == "docker.io" || url.host == "index.docker.io") url.host = "registry-1.docker.io";
  return url;
}

Result<std::unique_ptr<Backend>> make(const config::RegistryBackend& settings, const config::Backend& entry,
                                      const Means& means) {
  KR_TRY(Registry::Options options, registry_options(settings, entry.tls));
  KR_TRY(options.elsewhere.allowed, config::HostList::parse(entry.allow_redirect));
  options.plaintext = entry.plaintext;
  options.pauses = means.pauses;
  options.pauses_logins = true;
  options.is_mirror = settings.is_mirror;
  if (settings.passthrough) options.secrets = means.secrets;
  return std::make_unique<Registry>(means.client, means.files, std::move(options));
}

Result<std::unique_ptr<Backend>> make(const config::S3Backend& settings, const config::Backend& entry,
                                      const Means& means) {
  KR_TRY(auto options, S3::options_of(settings, environment));
  KR_TRY(options.access.elsewhere.allowed, config::HostList::parse(entry.allow_redirect));
  KR_CHECK(use_files(entry.tls, options.access.tls, options.access.elsewhere));
  options.access.slots = means.slots;
  options.access.plaintext = entry.plaintext;
  return std::make_unique<S3>(means.client, means.files, std::move(options));
}

Result<std::unique_ptr<Backend>> make(const config::GcsBackend& settings, const config::Backend& entry,
                                      const Means& means) {
  KR_TRY(auto options, Gcs::options_of(settings, environment, entry.plaintext));
  KR_TRY(options.access.elsewhere.allowed, config::HostList::parse(entry.allow_redirect));
  KR_CHECK(use_files(entry.tls, options.access.tls, options.access.elsewhere));
  return std::make_unique<Gcs>(means.client, means.files, std::move(options));
}

Result<std::unique_ptr<Backend>> make(const config::RedisBackend& settings, const config::Backend& entry,
                                      const Means& means) {
  RedisCluster::Options servers{.files = means.files};
  servers.pace = means.writes;
  servers.is_cluster = !settings.redis_cluster.addrs.empty();
  servers.redirects_max = settings.redis_cluster.max_redirects;
  for (const std::string& addr : config::addresses_of(settings)) {
    KR_TRY(auto address, net::parse_host_port(addr));
    servers.addresses.push_back(std::move(address));
  }
  servers.login = {.username = settings.username,
                   .password = settings.password.text,
                   .password_file = settings.password_file,
                   .db = settings.db,
                   .plaintext = entry.plaintext};
  if (!settings.password_file.empty()) KR_CHECK(kraken::read_secret(settings.password_file));
  if (settings.tls || entry.tls != config::Backend::Tls()) {
    KR_TRY(TlsClients clients, tls_clients(entry.tls, {.name = settings.tls_name}));
    servers.login.tls = std::move(clients.own);
  }
  if (const auto& sentinel = settings.redis_sentinel; !sentinel.addrs.empty()) {
    servers.master_name = sentinel.master_name;
    servers.sentinel_login = {.username = sentinel.username,
                              .password = sentinel.password.text,
                              .tls = servers.login.tls,
                              .plaintext = entry.plaintext};
  }
  Redis::Options options{
      .part_bytes = settings.part_size, .ttl = settings.ttl, .is_durable = entry.durable.value_or(false)};
  if (settings.assume_durable) options.assumed_replicas = settings.replicas;
  return std::make_unique<Redis>(std::move(servers), options);
}

Result<std::unique_ptr<Backend>> make(const config::HdfsBackend& settings, const config::Backend& entry,
                                      const Means& means) {
  KR_TRY(auto options, Hdfs::options_of(settings));
  KR_TRY(options.access.allowed, config::HostList::parse(entry.allow_redirect));
  if (options.access.tls != nullptr) {
    KR_TRY(TlsClients clients, tls_clients(entry.tls, of(settings.ca)));
    options.access.tls = std::move(clients.own);  // DataNodes are the same service
  }
  return std::make_unique<Hdfs>(means.client, means.files, std::move(options));
}

Result<std::unique_ptr<Backend>> make(const config::SqlBackend& settings, const config::Backend& entry, const Means&) {
  OpenSql open;
  if (settings.dialect == "mysql") {
    KR_TRY(auto server, config::parse_mysql_server(settings.connection_string.text));
    if (!settings.user.empty()) {
      server.user = settings.user;
      server.password = settings.password.text;
    }
    server.plaintext = entry.plaintext;
    config::Backend::Tls files = entry.tls;
    if (!settings.ca.empty()) files.ca = settings.ca;
    open = [server, files = std::move(files)] { return open_mysql(server, files); };
  } else {
    open = [file = config::sqlite_file(settings.connection_string.text)] { return open_sqlite(file); };
  }
  OpenSql logged = [open = std::move(open),
                    is_logged = settings.debug_logging]() -> Result<std::unique_ptr<SqlClient>> {
    KR_TRY(auto client, open());
    client->is_logged = is_logged;
    return client;
  };
  return std::make_unique<Sql>(std::move(logged));
}

Result<std::unique_ptr<Backend>> make(const config::HttpBackend& settings, const config::Backend& entry,
                                      const Means& means) {
  HttpFiles::Options options;
  KR_TRY(options.elsewhere.allowed, config::HostList::parse(entry.allow_redirect));
  std::string escaped = settings.download_url.text;
  if (const std::size_t mark = escaped.find("%s"); mark != std::string::npos) escaped.insert(mark + 1, "25");
  auto url = http::parse_url(escaped);
  // Its own error would repeat the address, which may have a key in it.
  if (!url || !url->target.contains("%25s"))
    return fail(Code::kInvalidArgument, "the http backend's download_url must have the form http://host/path/%s");
  options.url = *std::move(url);
  options.url.target.erase(options.url.target.find("%25s") + 1, 2);
  if (settings.download_timeout > Duration::zero()) options.timeout = settings.download_timeout;
  KR_TRY(TlsClients clients, tls_clients(entry.tls, of(settings.ca)));
  options.tls = std::move(clients.own);
  options.elsewhere.tls = std::move(clients.elsewhere);
  return std::make_unique<HttpFiles>(means.client, std::move(options));
}

Result<std::unique_ptr<Backend>> make(const config::HuggingFaceBackend& settings, const config::Backend& entry,
                                      const Means& means) {
  HubClient::Options options;
  KR_TRY(options.address, http::parse_url((settings.address.contains("://") ? "" : "https://") + settings.address));
  KR_TRY(options.elsewhere.allowed, config::HostList::parse(entry.allow_redirect));
  KR_TRY(TlsClients clients, tls_clients(entry.tls, {}));
  options.tls = std::move(clients.own);
  options.elsewhere.tls = std::move(clients.elsewhere);
  options.token_file = settings.token_file;
  options.strip_prefix = settings.strip_prefix;
  options.pauses = means.pauses;
  return std::make_unique<HuggingFace>(HubClient(means.client, means.files, std::move(options)), means.hub_link);
}

/// What the entry says of connections is said for both.
config::Backend side_of(const config::Backend& entry, config::Backend side) {
  // The entry's files may be meant for the other side, so they do not turn on TLS for Redis.
  const auto* const redis = std::get_if<config::RedisBackend>(&side.settings);
  if (redis == nullptr || redis->tls) side.tls = entry.tls;
  side.allow_redirect = entry.allow_redirect;
  side.plaintext = side.plaintext || entry.plaintext;
  return side;
}

Result<std::unique_ptr<Backend>> make(const config::ShadowBackend& settings, const config::Backend& entry,
                                      const Means& means) {
  std::vector<Shadow::Side> sides;
  for (const config::Backend& side : settings.sides) {
    KR_TRY(auto backend, make_backend(side_of(entry, side), means));
    sides.emplace_back(std::move(backend), traits_of(side).layout);
  }
  return std::make_unique<Shadow>(std::move(sides.at(0)), std::move(sides.at(1)));
}

/// Keeps nothing.
Result<std::unique_ptr<Backend>> make(std::monostate, const config::Backend&, const Means&) { return nullptr; }

Traits traits(const config::TestFsBackend& settings) {
  return {layout_of(settings.name_path, settings.root), true, false};
}
Traits traits(const config::S3Backend& settings) { return {layout_of(settings.name_path, settings.root_directory)}; }
Traits traits(const config::GcsBackend& settings) { return {layout_of(settings.name_path, settings.root_directory)}; }
Traits traits(const config::RedisBackend& settings) {
  return {layout_of(settings.name_path, settings.root_directory), true, false};
}
Traits traits(const config::HdfsBackend& settings) { return {layout_of(settings.name_path, "")}; }
Traits traits(const config::SqlBackend&) { return {Layout(Layout::Names::kPlain, "")}; }
Traits traits(const config::HttpBackend&) { return {Layout(Layout::Names::kPlain, ""), false, false}; }
/// Keys keep the prefix, because the catalog needs the whole name.
Traits traits(const config::HuggingFaceBackend&) { return {Layout::upstream("", false), false, false}; }
Traits traits(std::monostate) { return {Layout(Layout::Names::kDocker, ""), false, false}; }

/// Reads go to the active side alone.
Traits traits(const config::ShadowBackend& settings) {
  return {Layout(Layout::Names::kDocker, ""), true, traits_of(settings.sides.at(0)).is_durable};
}

Traits traits(const config::RegistryBackend& settings) {
  const std::vector<std::string> hosts = settings.hosts();
  return {Layout::upstream(settings.strip_prefix, hosts.front() == "docker.io"), false, false, hosts};
}

}  // namespace

Result<Registry::Options> registry_options(const config::RegistryBackend& settings, const config::Backend::Tls& tls) {
  Registry::Options options;
  KR_TRY(options.address, address_of(settings));
  const auto& [scheme, host, port, path] = options.address;
  options.api_path = settings.api_path;
  options.prefix = repository_prefix(path);
  options.credentials = {.fixed = {settings.username, settings.password.text, settings.identity_token.text},
                         .password_file = settings.password_file,
                         .helper = settings.credential_helper,
                         .server = canonical_host(host) == "docker.io"
                                       ? "https://index.docker.io/v1/"
                                       : http::host_line(host, port, scheme == "https")};
  KR_TRY(options.realms, config::HostList::parse(settings.realms));
  if (settings.timeout > Duration::zero()) options.timeout = options.blob_timeout = settings.timeout;
  OfType files{.certificate = settings.certificate,
               .key = settings.key,
               .passphrase = settings.passphrase,
               .name = settings.tls_name};
  if (!settings.ca.empty()) files.authorities.push_back(settings.ca);
  for (const config::NamedFile& file : settings.cas) files.authorities.push_back(file.path);
  KR_TRY(TlsClients clients, tls_clients(tls, std::move(files)));
  options.tls = std::move(clients.own);
  options.elsewhere.tls = std::move(clients.elsewhere);
  return options;
}

Result<std::unique_ptr<Backend>> make_backend(const config::Backend& entry, const Means& means) {
  return std::visit([&](const auto& settings) { return make(settings, entry, means); }, entry.settings);
}

Result<std::shared_ptr<SecretCheck>> make_secret_check(const config::Backend& entry, const Means& means) {
  KR_TRY(Registry::Options options, registry_options(std::get<config::RegistryBackend>(entry.settings), entry.tls));
  KR_TRY(options.elsewhere.allowed, config::HostList::parse(entry.allow_redirect));
  options.credentials = {};
  options.plaintext = entry.plaintext;
  options.secrets = means.secrets;
  return std::make_shared<SecretCheck>(means.client, means.files, std::move(options));
}

Traits traits_of(const config::Backend& entry) {
  return std::visit([](const auto& settings) { return traits(settings); }, entry.settings);
}

}  // namespace kraken::backend
