#include "tools/access/docker_credentials.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "config/host.h"
#include "src/base/file.h"
#include "src/core/base64.h"
#include "src/core/json_text.h"
#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/program.h"

namespace kraken::tools {
namespace {

using nlohmann::json;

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

std::string ask_helper(const std::string& helper, const std::string& server) {
  net::Loop loop("helper");
  auto asking = net::run_program({"docker-credential-" + helper, "get"}, server);
  const auto ended = net::block_on(loop.executor(), net::with_deadline(std::chrono::minutes(1), std::move(asking)));
  const json answer = json::parse(ended && ended->code == 0 ? ended->output : "", nullptr, false);
  const std::string secret = text_at(answer, "Secret");
  return secret.empty() ? "" : base64(text_at(answer, "Username") + ":" + secret);
}

/// Null if the file is absent or blank.
Result<json> read_credential_file(const std::string& path) {
  if (std::error_code absent; !std::filesystem::exists(path, absent)) return json();
  KR_TRY(const std::string text, file::read_all(path, 1 << 20));
  if (text.find_first_not_of(" \t\r\n") == std::string::npos) return json();
  try {
    return json::parse(text);
  } catch (const json::parse_error& error) {  // its message may quote a password
    const auto line = 1 + std::ranges::count(std::string_view(text).substr(0, error.byte - 1), '\n');
    return fail(Code::kInvalidArgument, "{}:{} is not valid JSON; correct or remove the file", path, line);
  } catch (const json::out_of_range&) {
    return fail(Code::kInvalidArgument, "{} has a number that is too large; correct or remove the file", path);
  }
}

/// How closely a key of "auths" names the repository; 0 if it does not. A URL stands for its host, whatever its path.
/// Podman also has HOST/PREFIX.
std::size_t closeness(std::string_view key, const std::string& server, const std::string& repository) {
  if (client::take_scheme(key) != client::Scheme::kAny) return key.substr(0, key.find('/')) == server ? 1 : 0;
  if (key.ends_with('/')) key.remove_suffix(1);
  return fmt::format("{}/{}/", server, repository).starts_with(fmt::format("{}/", key)) ? 1 + key.size() : 0;
}

/// USER:PASSWORD in base64, or empty.
std::string find_in(const json& settings, const std::string& server, const std::string& repository) {
  if (!settings.is_object()) return {};
  if (const std::string helper = text_at(settings.value("credHelpers", json()), server); !helper.empty())
    return ask_helper(helper, server);
  const json logins = settings.value("auths", json());
  if (!logins.is_object()) return {};
  const json* closest = nullptr;
  std::size_t best = 0;
  for (auto entry = logins.begin(); entry != logins.end(); ++entry) {
    const std::size_t rank = closeness(entry.key(), server, repository);
    if (rank > best) closest = &entry.value();
    best = std::max(best, rank);
  }
  if (closest == nullptr) return {};
  if (std::string both = text_at(*closest, "auth"); !both.empty()) return both;
  if (const std::string password = text_at(*closest, "password"); !password.empty())
    return base64(text_at(*closest, "username") + ":" + password);
  const std::string store = text_at(settings, "credsStore");
  return store.empty() ? "" : ask_helper(store, server);
}

}  // namespace

Result<std::optional<Login>> docker_login(const client::Target& registry, const std::string& repository) {
  const std::string with_port = config::host_with_port(registry.host, registry.port);
  const std::string server = registry.port == 443 ? registry.host : with_port;
  for (const std::string& path : credential_files()) {
    KR_TRY(const json settings, read_credential_file(path));
    std::string password = find_in(settings, server, repository);
    if (password.empty() && server != with_port) password = find_in(settings, with_port, repository);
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
