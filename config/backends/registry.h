#pragma once

#include "config/backends/common.h"

namespace kraken::config {

/// `registry_blob` and `registry_tag`: another registry, from which is read.
struct RegistryBackend {
  std::string address;  // [scheme://]host[:port][/repository prefix]
  Duration timeout{};   // without an answer; 0: 30 s, and 5 min for a layer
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
  std::string password_file = {};
  Secret identity_token = {};
  std::string credential_helper = {};
  std::vector<std::string> realms = {};  // token servers in other domains that may get the credentials
  bool passthrough = false;
  bool keep_deleted_tags = false;
  // Only an entry of registry.mirrors sets these three.
  std::string host = {};      // It replaces the host of `address` in image references.
  std::string api_path = {};  // It precedes /v2/.
  bool is_mirror = false;     // The entry has no account.
  friend bool operator==(const RegistryBackend&, const RegistryBackend&) = default;

  bool has_login() const { return !username.empty() || !identity_token.text.empty() || !credential_helper.empty(); }
  /// Returns the canonical hosts that select it: its own, then its aliases.
  std::vector<std::string> hosts() const;
};

Fields fields(RegistryBackend& registry);
/// The errors in `security`, which remotes have too.
std::vector<std::string> check_security(const RegistryBackend& registry);
BackendCheck check(RegistryBackend& registry, const std::string& type);

}  // namespace kraken::config
