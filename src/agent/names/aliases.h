#pragma once
// What content that is named by its SHA-512 is stored under: asked of a node once and then kept, also on disk, so that
// what is in the cache can be pulled by that name while no node answers.
//
// A name reads "sha512:<128 hexadecimal digits>", which is a tag of a repository `sha512`: a TagMemory keeps them.
// Threads: any loop; the file is written on the pool.

#include <filesystem>

#include "src/agent/cluster/cluster.h"
#include "src/agent/names/tag_memory.h"
#include "src/net/file_pool.h"
#include "src/registry/oci/registry.h"

namespace kraken::agent {

class Aliases final : public registry::Aliases {
 public:
  Aliases(Cluster& cluster, net::FilePool& pool, std::filesystem::path file)
      : cluster_(cluster), pool_(pool), memory_(std::make_shared<TagMemory>(std::move(file))) {}

  net::Task<Digest> find(DigestName name) override;
  /// For a clean stop.
  void close() { memory_->close(); }

 private:
  Cluster& cluster_;
  net::FilePool& pool_;
  const std::shared_ptr<TagMemory> memory_;  // a queued save may outlive this
};

}  // namespace kraken::agent
