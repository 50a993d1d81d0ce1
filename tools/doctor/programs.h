#pragma once
// Finds and asks the programs of a host's runtime. Threads: main's alone.

#include "tools/runtime/host_files.h"

namespace kraken::doctor {

/// In the PATH that systemd gives to services.
std::optional<std::string> find_program(const tools::runtime::HostFiles& files, const std::string& name);

/// The standard output of a command that succeeds within five seconds.
Result<std::string> output_of(const std::vector<std::string>& command);

}  // namespace kraken::doctor
