#pragma once
// `kraken inspect scan`, `get` and `dump`. Each returns the exit code.

#include "tools/command.h"
#include "tools/inspect/source.h"

namespace kraken::tools::inspect {

struct RowOptions {
  std::string family;  // dump: empty for all
  std::string prefix, after, from, to;
  std::optional<std::uint16_t> shard;
  std::optional<std::uint64_t> limit;
  bool key_hex = false, value_hex = false;
  bool no_value = false, count_only = false;
};

int scan(Source& source, const RowOptions& options, Output output);
int get(Source& source, RowOptions options, const std::string& key, Output output);
int dump(Source& source, const RowOptions& options, Output output);

}  // namespace kraken::tools::inspect
