#pragma once
// The names and texts of the rows of users, groups and rules. Threads: pure functions.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "config/access.h"
#include "src/node/metadata/setting_kinds.h"

namespace kraken::policy {

// Each returns the row's name. kInvalidArgument says what is wrong with the arguments.
Result<std::string> user_row(const std::string& name);
Result<std::string> member_row(const std::string& group, const std::string& who);
/// REQUIRES: the rule has one pattern and one subject.
Result<std::string> rule_row(const config::AccessRule& rule);

/// A rule's row has its permissions, separated by commas.
std::string text_of(const std::vector<std::string>& may);
std::vector<std::string> may_of(std::string_view text);

/// Whether the row is a rule for the subject, or its membership of a group.
bool is_about(std::string_view row, const std::string& subject);
/// The names and texts of the rows of these rules. REQUIRES: each has one pattern and one subject.
std::map<std::string, std::string> rows_of(const std::vector<config::AccessRule>& rules);
/// It is the same on two nodes that have the same rows below metadata::kRightsPrefix.
std::string checksum_of(const std::vector<metadata::Setting>& rights);

}  // namespace kraken::policy
