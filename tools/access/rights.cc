#include "tools/access/rights.h"

#include "src/base/printable.h"

namespace kraken::tools {

Outcome change_rights(const std::string& host, api::Call<api::Saved> change, const std::string& done) {
  const auto saved = AdminSession(host).call(std::move(change));
  return saved ? saved_rights(*saved, done) : failure(saved.error());
}

Outcome saved_rights(const api::Saved& saved, const std::string& done) {
  const auto& [behind, warning] = saved;
  if (!warning.empty()) fmt::print(stderr, "kraken: warning: {}\n", printable(warning));
  if (behind.empty()) return Value{printable(done) + "\n"};
  return failure(Error{Code::kUnavailable, fmt::format("the change is saved but not yet applied on {}; it takes effect "
                                                       "there once the node is reachable and up to date",
                                                       fmt::join(behind, ", "))});
}

}  // namespace kraken::tools
