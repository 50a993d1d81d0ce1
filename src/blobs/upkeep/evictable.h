#pragma once
// Which blobs an eviction may take.

namespace kraken::blobs {

struct Evictable {
  bool durable = true;  // those that durable backends have
  bool cached = false;  // those that only an upstream has
  bool small = false;   // also small cached ones, such as manifests
};

}  // namespace kraken::blobs
