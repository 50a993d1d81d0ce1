#include "tools/access/docker_credentials.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <set>

#include "config/host.h"
#include "src/base/file.h"
#include "src/base/json_fields.h"
#include "src/base/text.h"
#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/program.h"
#include "tools/access/credential_helper.h"

namespace kraken::tools {
namespace {

namespace fs = std::filesystem;

constexpr const char* kHubServer = "index.docker.io";
constexpr const char* kInlineSettings = "DOCKER_AUTH_CONFIG";
constexpr const char* kTokenUser = "<token>";  // With this name, a helper says that its secret is an identity token.

/// The variable's value with `below` appended, or `otherwise` if it is not set.
std::string from_variable(const char* name, const char* below, const std::string& otherwise = "") {
  const char* const value = std::getenv(name);
  return value == nullptr || *value == '\0' ? otherwise : std::string(value) + below;
}

std::vector<std::string> credential_files() {
  return {
      from_variable("REGISTRY_AUTH_FILE", ""),
      from_variable("DOCKER_CONFIG", "/config.json", from_variable("HOME", "/.docker/config.json")),
      from_variable("XDG_RUNTIME_DIR", "/containers/auth.json",
                    fmt::format("/run/containers/{}/auth.json", ::getuid())),
      from_variable("XDG_CONFIG_HOME", "/containers/auth.json", from_variable("HOME", "/.config/containers/auth.json")),
      from_variable("HOME", "/.dockercfg")};
}

/// The names under which the registry may be listed.
std::vector<std::string> server_names(const client::Target& registry) {
  const std::string with_port = config::host_with_port(registry.host, registry.port);
  if (registry.port != client::kHttpsPort) return {with_port};
  if (registry.host == "registry-1.docker.io" || registry.host == kHubServer)
    return {kHubServer, "docker.io", "registry-1.docker.io"};
  return {registry.host, with_port};
}

struct HelperLogin {
  std::string user{}, secret{};
  void fields(this auto& s, auto each) {
    each("Username", s.user, Presence::kNullable);
    each("Secret", s.secret, Presence::kNullable);
  }
};

/// The result has no secret if the helper says that it has none. Errors never quote its output, which may hold one.
Result<SavedCredential> ask_helper(const std::string& helper, const std::string& server) {
  const std::string program = "docker-credential-" + helper;
  const auto failed = [&](const std::string& why) {
    return fail(Code::kIo, "cannot get the login for {0} from {1}: {2}; run `echo {0} | {1} get` to see why", server,
                program, why);
  };
  net::Loop loop("helper");
  auto asking = net::with_deadline(std::chrono::minutes(1), net::run_program({program, "get"}, server));
  const auto ended = net::block_on(loop.executor(), std::move(asking));
  if (!ended) return failed(ended.error().detail);
  if (trim(ended->output, " \t\r\n") == kCredentialsNotFound) return SavedCredential();
  if (ended->code != 0) return failed(fmt::format("it exited with code {}", ended->code));
  const auto login = parse_message<HelperLogin>(ended->output);
  if (!login) return failed("its output is invalid");
  if (login->user == kTokenUser) return SavedCredential{.identity_token = login->secret};
  return SavedCredential{.user = login->user, .password = login->secret};
}

Result<std::optional<SavedCredential>> find_in(std::string_view text, std::string_view path,
                                               const client::Target& registry, const std::string& repository) {
  for (const std::string& server : server_names(registry)) {
    KR_TRY(SavedCredential saved, find_credential(text, path, server, repository));
    if (!saved.helper.empty()) {
      const auto asked = ask_helper(saved.helper, server == kHubServer ? "https://index.docker.io/v1/" : server);
      // A store that is locked or not installed must not stop the pulls from registries that it was never used for.
      if (!asked && saved.is_listed) return std::unexpected(asked.error());
      saved = asked.value_or(SavedCredential());
    }
    if (!saved.has_secret()) continue;
    if (saved.user.empty()) saved.user = kTokenUser;
    return std::optional(std::move(saved));
  }
  return std::optional<SavedCredential>();
}

void add_certificates(const fs::path& directory, config::Tls& files) {
  std::set<fs::path> readable;
  std::error_code absent;
  for (fs::directory_iterator entry(directory, absent), end; entry != end; entry.increment(absent))
    if (::access(entry->path().c_str(), R_OK) == 0) readable.insert(entry->path());
  for (const fs::path& path : readable) {
    if (path.extension() == ".crt") files.cas.push_back(path.string());
    const fs::path key = fs::path(path).replace_extension(".key");
    if (path.extension() == ".cert" && readable.contains(key) && files.client.key.path.empty())
      files.client = {.cert = {path.string()}, .key = {key.string()}, .passphrase = {}};
  }
}

}  // namespace

Result<std::optional<SavedCredential>> docker_login(const client::Target& registry, const std::string& repository) {
  auto found = find_in(from_variable(kInlineSettings, ""), kInlineSettings, registry, repository);
  for (const std::string& path : credential_files()) {
    if (!found || found->has_value()) break;
    if (std::error_code absent; !fs::exists(path, absent)) continue;
    KR_TRY(const std::string text, file::read_all(path, kCredentialFileBytesMax));
    found = find_in(text, path, registry, repository);
  }
  return found;
}

config::Tls with_docker_certificates(config::Tls files, const client::Target& registry) {
  for (const std::string& settings : {from_variable("HOME", "/.config"), std::string("/etc")}) {
    if (settings.empty()) continue;
    for (const char* tool : {"containers", "docker"})
      for (const std::string& server : server_names(registry))
        add_certificates(fs::path(settings) / tool / "certs.d" / server, files);
  }
  return files;
}

}  // namespace kraken::tools
