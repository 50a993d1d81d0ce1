#pragma once
// `backends`: services beside the cluster that keep some of its content too.
//
// A new type needs its settings in config/backends/, a row in the table of backends.cc, and a function in
// storage/backend/factory.cc. Threads: plain values.

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "config/backends/gcs.h"
#include "config/backends/hdfs.h"
#include "config/backends/http.h"
#include "config/backends/huggingface.h"
#include "config/backends/redis.h"
#include "config/backends/registry.h"
#include "config/backends/s3.h"
#include "config/backends/shadow.h"
#include "config/backends/sql.h"
#include "config/backends/testfs.h"
#include "src/base/error.h"

namespace kraken::config {

struct Backend {
  std::string names;  // YAML: namespace. A regular expression; what it finds anywhere in a name belongs to this entry
  std::string type;   // the key below `backend`
  // None: what belongs to this entry is kept nowhere else.
  std::variant<std::monostate, TestFsBackend, RegistryBackend, S3Backend, GcsBackend, RedisBackend, HdfsBackend,
               SqlBackend, HttpBackend, ShadowBackend, HuggingFaceBackend>
      settings;
  std::string name;  // by which records know it
  struct Bandwidth {
    std::uint64_t egress_bits_per_sec = 0;  // of the whole cluster; 0: no limit
    std::uint64_t ingress_bits_per_sec = 0;
    friend bool operator==(const Bandwidth&, const Bandwidth&) = default;
  } bandwidth;
  using Tls = OutboundTls;
  Tls tls;
  std::uint32_t concurrency = 8;  // blobs, or parts of them, that go there and come from there at once, of one node
  std::optional<std::uint32_t> download_concurrency = {};
  /// Whoever lowers `concurrency` wants few connections.
  std::uint32_t connections_per_download() const { return download_concurrency.value_or(concurrency < 8 ? 1 : 16); }
  // Hosts, addresses and networks to which the service may send a node, though they are private and it is not.
  std::vector<std::string> allow_redirect;
  bool must_ready = false;           // a node is not ready while it does not answer
  bool deletes = true;               // YAML: delete: tags. A deleted tag is deleted there too; never: only hidden here
  bool purges = false;               // YAML: delete: all. So is a blob that was collected
  std::optional<bool> durable;       // whether what is there may be the only copy; none: as the type is
  bool plaintext = false;            // its secrets may go to another host without TLS
  std::vector<std::string> ignored;  // warnings about Uber Kraken's keys that have no effect
  friend bool operator==(const Backend&, const Backend&) = default;

  /// Of the settings; "" where they have none.
  std::string name_path() const;
  // By its type and its name_path; most can have both.
  bool keeps_blobs() const;
  bool keeps_tags() const;
};

Fields fields(Backend& entry);
/// Checks what spans several keys of an entry, or several entries. The error continues the words "backend entry".
Result<> check_entry(Backend& entry, const std::vector<Backend>& earlier);
/// Binds what an entry has below `backend`: a type and its settings.
Binding type_binding(Backend& entry);
Binding binding_of(std::vector<Backend>& entries);

}  // namespace kraken::config
