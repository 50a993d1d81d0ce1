#pragma once
// These are shared by the settings of all backend types. Each type has a struct and two functions:
//   fields(settings)       declares its keys (config/fields.h); a dot marks a section
//   check(settings, type)  validates the settings and fills in defaults; `type` is the key below `backend`
// Threads: plain values.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "config/fields_fwd.h"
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

/// An entry's `tls`: paths of PEM files.
struct OutboundTls {
  std::string ca;    // trusted in addition to the system's CAs
  std::string cert;  // the client certificate
  std::string key;   // empty: it is in the certificate's file
  friend bool operator==(const OutboundTls&, const OutboundTls&) = default;
};

/// No count among a backend's settings may exceed this.
inline constexpr std::uint32_t kBackendCountMax = 100;

// Several sections have these keys and values.
Field name_path_field(std::string& member);
Field root_directory_field(std::string& member);
Field ca_field(std::string& member);
Field tls_field(OutboundTls& tls);
Field allow_redirect_field(std::vector<std::string>& hosts);
Field plaintext_field(bool& member);
Binding host_list_binding(std::vector<std::string>& hosts);

/// Each message continues the words "backend entry".
struct BackendCheck {
  std::string name;                // the backend's identity in metadata, unless the entry has a name
  std::vector<std::string> wrong;  // errors

  /// Each adds an error unless `value` is empty or has that form (config/address.h).
  void web_address(std::string_view key, const std::string& value);
  void host_and_port(std::string_view key, const std::string& value);
};

}  // namespace kraken::config
