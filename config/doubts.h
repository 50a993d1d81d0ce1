#pragma once
// What is taken as it is written, and was surely meant otherwise: a host with a port, "~/blobs", $NAME. Data may
// already lie where such a file says, so a process starts, and warns; `kraken config check` refuses the file. Threads:
// pure functions.

#include <string>
#include <vector>

#include "config/options.h"

namespace kraken::config {

/// Of the value of the option `path`, into `out`, with file and line.
void find_doubts(const std::string& path, Kind kind, const Tree& value, std::vector<std::string>& out);

/// Of the hosts, which make sense only together.
std::vector<std::string> doubts(const NodeConfig& config);
std::vector<std::string> doubts(const AgentConfig& config);

/// Why `host` is no name or address alone; empty: it is one. What follows the key's name in a sentence.
std::string wrong_host(const std::string& host);

}  // namespace kraken::config
