#pragma once
// A download as the body of an upload: where the service breaks off it goes on from there. One call at a time, on one
// loop.

#include <cstdint>
#include <functional>
#include <memory>
#include <span>

#include "storage/backend/backend.h"

namespace kraken::blobs {

class Resumed {
 public:
  using Open = std::function<net::Task<std::unique_ptr<backend::Download>>(std::uint64_t offset)>;
  /// `first`: what `open` gave from 0 on; null: nothing yet. `ranges`: see Download::read_ahead.
  explicit Resumed(Open open, std::unique_ptr<backend::Download> first = nullptr, net::Scope* ranges = nullptr)
      : open_(std::move(open)), download_(std::move(first)), ranges_(ranges) {
    allow_ranges();
  }

  /// As backend::Download::read. An error is one that stays: several tries in a row brought no byte, or none can.
  net::Task<std::size_t> read(std::span<char> into);

 private:
  void allow_ranges() {
    if (download_ && ranges_ != nullptr) download_->read_ahead(*ranges_);
  }
  net::Task<std::size_t> try_read(std::span<char> into);

  const Open open_;
  std::unique_ptr<backend::Download> download_;
  net::Scope* const ranges_;
  std::uint64_t given_ = 0;
};

}  // namespace kraken::blobs
