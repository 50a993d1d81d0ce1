#pragma once
// What nodes and the CLI ask an agent about its cache and its transfers. Threads: plain values.

#include <optional>
#include <vector>

#include "src/base/message.h"
#include "src/core/digest.h"

namespace kraken::api {

struct PulledBlobs {
  std::string blobs{};       // prefixes of hexadecimal digests, separated by commas
  std::string repository{};  // empty: any
  void fields(this auto& s, auto each) { KR_ADDED(blobs) KR_SPARSE(repository) }
};

struct CachedBlob {
  Digest digest{};
  void fields(this auto& s, auto each) { KR_REQUIRED(digest) }
};

struct SwarmQuery {
  std::optional<Digest> digest{};  // none: all blobs
  void fields(this auto& s, auto each) { KR_SPARSE(digest) }
};

/// It travels as one digest per line.
struct DigestLines {
  std::vector<Digest> digests{};

  static Result<DigestLines> parse(std::string_view text);
  std::string str() const;
};

/// It travels as a JSON array.
struct DigestArray {
  std::vector<Digest> digests{};

  static Result<DigestArray> from_wire(std::vector<Digest> all) { return DigestArray{std::move(all)}; }
  std::vector<Digest> wire() const { return digests; }
};

}  // namespace kraken::api
