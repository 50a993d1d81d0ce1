#pragma once
// Finds a login in Docker's config.json or Podman's auth.json. Threads: pure functions.

#include <string>
#include <string_view>

#include "src/base/error.h"

namespace kraken::tools {

inline constexpr std::size_t kCredentialFileBytesMax = 1 << 20;

/// A login, or the helper that has it.
struct SavedCredential {
  std::string user = {};
  std::string password = {};
  std::string identity_token = {};  // a refresh token, which Docker keeps instead of the password
  std::string registry_token = {};  // a bearer token
  std::string helper = {};          // the name of the program, after "docker-credential-"
  bool is_listed = true;            // false: the helper is the default store, and the file does not name the server

  bool has_secret() const { return !password.empty() || !identity_token.empty() || !registry_token.empty(); }
};

/// `path` names the file in errors, which never quote its text. A blank file has no login.
Result<SavedCredential> find_credential(std::string_view text, std::string_view path, const std::string& server,
                                        const std::string& repository);

}  // namespace kraken::tools
