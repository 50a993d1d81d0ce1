#pragma once
// A snapshot that takes the writes of plans, as the state machine would.

#include <gtest/gtest.h>

#include "src/node/policy/export.h"
#include "src/node/policy/plan.h"

namespace kraken::policy::test {

class Cluster {
 public:
  Result<Plan> plan(const ApplyRequest& request, Author author = {}) const {
    author.now = now;
    KR_TRY(const Wanted wanted, read_request(request));
    return make_plan(snapshot, wanted, author);
  }

  /// Returns false if a revision does not fit.
  bool write(const std::vector<metadata::SettingChange>& writes) {
    std::vector<metadata::Setting> changes;
    ++revision_;
    for (const metadata::SettingChange& one : writes) {
      if (one.revision && *one.revision != rows[one.name].revision) return false;
      changes.push_back({one.name, one.text.value_or(""), one.text ? revision_ : 0});
    }
    for (const metadata::Setting& change : changes) rows[change.name] = change;
    snapshot = snapshot.with_rows(changes);
    return true;
  }

  /// Returns the changes as "ACTION KIND NAME", or the error as "CODE: DETAIL".
  Names apply(const ApplyRequest& request, const Author& author = {}) {
    const auto made = plan(request, author);
    if (!made) return {fmt::format("{}: {}", info(made.error().code).name, made.error().detail)};
    EXPECT_TRUE(write(made->writes));
    Names changes;
    for (const Change& one : made->result.changes) changes.push_back(one.action + " " + one.kind + " " + one.name);
    return changes;
  }
  Names apply_text(const std::string& document, const Author& author = {}) { return apply({{document}}, author); }

  Snapshot snapshot;
  std::map<std::string, metadata::Setting> rows;
  WallTime now{std::chrono::days(20'000)};

 private:
  std::uint64_t revision_ = 0;
};

inline Author administrator_of(const std::string& team) {
  return {.subject = "user:lead",
          .administers = [team](std::string_view pattern) { return pattern.starts_with(team + "/"); }};
}

}  // namespace kraken::policy::test
