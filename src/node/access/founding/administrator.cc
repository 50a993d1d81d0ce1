#include "src/node/access/founding/administrator.h"

#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/base/secret.h"
#include "src/net/file_pool.h"
#include "src/node/policy/rights_rows.h"
#include "src/registry/auth/htpasswd.h"

namespace kraken::access {
namespace {

/// Removing a user first revokes its certificates, and that revocation stays.
net::Task<bool> has_had_administrator(metadata::Settings settings, metadata::Read read) {
  KR_CO_TRY(const auto user, co_await settings.get(metadata::kUsers.of(kAdministrator), read));
  const std::string revoked = metadata::kRevokedNames.of(fmt::format("client/{}", kAdministrator));
  KR_CO_TRY(const auto revocation, co_await settings.get(revoked, read));
  co_return user.exists() || revocation.exists();
}

/// Keeps the password of an earlier attempt, whose write may still commit.
Result<std::string> administrator_hash(const std::filesystem::path& path) {
  std::error_code ec;
  if (!std::filesystem::exists(path, ec) && !ec) KR_CHECK(file::replace(path, random_hex(24) + "\n", 0600));
  KR_TRY(const std::string password, read_secret(path));
  KR_TRY(const std::string line, line_of(kAdministrator, password));
  return line.substr(line.find(':') + 1);
}

}  // namespace

net::Task<void> create_administrator(metadata::Settings settings, std::filesystem::path file, net::FilePool& pool) {
  for (const metadata::Read read : {metadata::Read::kLocal, metadata::Read::kLinearizable}) {
    KR_CO_TRY(const bool has_had, co_await has_had_administrator(settings, read));
    if (has_had) co_return Result<>{};
  }
  const auto make_hash = [&file] { return administrator_hash(file); };
  KR_CO_TRY(const std::string hash, co_await pool.run(make_hash));
  const config::AccessRule grant{
      .repositories = {"**"}, .to = {fmt::format("user:{}", kAdministrator)}, .may = {"overwrite", "delete", "admin"}};
  KR_CO_TRY(const std::string rule, policy::rule_row(grant));
  constexpr std::uint64_t kAbsent = 0;
  // The user comes last, because it marks the work as done.
  KR_CO_CHECK(co_await settings.put_text(rule, policy::text_of(grant.may), kAbsent));
  KR_CO_TRY(const bool is_new, co_await settings.put(metadata::kUsers.of(kAdministrator), hash, kAbsent));
  if (is_new) log::info("access.administrator", "user={} password_file={}", kAdministrator, file.string());
  co_return Result<>{};
}

}  // namespace kraken::access
