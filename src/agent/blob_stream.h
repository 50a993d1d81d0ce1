#pragma once
// BlobStream: one blob on its way to one client, from wherever its bytes come. Where the disk fails it in the middle,
// it goes on with what Blobs opens then. Threads: one owner, on any loop.

#include <memory>
#include <optional>
#include <string>

#include "src/agent/coming.h"
#include "src/agent/first_bytes.h"
#include "src/agent/pass_through.h"
#include "src/agent/steady_reader.h"
#include "src/agent/storage.h"
#include "src/p2p/scheduler.h"
#include "src/registry/registry.h"

namespace kraken::agent {

class Blobs;

/// Where the bytes of a blob are: one of them is set.
struct OpenBlob {
  std::optional<CachedBlob> cached = std::nullopt;
  std::shared_ptr<p2p::Download> download = nullptr;   // arriving from the swarm
  std::shared_ptr<const std::string> small = nullptr;  // in memory, its SHA-256 was checked
  std::unique_ptr<PassThrough> passing = nullptr;      // the disk has no room for it
  std::unique_ptr<Coming> coming = nullptr;            // the cluster is still getting it
  std::uint64_t bytes() const;
};

class BlobStream final : public registry::BlobSource {
 public:
  BlobStream(Blobs& blobs, std::string ns, Digest digest, OpenBlob blob)
      : blobs_(blobs),
        ns_(std::move(ns)),
        digest_(digest),
        blob_(std::move(blob)),
        bytes_(blob_.bytes()),
        end_(bytes_) {}

  std::uint64_t bytes() const override { return bytes_; }
  net::Task<> select(std::uint64_t first, std::uint64_t count) override;
  net::Task<registry::Slice> next(std::span<char> buffer) override;

 private:
  FirstBytes::AskNode nodes() const;
  net::Task<registry::Slice> slice_of_any_source(std::span<char> buffer);
  net::Task<registry::Slice> slice(std::span<char> buffer);
  net::Task<registry::Slice> slice_of_file(int fd, blob::PieceChecks& checks, std::uint64_t readable,
                                           std::span<char> buffer);
  /// Whether another source may go on where this one failed.
  bool may_go_on(Code code) const;

  Blobs& blobs_;
  const std::string ns_;
  const Digest digest_;
  OpenBlob blob_;
  std::optional<SteadyReader> reader_;     // of blob_.download
  std::optional<FirstBytes> first_bytes_;  // of what was selected; `at_` does not count them
  const std::uint64_t bytes_;
  std::uint64_t at_ = 0;
  std::uint64_t end_;
  bool begun_ = false;
  const MonotonicTime opened_at_ = system_clock().monotonic();
};

}  // namespace kraken::agent
