#pragma once
// Store: the one way to read blobs and manifests. A node has one and an agent has one; they differ in their Blobs and
// Manifests. Threads: any loop. What is passed to the constructor outlives the store, which outlives its sources.

#include <optional>
#include <variant>

#include "src/base/clock.h"
#include "src/core/block_list.h"
#include "src/core/digest_name.h"
#include "src/core/tag_traits.h"
#include "src/registry/content/consistency.h"
#include "src/registry/content/permit.h"
#include "src/registry/content/source.h"

namespace kraken::content {

using Reference = std::variant<TagName, Digest>;

struct ManifestContent {
  Digest digest;
  std::string media_type;
  std::string body;
  std::uint64_t revision = 0;                          // of the tag; 0: unknown
  std::optional<Staleness> stale = std::nullopt;       // none: linearizable
  std::optional<DigestName> pushed_as = std::nullopt;  // the SHA-512 by which it was pushed with the tag
  bool is_cached = false;                              // from an upstream; only nodes know
  TagTraits tag = {};
};

struct ReadOptions {
  enum class From : std::uint8_t {
    kAnywhere,
    kStored,  // nothing is fetched: the nodes' disks, or an agent's cache
  };
  From from = From::kAnywhere;
  /// A blob that is not stored yet is opened only once it is whole and verified.
  bool must_be_complete = false;

  // For nodes only.
  /// What is selected at first, which saves fetching the rest. kRangeNotSatisfiable.
  std::optional<http::Range> range = {};
  Consistency consistency = Consistency::kConfigured;
  /// If false, a blob that cannot be read while it is fetched is kPending.
  bool waits = true;
};

/// Shows that the store has checked a read. Whatever reveals a blob or its metainfo takes one.
class Checked {
 public:
  const Permit permit;
  const Digest digest;

 private:
  friend class Store;
  Checked(Permit by, const Digest& of) : permit(std::move(by)), digest(of) {}
};

/// Where a store's blobs come from. A blob outside the permit's scope is kNotFound.
class Blobs {
 public:
  virtual ~Blobs() = default;
  virtual net::Task<std::uint64_t> stat(Checked blob) = 0;
  virtual net::Task<SourcePtr> open(Checked blob, ReadOptions options) = 0;
  /// By default from `open`, and compared with the digest.
  virtual net::Task<std::string> read(Checked blob, std::uint64_t bytes_max);
};

/// Where a store's manifests come from. One that the repository does not have is kNotFound.
class Manifests {
 public:
  virtual ~Manifests() = default;

 private:
  friend class Store;
  virtual net::Task<ManifestContent> get(Permit permit, Reference reference) = 0;
  virtual net::Task<ManifestContent> get_stale(Permit permit, TagName tag) = 0;
  virtual net::Task<ManifestContent> get_upstream(Permit /*permit*/, TagName tag) {
    co_return fail(Code::kNotFound, "tag {} has no upstream", tag);
  }
  virtual net::Task<bool> is_absent_locally(Permit /*permit*/, Reference /*reference*/) { co_return false; }
  virtual bool has_upstream(const Repository& /*repository*/) const { return false; }
};

class Store {
 public:
  Store(const BlockList& blocks, Blobs& blobs, Manifests& manifests)
      : blocks_(blocks), blobs_(blobs), manifests_(manifests) {}

  /// The reads below do this themselves. Call it for what is only about the content, such as its metainfo or a tag that
  /// names it. kDenied, with the reason.
  Result<Checked> check(Permit permit, const Digest& digest) const;
  /// Refuses a push or a mount of a blocked digest.
  Result<> check_push(const Digest& digest) const { return check_digest(digest); }
  /// False if no check can fail, so that a name need not be resolved for one.
  bool refuses_any() const { return !blocks_.empty(); }

  /// REQUIRES: the consistency is kConfigured, kStale or kUpstream.
  net::Task<ManifestContent> manifest(Permit permit, Reference reference,
                                      Consistency consistency = Consistency::kConfigured) const;
  /// Whether the cluster is known to lack the manifest, although a backend may have it.
  net::Task<bool> is_absent_locally(Permit permit, Reference reference) const {
    return manifests_.is_absent_locally(std::move(permit), std::move(reference));
  }

  bool has_upstream(const Repository& repository) const { return manifests_.has_upstream(repository); }
  /// The blob's size. kNotFound only after a linearizable read.
  net::Task<std::uint64_t> stat(Permit permit, Digest digest) const;
  /// The source fails once the digest is refused.
  net::Task<SourcePtr> open(Permit permit, Digest digest, ReadOptions options = {}) const;
  /// All of a small blob, verified. kTooLarge beyond `bytes_max`.
  net::Task<std::string> read(Permit permit, Digest digest, std::uint64_t bytes_max) const;

 private:
  class Guarded;
  /// Every reason to refuse a digest.
  Result<> check_digest(const Digest& digest) const;
  Result<> allows(const Permit& permit, const Digest& digest) const;

  const BlockList& blocks_;
  Blobs& blobs_;
  Manifests& manifests_;
};

}  // namespace kraken::content
