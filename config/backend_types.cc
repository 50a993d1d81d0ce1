#include "config/backend_types.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "config/connection_string.h"
#include "config/host.h"
#include "config/values.h"

namespace kraken::config {
namespace {

constexpr std::uint64_t kRedisPartMax = 512 << 20;

void check_credentials(std::string_view type, const std::string& credentials,
                       std::initializer_list<std::string_view> known, BackendCheck& out) {
  if (credentials.empty() || std::ranges::find(known, credentials) != known.end()) return;
  out.wrong.push_back(
      fmt::format("has `credentials: {}`; for {} use one of {}", credentials, type, fmt::join(known, ", ")));
}

}  // namespace

BackendCheck check(TestFsBackend& testfs, const std::string&) {
  BackendCheck out{.name = fmt::format("testfs:{}/{}", testfs.addr, testfs.root), .wrong = {}};
  if (testfs.addr.empty()) out.wrong.emplace_back("of type testfs requires `addr` (host:port)");
  return out;
}

BackendCheck check(RegistryBackend& registry, const std::string& type) {
  BackendCheck out{.name = "registry:" + registry.address, .wrong = {}};
  if (registry.address.empty()) out.wrong.push_back(fmt::format("of type {} requires `address`", type));
  return out;
}

BackendCheck check(S3Backend& s3, const std::string&) {
  // "/root" and "root" are one place.
  const std::string_view root = std::string_view(s3.root_directory).substr(s3.root_directory.starts_with('/') ? 1 : 0);
  BackendCheck out{.name = fmt::format("s3:{}/{}/{}", s3.endpoint.empty() ? "aws" : s3.endpoint, s3.bucket, root),
                   .wrong = {}};
  if (s3.bucket.empty()) out.wrong.emplace_back("of type s3 requires `bucket`");
  check_credentials("s3", s3.credentials, {"static", "environment", "container", "web_identity", "instance"}, out);
  const bool has_keys = !s3.aws_access_key_id.empty() || !s3.aws_secret_access_key.text.empty();
  if (has_keys && !s3.credentials.empty() && s3.credentials != "static")
    out.wrong.push_back(
        fmt::format("of type s3 sets both access keys and `credentials: {}`; remove one", s3.credentials));
  // 0 is the default, as in stock.
  if (s3.upload_part_size == 0) s3.upload_part_size = S3Backend().upload_part_size;
  if (s3.upload_concurrency == 0) s3.upload_concurrency = S3Backend().upload_concurrency;
  return out;
}

BackendCheck check(GcsBackend& gcs, const std::string&) {
  // "/root" and "root" are one place.
  const std::string_view root =
      std::string_view(gcs.root_directory).substr(gcs.root_directory.starts_with('/') ? 1 : 0);
  BackendCheck out{.name = fmt::format("gcs:{}/{}", gcs.bucket, root), .wrong = {}};
  if (gcs.bucket.empty()) out.wrong.emplace_back("of type gcs requires `bucket`");
  if (gcs.upload_part_size == 0) gcs.upload_part_size = GcsBackend().upload_part_size;
  if (!gcs.key_style.empty() && gcs.key_style != "docker" && gcs.key_style != "kraken")
    out.wrong.push_back(fmt::format("has the invalid key_style \"{}\"; use docker or kraken", gcs.key_style));
  check_credentials("gcs", gcs.credentials, {"key", "instance", "web_identity"}, out);
  if (gcs.credentials == "instance" && !(gcs.access_blob.text.empty() && gcs.access_file.empty()))
    out.wrong.emplace_back("of type gcs sets both a key and `credentials: instance`; remove one");
  if (!gcs.access_blob.text.empty() && !gcs.access_file.empty())
    out.wrong.emplace_back("of type gcs sets both access_blob and access_file; remove one");
  return out;
}

BackendCheck check(RedisBackend& redis, const std::string& type) {
  const bool is_cluster = !redis.redis_cluster.addrs.empty();
  BackendCheck out{.name = fmt::format("redis:{}/{}", is_cluster ? redis.redis_cluster.addrs.front() : redis.redis.addr,
                                       redis.root_directory),
                   .wrong = {}};
  if (is_cluster != redis.redis.addr.empty())
    out.wrong.push_back(fmt::format(
        "of type {} requires exactly one of `redis: {{addr: host:port}}` and `redis_cluster: {{addrs: [..]}}`", type));
  const bool has_password = !redis.password.text.empty();
  if (!redis.username.empty() && !has_password && redis.password_file.empty())
    out.wrong.push_back(fmt::format("of type {} has a username but no password", type));
  if (has_password && !redis.password_file.empty())
    out.wrong.push_back(fmt::format("of type {} sets both password and password_file; remove one", type));
  if (redis.root_directory.contains('{'))
    out.wrong.emplace_back(
        "has a brace in root_directory, so Redis Cluster would store every key on one node; remove the brace");
  if (redis.part_size == 0 || redis.part_size > kRedisPartMax)
    out.wrong.push_back(fmt::format("has the invalid part_size {}; it must be positive and at most {}",
                                    format_bytes(redis.part_size), format_bytes(kRedisPartMax)));
  if (redis.ttl != Duration::zero() && redis.ttl < std::chrono::seconds(1))
    out.wrong.push_back(fmt::format("has the ttl {}; add a unit, as in 30d", format_duration(redis.ttl)));
  return out;
}

BackendCheck check(HdfsBackend& hdfs, const std::string&) {
  // "/root/" and "root" are one place.
  std::string_view root = hdfs.root_directory;
  while (root.starts_with('/')) root.remove_prefix(1);
  while (root.ends_with('/')) root.remove_suffix(1);
  BackendCheck out{.name = fmt::format("hdfs:{}/{}", hdfs.namenodes.empty() ? "" : hdfs.namenodes.front(), root),
                   .wrong = {}};
  if (hdfs.namenodes.empty()) out.wrong.emplace_back("of type hdfs requires `namenodes`, a list of host:port");
  if (hdfs.upload_directory.empty()) hdfs.upload_directory = HdfsBackend().upload_directory;  // as in stock
  if (hdfs.name_path == "identity")
    out.ignored.emplace_back(
        "of type hdfs with name_path identity stores only blobs, because HDFS paths cannot contain the colon of "
        "repository:tag; remove name_path to store tags too");
  return out;
}

BackendCheck check(SqlBackend& sql, const std::string&) {
  BackendCheck out{.name = "sql:" + sql.dialect, .wrong = {}};
  if (!sql.password.text.empty() && sql.user.empty()) out.wrong.emplace_back("of type sql has a password but no user");
  if (sql.connection_string.text.empty()) {
    out.wrong.emplace_back("of type sql requires `connection_string`");
  } else if (sql.dialect == "mysql") {
    const auto server = parse_mysql_server(sql.connection_string.text);
    if (!server) {
      out.wrong.push_back("has an invalid connection_string: " + server.error().detail);
      return out;
    }
    const std::string host =
        server->port == MysqlServer().port ? server->host : host_with_port(server->host, server->port);
    out.name = fmt::format("sql:mysql/{}/{}", host, server->database);
  } else if (sql.dialect == "sqlite3") {
    const std::string file = sqlite_file(sql.connection_string.text);
    out.name = "sql:sqlite3/" + file.substr(0, file.find('?'));
    if (file.contains(":memory:") || file.contains("mode=memory"))
      out.wrong.emplace_back("of type sql uses an in-memory database, which loses tags on restart; use a file");
  } else {
    out.wrong.push_back(fmt::format("has the unsupported sql dialect \"{}\"; use mysql or sqlite3", sql.dialect));
  }
  return out;
}

BackendCheck check(HttpBackend& http, const std::string&) {
  const std::string& url = http.download_url.text;
  const std::size_t mark = url.find("%s");
  // Without the query, and without what may be a login, which is refused below.
  std::string_view place = std::string_view(url).substr(0, url.find('?'));
  place.remove_prefix(place.find("//") == std::string_view::npos ? 0 : place.find("//") + 2);
  const bool has_login = place.substr(0, place.find('/')).contains('@');
  BackendCheck out{.name = fmt::format("http:{}", has_login ? "" : place), .wrong = {}};
  if (has_login || !(url.starts_with("http://") || url.starts_with("https://")))
    out.wrong.emplace_back(
        "of type http requires a `download_url` that starts with http:// or https:// and contains no credentials");
  if (mark == std::string::npos || url.find('%') != mark || url.rfind('%') != mark)
    out.wrong.emplace_back("of type http requires exactly one %s (the digest) and no other % in `download_url`");
  return out;
}

}  // namespace kraken::config
