#include "tools/access/docker_credentials.h"

#include <cstdlib>
#include <filesystem>

#include "config/host.h"
#include "src/base/file.h"
#include "src/base/json_fields.h"
#include "src/base/text.h"
#include "src/core/base64.h"
#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/program.h"
#include "tools/access/credential_file.h"
#include "tools/access/credential_helper.h"

namespace kraken::tools {
namespace {

std::vector<std::string> credential_files() {
  std::vector<std::string> files;
  const auto add = [&](const char* variable, const char* path) {
    const char* const value = std::getenv(variable);
    if (value != nullptr) files.push_back(std::string(value) + path);
    return value != nullptr;
  };
  add("REGISTRY_AUTH_FILE", "");
  if (!add("DOCKER_CONFIG", "/config.json")) add("HOME", "/.docker/config.json");
  add("XDG_RUNTIME_DIR", "/containers/auth.json");
  return files;
}

struct HelperLogin {
  std::string user{}, secret{};
  void fields(this auto& s, auto each) {
    each("Username", s.user, Presence::kNullable);
    each("Secret", s.secret, Presence::kNullable);
  }
};

/// Returns USER:PASSWORD in base64, or empty text if the helper says that it has none. Errors never quote its output,
/// which may hold a secret.
Result<std::string> ask_helper(const std::string& helper, const std::string& server) {
  const std::string program = "docker-credential-" + helper;
  const auto failed = [&](const std::string& why) {
    return fail(Code::kIo, "cannot get the login for {0} from {1}: {2}; run `echo {0} | {1} get` to see why", server,
                program, why);
  };
  net::Loop loop("helper");
  auto asking = net::with_deadline(std::chrono::minutes(1), net::run_program({program, "get"}, server));
  const auto ended = net::block_on(loop.executor(), std::move(asking));
  if (!ended) return failed(ended.error().detail);
  if (trim(ended->output, " \t\r\n") == kCredentialsNotFound) return std::string();
  if (ended->code != 0) return failed(fmt::format("it exited with code {}", ended->code));
  const auto login = parse_message<HelperLogin>(ended->output);
  if (!login) return failed("its output is invalid");
  // Some helpers succeed with an empty secret for a server that they do not know.
  return login->secret.empty() ? std::string() : base64(login->user + ":" + login->secret);
}

/// USER:PASSWORD in base64, or empty.
Result<std::string> find_in(const std::string& path, const std::string& server, const std::string& repository) {
  if (std::error_code absent; !std::filesystem::exists(path, absent)) return std::string();
  KR_TRY(const std::string text, file::read_all(path, kCredentialFileBytesMax));
  KR_TRY(const SavedCredential saved, find_credential(text, path, server, repository));
  if (saved.helper.empty()) return saved.password;
  return ask_helper(saved.helper, server);
}

}  // namespace

Result<std::optional<Login>> docker_login(const client::Target& registry, const std::string& repository) {
  const std::string with_port = config::host_with_port(registry.host, registry.port);
  const std::string server = registry.port == 443 ? registry.host : with_port;
  for (const std::string& path : credential_files()) {
    KR_TRY(std::string password, find_in(path, server, repository));
    if (password.empty() && server != with_port) {
      KR_TRY(password, find_in(path, with_port, repository));
    }
    if (password.empty()) continue;
    Login login{.host = registry.host, .authorization = "Basic " + password, .ca = {}, .port = registry.port};
    for (const char* tool : {"containers", "docker"}) {
      const std::string ca = fmt::format("/etc/{}/certs.d/{}/ca.crt", tool, server);
      if (std::error_code absent; std::filesystem::exists(ca, absent)) login.ca = ca;
    }
    if (const auto cas = cli_tls().cas; !cas.empty()) login.ca = cas.front();
    return std::optional(std::move(login));
  }
  return std::optional<Login>();
}

}  // namespace kraken::tools
