#pragma once
// The key of each setting of each type of backend. `fields` calls `each(key, member)` for every one: the one list that
// reading and printing share. A dot stands for a section.

#include <type_traits>

#include "config/backend_types.h"

namespace kraken::config {

template <class Settings, class Type>
concept Is = std::is_same_v<std::remove_const_t<Settings>, Type>;

void fields(Is<TestFsBackend> auto& testfs, const auto& each) {
  each("addr", testfs.addr);
  each("root", testfs.root);
  each("name_path", testfs.name_path);
}
void fields(Is<RegistryBackend> auto& registry, const auto& each) {
  each("address", registry.address);
  each("timeout", registry.timeout);
  each("strip_prefix", registry.strip_prefix);
  each("aliases", registry.aliases);
  each("security.basic.username", registry.username);
  each("security.basic.password", registry.password);
  each("security.tls.ca", registry.ca);
  each("security.tls.cas", registry.cas);
  each("security.tls.name", registry.tls_name);
  each("security.tls.client.disabled", registry.plain);
  each("security.tls.client.cert.path", registry.certificate);
  each("security.tls.client.key.path", registry.key);
  each("security.tls.client.passphrase.path", registry.passphrase);
}
void fields(Is<S3Backend> auto& s3, const auto& each) {
  each("username", s3.username);
  each("region", s3.region);
  each("bucket", s3.bucket);
  each("endpoint", s3.endpoint);
  each("disable_ssl", s3.disable_ssl);
  each("force_path_style", s3.force_path_style);
  each("root_directory", s3.root_directory);
  each("upload_part_size", s3.upload_part_size);
  each("upload_concurrency", s3.upload_concurrency);
  each("name_path", s3.name_path);
  each("credentials", s3.credentials);
  each("aws_access_key_id", s3.aws_access_key_id);
  each("aws_secret_access_key", s3.aws_secret_access_key);
  each("aws_session_token", s3.aws_session_token);
}
void fields(Is<GcsBackend> auto& gcs, const auto& each) {
  each("username", gcs.username);
  each("bucket", gcs.bucket);
  each("endpoint", gcs.endpoint);
  each("root_directory", gcs.root_directory);
  each("upload_part_size", gcs.upload_part_size);
  each("name_path", gcs.name_path);
  each("key_style", gcs.key_style);
  each("credentials", gcs.credentials);
  each("access_blob", gcs.access_blob);
  each("access_file", gcs.access_file);
}
void fields(Is<RedisBackend> auto& redis, const auto& each) {
  each("redis.addr", redis.redis.addr);
  each("redis_cluster.addrs", redis.redis_cluster.addrs);
  each("redis_cluster.max_redirects", redis.redis_cluster.max_redirects);
  each("username", redis.username);
  each("password", redis.password);
  each("password_file", redis.password_file);
  each("ttl", redis.ttl);
  each("part_size", redis.part_size);
  each("root_directory", redis.root_directory);
  each("name_path", redis.name_path);
}
void fields(Is<HdfsBackend> auto& hdfs, const auto& each) {
  each("namenodes", hdfs.namenodes);
  each("username", hdfs.username);
  each("root_directory", hdfs.root_directory);
  each("name_path", hdfs.name_path);
  each("upload_directory", hdfs.upload_directory);
  each("delegation_token", hdfs.delegation_token);
  each("https", hdfs.https);
  each("ca", hdfs.ca);
}
void fields(Is<SqlBackend> auto& sql, const auto& each) {
  each("dialect", sql.dialect);
  each("connection_string", sql.connection_string);
  each("username", sql.username);
  each("user", sql.user);
  each("password", sql.password);
  each("ca", sql.ca);
  each("debug_logging", sql.debug_logging);
}
void fields(Is<HttpBackend> auto& http, const auto& each) {
  each("download_url", http.download_url);
  each("download_timeout", http.download_timeout);
  each("ca", http.ca);
}
void fields(Is<ShadowBackend> auto& shadow, const auto& each) {
  each("active_backend", shadow.sides.at(0));
  each("shadow_backend", shadow.sides.at(1));
}

}  // namespace kraken::config
