#pragma once
// Finds a login in Docker's config.json or Podman's auth.json. Threads: pure functions.

#include <string>
#include <string_view>

#include "src/base/error.h"

namespace kraken::tools {

inline constexpr std::size_t kCredentialFileBytesMax = 1 << 20;

/// At most one is set.
struct SavedCredential {
  std::string password = {};  // USER:PASSWORD in base64
  std::string helper = {};    // the name of the program that has it, after "docker-credential-"
};

/// `path` names the file in errors, which never quote its text. A blank file has no login.
Result<SavedCredential> find_credential(std::string_view text, std::string_view path, const std::string& server,
                                        const std::string& repository);

}  // namespace kraken::tools
