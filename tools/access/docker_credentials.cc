#include "tools/access/docker_credentials.h"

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

/// USER:PASSWORD in base64, or empty.
std::string find_in(const json& settings, const std::string& server) {
  if (!settings.is_object()) return {};
  if (const std::string helper = text_at(settings.value("credHelpers", json()), server.c_str()); !helper.empty())
    return ask_helper(helper, server);
  const json logins = settings.value("auths", json());
  for (const std::string& key : {server, "https://" + server}) {
    if (!logins.is_object() || !logins.contains(key)) continue;
    const std::string store = text_at(settings, "credsStore");
    return store.empty() || logins[key].contains("auth") ? text_at(logins[key], "auth") : ask_helper(store, server);
  }
  return {};
}

}  // namespace

std::optional<Login> docker_login(const client::Target& registry) {
  const std::string with_port = config::host_with_port(registry.host, registry.port);
  const std::string server = registry.port == 443 ? registry.host : with_port;
  for (const std::string& path : credential_files()) {
    const json settings = json::parse(file::read_all(path, 1 << 20).value_or(""), nullptr, false);
    std::string password = find_in(settings, server);
    if (password.empty() && server != with_port) password = find_in(settings, with_port);
    if (password.empty()) continue;
    Login login{.host = registry.host, .authorization = "Basic " + password, .ca = {}, .port = registry.port};
    for (const char* tool : {"containers", "docker"}) {
      const std::string ca = fmt::format("/etc/{}/certs.d/{}/ca.crt", tool, server);
      if (std::error_code absent; std::filesystem::exists(ca, absent)) login.ca = ca;
    }
    if (const auto cas = cli_tls().cas; !cas.empty()) login.ca = cas.front();
    return login;
  }
  return std::nullopt;
}

}  // namespace kraken::tools
