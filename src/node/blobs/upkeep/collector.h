#pragma once
// Deletes blobs: first the record, then the files. Threads: any loop.

#include <map>

#include "src/node/blobs/component.h"

namespace kraken::blobs {

class Collector : public Component {
 public:
  using Component::Component;

  /// kConflict: it has references or marks. kNotFound. Holders are told.
  net::Task<void> remove(Digest digest);
  /// Tasks of kind kCollect, kReleasedMax at most; each may be its blob's end. Holders are told. One that fails stops
  /// no other.
  net::Task<void> collect(std::vector<metadata::state::Task> tasks, std::optional<Duration> grace = {});
  net::Task<void> release_here(std::vector<Digest> digests);

 private:
  net::Task<std::vector<metadata::Holder>> collect_record(metadata::state::Task task, std::optional<Duration> grace);
  net::Task<void> tell_holders(std::map<std::string, std::vector<Digest>> by_label);
};

}  // namespace kraken::blobs
