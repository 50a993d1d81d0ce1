#pragma once
// A program of this host, run and waited for without holding up a loop. Threads: any loop.

#include <optional>
#include <string>
#include <vector>

#include "src/net/task.h"

namespace kraken::net {

struct ProgramEnded {
  int code = 0;        // 128 + the signal's number where one ended it
  std::string output;  // what it wrote, to either stream; the end of it if that is long
};

/// words[0] is looked for in PATH; no shell sees any of them. kNotFound: there is no such program. Whoever cancels the
/// task kills it. With `input` the program is a filter: it reads that text, and its standard error is discarded.
Task<ProgramEnded> run_program(std::vector<std::string> words, std::optional<std::string> input = std::nullopt,
                               std::size_t output_bytes_max = 16384);

}  // namespace kraken::net
