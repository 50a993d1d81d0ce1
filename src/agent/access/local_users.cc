#include "src/agent/access/local_users.h"

#include <pwd.h>
#include <unistd.h>

#include "src/base/number.h"

namespace kraken::agent {
namespace {

Result<std::uint32_t> account_named(const std::string& name) {
  constexpr std::size_t kEntryBytesMax = 64 << 10;
  if (const auto number = parse_number<std::uint32_t>(name)) return *number;
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> strings(kEntryBytesMax);
  if (const int error = ::getpwnam_r(name.c_str(), &entry, strings.data(), strings.size(), &found); error != 0)
    return fail_errno(error, "agent.local_users: look up the account " + name);
  if (found == nullptr)
    return fail(Code::kInvalidArgument,
                "agent.local_users: this host has no account \"{}\"; create it, or write its numeric ID", name);
  return found->pw_uid;
}

}  // namespace

LocalUsers::LocalUsers() : accounts_{0U, ::geteuid()} {}

Result<LocalUsers> LocalUsers::find(const std::vector<std::string>& listed) {
  LocalUsers users;
  for (const std::string& name : listed) {
    KR_TRY(const std::uint32_t account, account_named(name));
    users.accounts_.insert(account);
  }
  return users;
}

}  // namespace kraken::agent
