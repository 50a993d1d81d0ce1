#include "tools/access/rights.h"

#include <nlohmann/json.hpp>

#include "src/base/printable.h"
#include "tools/image_names.h"

namespace kraken::tools {

std::string json_list(const std::string& message, const char* key) {
  return nlohmann::ordered_json::parse(message).at(key).dump(2);
}

int change_rights(const std::string& host, api::Call<api::Saved> change, const std::string& done) {
  const auto saved = AdminSession(host).call(std::move(change));
  return saved ? print_saved(*saved, done) : report(saved.error());
}

int print_saved(const api::Saved& saved, const std::string& done) {
  const auto& [behind, warning] = saved;
  if (!warning.empty()) fmt::print(stderr, "kraken: warning: {}\n", printable(warning));
  if (behind.empty()) {
    fmt::print("{}\n", with_pod_names(printable(done)));
    return kExitOk;
  }
  return report(Error{Code::kUnavailable, fmt::format("the change is saved but not yet applied on {}; it takes effect "
                                                      "there once the node is reachable and up to date",
                                                      fmt::join(behind, ", "))});
}

}  // namespace kraken::tools
