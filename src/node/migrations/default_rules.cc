// Up to version 6, a cluster with logins and without any rule applied two rules that it did not store.

#include "src/node/metadata/client.h"
#include "src/node/migrations/migrations.h"

namespace kraken::migrations {

std::vector<config::AccessRule> default_rules() {
  return {{.repositories = {"**"}, .to = {"group:users"}, .may = {"push", "overwrite"}},
          {.repositories = {"**"}, .to = {"group:agents"}, .may = {"pull"}}};
}

net::Task<bool> drop_default_marks(metadata::Client& client) {
  if (!client.is_upgrade_finished()) co_return false;
  KR_CO_TRY(const auto marks, co_await client.settings().list("default/", metadata::Read::kLocal));
  if (!marks.empty()) KR_CO_CHECK(co_await client.settings().erase(marks.front().name));
  co_return marks.empty();
}

}  // namespace kraken::migrations
