#pragma once
// The parts of `kraken repair` that concern blobs. repair_command.cc has the command, and what concerns metadata.
// Threads: main.

#include <chrono>
#include <string>
#include <vector>

#include "tools/command.h"

namespace kraken::tools {

struct BlobRepairArguments {
  std::string origin, host, file;
  std::vector<std::string> data;  // Each is LABEL=METADATA,BLOBS, or for other actions a directory.
  std::chrono::seconds patience{60};
  bool dry_run = false, no_hash = false, apply = false;
};

Outcome repair_online(const BlobRepairArguments& arguments, Printer& out);
Outcome repair_offline(const BlobRepairArguments& arguments, Printer& out);
Outcome repair_backends(const BlobRepairArguments& arguments);

}  // namespace kraken::tools
