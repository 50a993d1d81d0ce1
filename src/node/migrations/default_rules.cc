// Up to version 6, a cluster with logins and without any rule applied two rules that it did not store.

#include <tuple>

#include "src/node/metadata/client.h"
#include "src/node/migrations/migrations.h"

namespace kraken::migrations {

std::vector<config::AccessRule> default_rules() {
  return {{.repositories = {"**"}, .to = {"group:users"}, .may = {"push", "overwrite"}},
          {.repositories = {"**"}, .to = {"group:agents"}, .may = {"pull"}}};
}

net::Task<> drop_default_marks(metadata::Client& client) {
  constexpr std::string_view kMarks = "default/";
  for (;;) {
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::seconds(10)));
    if (!client.is_upgrade_finished()) continue;
    const auto marks = co_await client.settings().list(kMarks, metadata::Read::kLocal);
    if (marks && marks->empty()) co_return Result<>();
    if (marks) std::ignore = co_await client.settings().erase(marks->front().name);  // the next round sees the result
  }
}

}  // namespace kraken::migrations
