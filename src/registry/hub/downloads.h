#pragma once
// Sends files to the hub's clients. They differ from container runtimes in three ways: one 503 fails their download,
// they give up after ten seconds of silence, and they verify nothing but the length. Threads: any loop.

#include "http/exchange.h"
#include "src/registry/content/source.h"
#include "src/registry/hub/imports.h"
#include "src/registry/hub/unverified_ranges.h"

namespace kraken::hub {

struct FileSource {
  artifact::File file;
  std::function<net::Task<content::SourcePtr>()> open;
  /// Reads a header or footer alone. May be empty.
  std::function<net::Task<Excerpt>(http::Range)> peek = {};
  UnverifiedRanges* unverified = nullptr;  // null: every byte waits for verification
};

/// The file, or one range of it.
net::Task<> send_file(http::Exchange& exchange, http::Headers headers, FileSource source);

}  // namespace kraken::hub
