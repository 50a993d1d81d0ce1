#pragma once
// Stock Kraken's configuration files, which have one role each: what of them has a meaning here is taken, what has none
// is named in a warning. Threads: constant, or plain values.

#include <string_view>
#include <vector>

#include "config/tree.h"

namespace kraken::config {

/// A key of stock's that means nothing here.
struct ForeignKey {
  std::string_view path;    // also below a role: "zap" is also "origin.zap"
  std::string_view reason;  // why nothing is missed, or what is
};
const std::vector<ForeignKey>& foreign_keys();
/// Null where the key is none of stock's.
const ForeignKey* foreign_key(std::string_view path);

/// Whether stock has a duration or size at this dotted path, and so writes it without a unit.
bool has_stock_unit(std::string_view path);

/// Puts what stock calls otherwise where `kraken node` or `kraken agent` looks for it. What the file says under the
/// name of here wins. Round numbers in stock's keys get the unit that stock gives them.
enum class Role { kNode, kAgent };
void take_stock_names(Tree& tree, Role role);

}  // namespace kraken::config
