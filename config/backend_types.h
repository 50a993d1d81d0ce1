#pragma once
// The settings of each type of backend, with stock Kraken's keys as members (backend_fields.h names them), and what
// must hold between them. Threads: plain values.

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/clock.h"

namespace kraken::config {

/// Prints as "***".
struct Secret {
  std::string text;
  friend bool operator==(const Secret&, const Secret&) = default;
};

/// A file as stock's TLS sections name it.
struct NamedFile {
  std::string path;
  friend bool operator==(const NamedFile&, const NamedFile&) = default;
};

struct TestFsBackend {
  std::string addr;  // host:port
  std::string root;
  std::string name_path;
  friend bool operator==(const TestFsBackend&, const TestFsBackend&) = default;
};

/// `registry_blob` and `registry_tag`: another registry, from which is read.
struct RegistryBackend {
  std::string address;  // host, host:port, or with its scheme
  Duration timeout{};   // without an answer; 0: 30 s
  std::string strip_prefix;
  std::vector<std::string> aliases;  // other hosts by which `?ns=` selects it
  std::string username;
  Secret password;
  std::string ca;  // file
  bool plain = false;
  std::vector<NamedFile> cas;  // more of them, in stock's form
  std::string tls_name;        // what its certificate must name; "": the host
  std::string certificate;     // ours, a file, as the two below
  std::string key;
  std::string passphrase;
  friend bool operator==(const RegistryBackend&, const RegistryBackend&) = default;
};

struct S3Backend {
  std::string username = {};
  std::string region = {};
  std::string bucket = {};
  std::string endpoint = {};  // host or host:port; "": AWS itself
  bool disable_ssl = false;
  bool force_path_style = false;
  std::string root_directory = {};
  std::uint64_t upload_part_size = 64 << 20;
  std::uint32_t upload_concurrency = 10;
  std::string name_path = {};
  std::string credentials = {};        // "" and "static": the keys below; or who gives others (s3_login.h)
  std::string aws_access_key_id = {};  // "": all three come from the environment
  Secret aws_secret_access_key = {};
  Secret aws_session_token = {};
  friend bool operator==(const S3Backend&, const S3Backend&) = default;
};

/// Google Cloud Storage.
struct GcsBackend {
  std::string username = {};
  std::string bucket = {};
  std::string endpoint = {};  // "": Google's own
  std::string root_directory = {};
  std::uint64_t upload_part_size = 64 << 20;
  std::string name_path = {};
  std::string key_style = {};    // "docker" or "kraken": the form of the bucket's names; "": the bucket tells
  std::string credentials = {};  // "" and "key": the key below; or who gives tokens (gcs_login.h)
  Secret access_blob = {};       // the JSON of a service account's key
  std::string access_file = {};  // or where it is
  friend bool operator==(const GcsBackend&, const GcsBackend&) = default;
};

/// redis_blob and redis_tag: one server, or a cluster.
struct RedisBackend {
  struct Server {
    std::string addr;  // host:port
    friend bool operator==(const Server&, const Server&) = default;
  };
  struct Cluster {
    std::vector<std::string> addrs;  // some of its nodes
    std::uint32_t max_redirects = 3;
    friend bool operator==(const Cluster&, const Cluster&) = default;
  };
  Server redis;
  Cluster redis_cluster;
  std::string username;
  Secret password;
  std::string password_file;  // instead of `password`
  Duration ttl{};             // 0: what is written stays
  std::uint64_t part_size = 32 << 20;
  std::string root_directory;
  std::string name_path;  // `identity` costs least: with docker's folders, each deleted tag is a walk through all keys
  friend bool operator==(const RedisBackend&, const RedisBackend&) = default;
};

struct HdfsBackend {
  std::vector<std::string> namenodes = {};  // host:port of their web pages
  std::string username = {};
  std::string root_directory = "/infra/dockerRegistry/";
  std::string name_path = {};
  std::string upload_directory = "_uploads";  // below the root
  std::string delegation_token = {};          // file; its token counts in place of the username
  bool https = false;
  std::string ca = {};  // file
  friend bool operator==(const HdfsBackend&, const HdfsBackend&) = default;
};

/// Tags alone, as rows of a table.
struct SqlBackend {
  std::string dialect;       // mysql, which is MariaDB too, or sqlite3
  Secret connection_string;  // connection_string.h
  std::string username;      // in stock: whose login of its section `auth`
  std::string user;          // with `password` instead of the connection string's, as that section has them
  Secret password;
  std::string ca;  // file
  bool debug_logging = false;
  friend bool operator==(const SqlBackend&, const SqlBackend&) = default;
};

/// Blobs alone, from a web server, by a URL with %s where the digest's hexadecimal digits go.
struct HttpBackend {
  Secret download_url;          // its query may have a key in it
  Duration download_timeout{};  // without an answer; 0: 30 s
  std::string ca;               // file
  friend bool operator==(const HttpBackend&, const HttpBackend&) = default;
};

struct Backend;  // config/backends.h

/// Two backends as one, while content moves from one to the other.
struct ShadowBackend {
  ShadowBackend();
  std::vector<Backend> sides;  // two: the active one, from which is read, and its shadow
  friend bool operator==(const ShadowBackend&, const ShadowBackend&);
};

/// What is to be said of settings that were read.
struct BackendCheck {
  std::string name;                       // by which records know it, unless the entry has one
  std::vector<std::string> wrong;         // each goes on after "an entry of backends"
  std::vector<std::string> ignored = {};  // the same, of what is left out while the entry counts
};
/// `type`: the key under which they stood. Settings that are left out get their defaults.
BackendCheck check(TestFsBackend& testfs, const std::string& type);
BackendCheck check(RegistryBackend& registry, const std::string& type);
BackendCheck check(S3Backend& s3, const std::string& type);
BackendCheck check(GcsBackend& gcs, const std::string& type);
BackendCheck check(RedisBackend& redis, const std::string& type);
BackendCheck check(HdfsBackend& hdfs, const std::string& type);
BackendCheck check(SqlBackend& sql, const std::string& type);
BackendCheck check(HttpBackend& http, const std::string& type);
BackendCheck check(ShadowBackend& shadow, const std::string& type);

}  // namespace kraken::config
