#pragma once
// Reads a blob from this node's disk or another node's, without the checks of content::Store: for other nodes, and for
// Reader. Threads: any loop.

#include "src/node/blobs/upkeep/replicas.h"
#include "src/registry/content/failover.h"

namespace kraken::blobs {

/// A source on another node, which fails if that node hangs.
class Remote : public content::Wrapper {
 public:
  Remote(content::SourcePtr inner, const Resources& resources, std::string label)
      : Wrapper(std::move(inner)), resources_(resources), label_(std::move(label)) {}

  net::Task<content::Slice> next(std::span<char> buffer) override {
    KR_CO_TRY(const auto slice, co_await resources_.while_responding(label_, inner_->next(buffer)));
    co_return advance(slice);
  }

 private:
  const Resources& resources_;
  const std::string label_;
};

/// The error after all providers of a stored blob have passed.
Error no_holder(const Digest& digest, const content::Attempt& attempt);

class ReplicaReader : public Component {
 public:
  ReplicaReader(Resources& resources, Replicas& replicas) : Component(resources), replicas_(replicas) {}

  /// kNotFound follows a linearizable read. With `in`, as that repository sees the blob.
  net::Task<metadata::BlobRow> record(Digest digest, std::optional<Repository> in);
  /// This node's file, then the other holders. None of them ends the read, unless it is cancelled.
  std::vector<content::Provider> providers(const Digest& digest, const metadata::BlobRow& row);
  /// From those providers.
  net::Task<content::SourcePtr> open(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length,
                                     std::optional<Repository> in);
  /// Only this node's file. kNotFound: there is none, or its first bytes are damaged.
  net::Task<content::SourcePtr> open_local(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length);

 private:
  net::Task<content::SourcePtr> open_file(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length);
  net::Task<content::SourcePtr> from_file(Digest digest, bool is_holder, content::Attempt& attempt);
  net::Task<content::SourcePtr> from_holder(Digest digest, std::uint64_t size, std::string label, bool is_last,
                                            content::Attempt& attempt);

  Replicas& replicas_;
};

}  // namespace kraken::blobs
