#pragma once
// One entry of the policy, and where it comes from. Threads: plain values.

#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "config/policy.h"
#include "src/api/messages/robot.h"

namespace kraken::policy {

struct Retention {
  config::RetentionRule rule;
  std::string by = {};
  WallTime at = {};  // of its last change; the file's rules have none
};

/// Each alternative but the last has a Kind. Rules, protection and retention have one pattern, and rules one subject.
using Value = std::variant<config::User, config::GroupMember, config::AccessRule, access::Robot, config::Quota,
                           config::ProtectRule, Retention, config::WebhookHost, config::NotifiedEndpoint,
                           config::Mirror, config::Remote, std::monostate>;
inline constexpr std::size_t kKindCount = std::variant_size_v<Value> - 1;

template <class T, std::size_t Index = 0>
consteval std::size_t kind_index() {
  if constexpr (std::is_same_v<T, std::variant_alternative_t<Index, Value>>) {
    return Index;
  } else {
    return kind_index<T, Index + 1>();
  }
}

/// The default is a command.
struct Source {
  bool is_file = false;
  std::string document = {};
  bool is_of_team = false;     // a team's administrator wrote it
  bool replaces_file = false;  // it was taken over from node.yaml, whose entry is then ignored

  /// "node.yaml", "command" or "document NAME".
  std::string str() const;
};

/// The text of a row: the value's own, behind a line with the source if that is a document.
struct RowText {
  Source source = {};
  std::string text = {};

  static RowText parse(std::string_view row);
  std::string str() const;
};

struct Entry {
  std::string row;  // the setting's name; also for an entry of the file, which has no row
  Value value = std::monostate();
  Source source = {};
  std::string text = {};  // as stored, without the source
  std::uint64_t revision = 0;
  std::string problem = {};  // why it does not work: its row cannot be read, or its secrets are missing

  bool is_readable() const { return !std::holds_alternative<std::monostate>(value); }
  template <class T>
  const T& as() const {
    return std::get<T>(value);
  }
};
using EntryPtr = std::shared_ptr<const Entry>;

}  // namespace kraken::policy
