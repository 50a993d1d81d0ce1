#pragma once
// The accounts of this host that act as the agent: root, its own, and agent.local_users. Threads: plain values.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/base/error.h"

namespace kraken::agent {

class LocalUsers {
 public:
  /// Root and this process's own account.
  LocalUsers();
  /// Each of `listed` is a name or a numeric ID. kInvalidArgument for a name that this host does not have. Blocks.
  static Result<LocalUsers> find(const std::vector<std::string>& listed);

  /// An unknown account is never one of them.
  bool has(std::optional<std::uint32_t> account) const { return account && accounts_.contains(*account); }

 private:
  std::set<std::uint32_t> accounts_;
};

}  // namespace kraken::agent
