#pragma once
// Shared by the settings of all backend types. Each type has a struct and two functions:
//   fields(settings, each)  calls each(key, member) for every setting, to read or print it; a dot marks a section
//   check(settings, type)   validates the settings and fills in defaults; `type` is the key below `backend`

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <type_traits>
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

/// An entry's `tls`: paths of PEM files.
struct OutboundTls {
  std::string ca;    // trusted in addition to the system's CAs
  std::string cert;  // the client certificate
  std::string key;   // empty: it is in the certificate's file
  friend bool operator==(const OutboundTls&, const OutboundTls&) = default;
};

template <class Settings, class Type>
concept Is = std::is_same_v<std::remove_const_t<Settings>, Type>;

/// Each message continues the words "backend entry".
struct BackendCheck {
  std::string name;                // the backend's identity in metadata, unless the entry has a name
  std::vector<std::string> wrong;  // errors

  /// Adds an error unless `value` is empty or one of `choices`.
  void choice(std::string_view type, std::string_view key, const std::string& value,
              std::initializer_list<std::string_view> choices);
  /// Each adds an error unless `value` is empty or has that form (config/address.h).
  void web_address(std::string_view key, const std::string& value);
  void host_and_port(std::string_view key, const std::string& value);
};

}  // namespace kraken::config
