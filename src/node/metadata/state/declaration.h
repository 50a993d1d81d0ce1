#pragma once
// What the declaration of a table (tables.h) and that of a kind of setting (../setting_kinds.h) have in common.

#include <string_view>

namespace kraken::metadata::state {

/// Has no default, so a declaration that omits it does not compile.
struct RequiredText : std::string_view {
  consteval RequiredText(const char* text) : std::string_view(text) {}
};

struct InBackups {
  bool is_saved;
  RequiredText note;
};

consteval InBackups saved(RequiredText with) { return {true, with}; }
consteval InBackups not_saved(RequiredText after_a_restore) { return {false, after_a_restore}; }

inline constexpr InBackups kRebuilt = not_saved("Created again");
inline constexpr InBackups kPerCluster = not_saved("The new cluster has its own");
inline constexpr InBackups kPullTimes = not_saved("`pulled_within` deletes nothing for its full period");

inline constexpr RequiredText kFixed = "Fixed: one per shard, cluster or backend";

}  // namespace kraken::metadata::state
