#include "tools/rights.h"

#include "tools/admin_session.h"
#include "tools/command.h"

namespace kraken::tools {

using json = nlohmann::ordered_json;

Result<json> ask_rights(const std::string& host, http::Method method, const std::string& path, std::string body) {
  const bool is_for_teams = path.empty() || path.starts_with("/rules") || path.starts_with("/explain");
  return AdminSession(host, Output::kJson, is_for_teams ? Asked::kCatalog : Asked::kAnyNode)
      .call(method, "/rights" + path, std::move(body));
}

int change_rights(const std::string& host, http::Method method, const std::string& path, const std::string& done,
                  std::string body) {
  const auto answer = ask_rights(host, method, path, std::move(body));
  if (!answer) return report(answer.error());
  if (answer->contains("warning")) fmt::print(stderr, "kraken: warning: {}\n", answer->value("warning", ""));
  // From nodes of earlier releases.
  if (const auto remains = answer->value("remains", std::vector<std::string>()); !remains.empty())
    return report(Error{Code::kConflict, fmt::format("the change is saved, but {}", fmt::join(remains, "\n"))});
  const auto behind = answer->value("behind", std::vector<std::string>());
  if (behind.empty()) {
    fmt::print("{}\n", done);
    return kExitOk;
  }
  return report(Error{Code::kUnavailable, fmt::format("the change is saved but not yet applied on {}; it takes effect "
                                                      "there once the node is reachable and up to date",
                                                      fmt::join(behind, ", "))});
}

}  // namespace kraken::tools
