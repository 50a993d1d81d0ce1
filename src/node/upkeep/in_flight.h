#pragma once
// The manifests that are being written to another system, so that a delete cannot overtake such a write. A writer
// enters, then checks that the manifest still exists. A delete is retried while any writer is inside.
// Threads: one loop.

#include <memory>
#include <set>

#include "src/core/digest.h"

namespace kraken::upkeep {

class InFlight {
 public:
  class Entry {
   public:
    Entry(InFlight& owner, const Digest& manifest) : all_(owner.manifests_), place_(all_->insert(manifest)) {}
    ~Entry() { all_->erase(place_); }
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;

   private:
    std::shared_ptr<std::multiset<Digest>> all_;  // an abandoned coroutine may outlive the owner
    std::multiset<Digest>::iterator place_;
  };

  bool contains(const Digest& manifest) const { return manifests_->contains(manifest); }

 private:
  std::shared_ptr<std::multiset<Digest>> manifests_ = std::make_shared<std::multiset<Digest>>();
};

}  // namespace kraken::upkeep
