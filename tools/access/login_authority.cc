#include "tools/access/login_authority.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <vector>

#include "src/api/registry.h"
#include "src/base/printable.h"
#include "src/registry/auth/join_client.h"
#include "tools/confirm.h"

namespace kraken::tools {
namespace {

Result<std::filesystem::path> saved_authorities() {
  KR_TRY(const auto logins, login_file());
  return std::filesystem::absolute(logins.parent_path() / "ca");
}

bool names_authority(const char* variable) {
  const char* const value = std::getenv(variable);
  return value != nullptr && *value != '\0';
}

/// False if the node's certificate is not of that CA, or the file is unusable.
Result<bool> verifies_node(Caller& caller, const Target& node, const std::string& ca) {
  const auto tls = tls_for({.host = node.host, .authorization = {}, .ca = ca});
  if (!tls) return false;
  http::ClientRequest request;
  request.host = node.host;
  request.port = node.port;
  request.tls = *tls;
  request.target = api::kProbes.health.path;
  const auto reply = caller.call(std::move(request));
  if (reply || reply.error().code == Code::kDenied) return reply.has_value();
  return std::unexpected(reply.error());
}

/// None: there is no terminal. Standard input may carry the password instead.
std::optional<bool> ask_at_terminal(const std::string& question) {
  if (::isatty(STDIN_FILENO) == 1) return confirm(question).value_or(false);
  std::ifstream keyboard("/dev/tty");
  if (!keyboard) return std::nullopt;
  std::ofstream("/dev/tty") << question << " [y/N] ";
  std::string answer;
  std::getline(keyboard, answer);
  return answer == "y" || answer == "yes";
}

Result<> confirm_authority(const access::ShownAuthority& shown, bool has_changed) {
  const std::string facts =
      fmt::format("{} has {} CA, with the SHA-256 fingerprint {}", printable(shown.server),
                  has_changed ? "ANOTHER than the last login's" : "an unknown", shown.fingerprint);
  const auto answer = ask_at_terminal(facts +
                                      ".\nCompare it with tls.authority in a node's log, or with `kraken cert show` of "
                                      "the node's ca.crt.\nTrust this CA?");
  if (answer.value_or(false)) return {};
  if (answer) return fail(Code::kDenied, "the CA was not confirmed, so no password was sent");
  return fail(Code::kDenied,
              "{}, and there is no terminal to confirm it, so no password was sent; pass the cluster's ca.crt with "
              "--ca, or set KRAKEN_TOKEN to a join token from `kraken cert token --agents`",
              facts);
}

}  // namespace

Result<std::string> find_login_authority(Caller& caller, const Target& node, const std::string& join_token) {
  std::vector<std::string> known = cli_tls().cas;
  if (!known.empty() && (names_authority("KRAKEN_CA") || names_authority("KRAKEN_CERT"))) return known.front();
  const auto last = saved_login(node.host, node.port);
  if (last && !last->ca.empty()) known.push_back(last->ca);
  known.emplace_back();
  for (const std::string& ca : known) {
    KR_TRY(const bool verifies, verifies_node(caller, node, ca));
    if (verifies) return ca;
  }

  net::Loop loop("login");
  net::FilePool pool(1, 16);
  const auto shown = net::block_on(
      loop.executor(), access::ask_for_authority(pool, {node.host, node.port}, api::kCredentials.authority));
  if (!shown)
    return fail(shown.error().code, "no trusted CA verifies this server, and it shows none ({}); pass one with --ca",
                shown.error().detail);
  if (join_token.empty()) {
    KR_CHECK(confirm_authority(*shown, last.has_value()));
  } else {
    KR_TRY(const JoinToken token, JoinToken::parse(join_token));
    KR_CHECK(access::check_against_token(*shown, token));
  }
  KR_TRY(const auto directory, saved_authorities());
  const std::filesystem::path path = directory / (shown->fingerprint + ".crt");
  KR_CHECK(file::make_folders(directory));
  KR_CHECK(file::replace(path, shown->certificate.text, 0600));
  return path.string();
}

void forget_unused_authorities() {
  const auto directory = saved_authorities();
  if (!directory) return;
  const std::vector<Login> logins = saved_logins();
  std::error_code ec;
  for (const auto& entry : std::filesystem::directory_iterator(*directory, ec))
    if (!std::ranges::contains(logins, entry.path().string(), &Login::ca)) std::filesystem::remove(entry.path(), ec);
}

}  // namespace kraken::tools
