#pragma once
// What a route requires of its caller (route.h). Threads: plain values.

#include <cstdint>
#include <string_view>

namespace kraken::http {

/// What somebody may do with a repository. The later ones bring the earlier as access/rules.h has it.
enum class Verb : std::uint8_t { kList, kPull, kPush, kOverwrite, kDelete, kAdmin, kPreheat };

/// In place of a repository name: asks for a permission on all repositories.
inline constexpr std::string_view kEveryRepository = "";

struct Need {
  enum class Who : std::uint8_t {
    kUndeclared,  // of servers without rules
    kAnybody,
    kLogin,      // whoever said who he is, or fetched a token that names nobody
    kNamed,      // whoever said who he is
    kRight,      // `verb` on the repository that the path's first capture names
    kNode,       // of this cluster, or an administrator
    kAgent,      // an agent, or as kNode
    kMonitor,    // as kNamed, but not with a token that is limited to repositories
    kTeamAdmin,  // has `admin` on some repositories; the handler checks on which
  };
  Who who = Who::kUndeclared;
  Verb verb = Verb::kAdmin;
  bool goes_on = false;  // with what began while a token was good, and may last longer

  static constexpr Need nothing() { return {.who = Who::kAnybody}; }
  static constexpr Need a_login() { return {.who = Who::kLogin}; }
  static constexpr Need a_name() { return {.who = Who::kNamed}; }
  static constexpr Need a_monitor() { return {.who = Who::kMonitor}; }
  static constexpr Need an_agent() { return {.who = Who::kAgent}; }
  static constexpr Need a_team_admin() { return {.who = Who::kTeamAdmin}; }
  static constexpr Need a_node() { return {.who = Who::kNode}; }
  static constexpr Need right(Verb verb) { return {.who = Who::kRight, .verb = verb}; }
  static constexpr Need to_go_on(Verb verb) { return {.who = Who::kRight, .verb = verb, .goes_on = true}; }
  friend bool operator==(const Need&, const Need&) = default;
};

}  // namespace kraken::http
