#pragma once
// Notes about containerd's unused ways to unpack faster. Runs `containerd --version`. Threads: main's alone.

#include "tools/doctor/doctor.h"
#include "tools/runtime/host_files.h"

namespace kraken::doctor {

/// `root` is that of `files`.
Result<> check_unpacking(const tools::runtime::HostFiles& files, const std::filesystem::path& root,
                         const std::string& main_file, Findings& findings);

}  // namespace kraken::doctor
