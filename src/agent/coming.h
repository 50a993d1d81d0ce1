#pragma once
// Coming: a blob that the cluster itself is still getting from a backend or a client. Its bytes go to the client as a
// node gives them, and to the disk where there is room; the node gives the last of them once it has checked them all.
// Threads: one owner, one call at a time.

#include <memory>
#include <span>

#include "http/client.h"
#include "src/agent/incoming.h"

namespace kraken::agent {

class Coming {
 public:
  /// `file` may be null: nothing is kept.
  Coming(http::ClientResponse response, std::shared_ptr<Incoming> file)
      : response_(std::move(response)), file_(std::move(file)), bytes_(response_.content_length.value_or(0)) {}

  std::uint64_t bytes() const { return bytes_; }
  /// Of its bytes, which come once and in order.
  std::uint64_t at() const { return at_; }
  net::Task<std::size_t> read(std::span<char> into);
  /// The file with all of them, once they are there.
  std::shared_ptr<Incoming> take_file() { return at_ == bytes_ ? std::move(file_) : nullptr; }

 private:
  http::ClientResponse response_;
  std::shared_ptr<Incoming> file_;
  const std::uint64_t bytes_;
  std::uint64_t at_ = 0;
};

}  // namespace kraken::agent
