#pragma once
// `kraken inspect scan`, `get` and `dump`. Each emits its rows as it reads them. Threads: main.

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

Outcome scan(Source& source, const RowOptions& options, Printer& out);
Outcome get(Source& source, RowOptions options, const std::string& key, Printer& out);
Outcome dump(Source& source, const RowOptions& options, Printer& out);

}  // namespace kraken::tools::inspect
