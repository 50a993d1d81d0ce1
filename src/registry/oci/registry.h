#pragma once
// The OCI distribution API (distribution-spec 1.1), over interfaces: the proxy of a node serves push and pull from the
// cluster, an agent serves pull from its swarm. Handlers check names and digests, speak HTTP and OCI's errors; what is
// behind the interfaces decides what exists.
//
// Threads: handlers run on the loop of their connection, several loops at once; every interface must allow that. The
// objects behind Interfaces must outlive the server. Each call is awaited in place and has the implementation's
// deadline. Errors that the handlers tell apart: kNotFound (404), kUnavailable and kDeadlineExceeded (503), kOverloaded
// (429), both with Retry-After, kOutcomeUnknown (504), kDiskFull (507), kTooLarge (413), kDigestMismatch (400
// DIGEST_INVALID), kConflict (409), kRangeNotSatisfiable (416), kInvalidArgument (400), kUnsupported (405); the rest
// are 500.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "http/body_reader.h"
#include "http/range.h"
#include "src/base/clock.h"
#include "src/registry/content/store.h"
#include "src/core/digest.h"
#include "src/core/digest_name.h"
#include "src/core/manifest.h"
#include "src/core/names.h"
#include "src/core/pull.h"
#include "src/core/request_info.h"
#include "src/core/tag_version.h"
#include "src/net/task.h"

namespace kraken::http {
class Exchange;
class Headers;
class Router;
struct RequestHead;
}  // namespace kraken::http

namespace kraken::registry {

using content::ManifestContent;
using content::Reference;
using content::Staleness;

/// Whether these ranges of a Range header are a part of the blob, and not the rest of an interrupted download.
bool is_lazy_read(std::string_view header, const std::vector<http::Range>& ranges, std::uint64_t blob_bytes);

/// Upload sessions. A session lives on one node; its id says on which (UploadId).
class BlobWriter {
 public:
  virtual ~BlobWriter() = default;
  /// The session counts against the share of `user`.
  virtual net::Task<UploadId> start(Repository repository, std::string user) = 0;
  /// The same for a manifest, which is small: also where the disk takes no blobs.
  virtual net::Task<UploadId> start_manifest(Repository repository) { return start(std::move(repository), ""); }
  /// The same for what will be finished by its SHA-512, which is then computed while the bytes come.
  virtual net::Task<UploadId> start_sha512(Repository repository, std::string user) { return start(std::move(repository), std::move(user)); }
  /// After a `start` that was kDiskFull: another node that has room answers the whole request. kDiskFull: there is none, and nothing was
  /// answered.
  virtual net::Task<> start_elsewhere(http::Exchange& exchange) = 0;
  /// Not even a manifest can be written here, so `start_elsewhere` has to take those too.
  virtual bool has_failed() const { return false; }
  /// Bytes received so far. kNotFound: no such session here.
  virtual net::Task<std::uint64_t> status(Repository repository, UploadId id) = 0;
  /// Appends the body at `offset` (nullopt: wherever the session stands), exactly `length` bytes where given, and
  /// answers the new size. kRangeNotSatisfiable if the session does not stand at `offset`, kConflict if another request
  /// is writing to it, kInvalidArgument for a body shorter than `length`.
  virtual net::Task<std::uint64_t> append(Repository repository, UploadId id, std::optional<std::uint64_t> offset,
                                          std::optional<std::uint64_t> length, http::BodyReader body) = 0;
  /// The same for the body of a request that will `finish` with `digest`. Sent again, what it brought before is read and dropped.
  virtual net::Task<> append_last(Repository repository, UploadId id, DigestName /*digest*/, std::optional<std::uint64_t> offset,
                                  std::optional<std::uint64_t> length, http::BodyReader body) {
    KR_CO_CHECK(co_await append(std::move(repository), id, offset, length, std::move(body)));
    co_return Result<>{};
  }
  /// The whole push of design §6; when it returns, the blob is on a write quorum and its record is committed. Repeated after
  /// success it succeeds, while the blob is there.
  virtual net::Task<> finish(Repository repository, UploadId id, DigestName digest) = 0;
  virtual net::Task<> cancel(Repository repository, UploadId id) = 0;
  /// Makes an existing blob the repository's: false where there is none to mount, or `from` has deleted it.
  virtual net::Task<bool> mount(Repository repository, Digest digest, std::optional<Repository> from) = 0;
  /// Some repositories that have the blob, as far as that is known.
  virtual net::Task<std::vector<Repository>> members(Digest /*digest*/) { co_return std::vector<Repository>(); }
  /// The repository has it no more. kConflict while a manifest of the repository needs it.
  virtual net::Task<> remove(Repository repository, Digest digest) = 0;

  virtual bool is_local(UploadId id) const = 0;
  /// Sends the request, as it is, to the node that holds the session, and its answer to the client. An error before
  /// anything was answered: kNotFound, kUnavailable where that node is gone (the handler answers BLOB_UPLOAD_UNKNOWN).
  virtual net::Task<> forward(http::Exchange& exchange, UploadId id) = 0;
};

/// What a tag points to. `revision` grows with each change of the tag, from 1; 0 where it is not known (by digest,
/// agents).
struct TagValue {
  Digest digest;
  std::uint64_t revision = 0;
  std::optional<DigestName> pushed_as = std::nullopt;  // the SHA-512 by which the manifest was pushed with the tag
  TagTraits traits = {};                               // of a read
};

/// If-Match and If-None-Match of a write (RFC 9110 §13.1). An entity tag is a tag's revision or the digest that it points
/// to, without quotes; "*" is whatever is there.
struct Precondition {
  std::vector<std::string> if_match;       // one of these must be there; empty: no condition
  std::vector<std::string> if_none_match;  // none of these may be
  bool any() const { return !if_match.empty() || !if_none_match.empty(); }
  /// `stands`: the tag, or, with revision 0, the manifest that a digest names. nullopt: it does not exist.
  bool holds(const std::optional<TagValue>& stands) const;
};
/// kInvalidArgument says which entity tags there are.
Result<Precondition> parse_precondition(const http::Headers& headers);

struct ManifestPut {
  Repository repository;
  std::vector<TagName> tags;  // empty: by digest alone
  Digest digest;              // of body; checked
  Manifest manifest;          // parsed from body
  std::string body;
  Precondition precondition;  // concerns tags[0]; without tags the manifest itself
  std::optional<DigestName> pushed_as = std::nullopt;  // the SHA-512 of body, where that is its name; checked
  std::string from = {};      // the id of the cluster that replicates it here; "": a client's push
  bool keep = false;          // for who may add tags and not move them: kDenied where one of `tags` names another manifest
  std::uint64_t pushed_ms = 0;  // with `from`: Unix time of the original push; 0: unknown
  bool is_load = false;         // it takes the place of an upstream's image
  RequestInfo request = {};
};

struct PutOutcome {
  enum class What : std::uint8_t { kStored, kReferencesMissing, kConflict };
  What what = What::kStored;
  std::uint64_t revision = 0;
  std::vector<DigestName> missing;
  std::optional<TagValue> winner;  // of a conflict; nullopt: the tag does not exist
  std::string warning = {};        // for the client, of a push that stands
  std::string why = {};            // what is missing did not come from another cluster either; "": none was asked
  bool lost() const { return what == What::kConflict; }
  static PutOutcome lost_to(std::optional<TagValue> winner) { return {What::kConflict, 0, {}, std::move(winner)}; }
};

struct RemoveOutcome {
  bool conflict = false;
  std::optional<TagValue> winner;
  bool lost() const { return conflict; }
  static RemoveOutcome lost_to(std::optional<TagValue> winner) { return {true, std::move(winner)}; }
};

class ManifestWriter {
 public:
  virtual ~ManifestWriter() = default;
  virtual net::Task<PutOutcome> put(ManifestPut put) = 0;
  virtual net::Task<RemoveOutcome> remove(Repository repository, Reference reference, Precondition precondition, RequestInfo request) = 0;
  /// Makes a cached image the repository's own, unless nothing can be pushed under its name. kNotFound: a part is missing.
  virtual net::Task<> keep(Repository /*repository*/, Digest /*manifest*/, RequestInfo /*request*/) { co_return Result<>(); }
};

/// Names in byte order. `more`: there are further ones after the last.
struct Page {
  std::vector<std::string> names;
  bool more = false;
  std::optional<Staleness> stale = std::nullopt;  // none: linearizable
};

class Tags {
 public:
  virtual ~Tags() = default;
  /// At most `count` tags behind `after` ("": from the first). kNotFound where the repository is not known.
  virtual net::Task<Page> list(Repository repository, std::string after, std::size_t count) = 0;
  virtual net::Task<Page> catalog(std::string after, std::size_t count) = 0;
};

/// A manifest that names another as its subject.
struct Referrer {
  Digest digest;  // of a SHA-512 that this agent knows no more of: its key
  std::string media_type;
  std::uint64_t size = 0;
  std::string artifact_type;  // "": none
  std::string annotations;    // a JSON object; "": none
  std::optional<DigestName> pushed_as = std::nullopt;  // by a SHA-512
  DigestName name() const { return pushed_as.value_or(digest); }
};
struct ReferrersPage {
  std::vector<Referrer> referrers;  // in order of digest
  bool more = false;
  std::optional<Staleness> stale = std::nullopt;  // none: linearizable
};

class Referrers {
 public:
  virtual ~Referrers() = default;
  /// Those behind `after`. An empty page where subject or repository are not known. A subject is a name, which needs not be there: by its
  /// SHA-512 it has a list of its own. kUnsupported: an agent's servers are Uber Kraken's, and clients are to keep the fallback tag.
  virtual net::Task<ReferrersPage> list(Repository repository, DigestName subject, std::optional<DigestName> after) = 0;
};

/// What stands under the SHA-512 that a client names it by.
class Aliases {
 public:
  virtual ~Aliases() = default;
  /// kNotFound: nothing was ever pushed by that name.
  virtual net::Task<Digest> find(DigestName name) = 0;
};

/// Says that a request comes from another cluster, which replicates.
struct Replicated {
  std::string from;                   // that cluster's id
  std::optional<TagVersion> version;  // of a tag; for a manifest, the time of its push or delete
};

/// None: it is a client's. kInvalidArgument.
Result<std::optional<Replicated>> parse_replicated(const http::RequestHead& request);

/// What other clusters say of tags and manifests here.
class Replicas {
 public:
  virtual ~Replicas() = default;
  /// This cluster's id; "" until it has formed.
  virtual std::string cluster() const = 0;
  /// What the tag names from now on: `manifest`, which the repository has, or a later push. No manifest: it was deleted there.
  virtual net::Task<std::optional<TagValue>> take(Repository repository, TagName tag, std::optional<Digest> manifest,
                                                  std::string from, TagVersion version) = 0;
  /// The manifest was deleted there. It stays here while a tag names it. kConflict: an index lists it.
  virtual net::Task<> drop(Repository repository, Digest manifest, Replicated told) = 0;
  /// Of the first `count` tags after `after`, and their digests.
  virtual net::Task<Digest> tags_checksum(Repository repository, std::string after, std::uint32_t count) = 0;
  /// Whether a delete here supersedes that push.
  virtual net::Task<bool> was_deleted_after(Repository repository, Reference reference, PushStamp push) = 0;
  /// The tag was pushed there under this SHA-512 of the manifest.
  virtual net::Task<> name(Repository repository, TagName tag, Digest manifest, DigestName name) = 0;
};

/// Hears which manifests clients get, on the loop of each request: it neither waits nor fails.
class PullListener {
 public:
  virtual ~PullListener() = default;
  /// A client has got the manifest here, or an agent has asked about it for one of its clients.
  virtual void pulled(const Pull& pull) = 0;
  /// A use that is no event: the HEAD of a manifest that is cached from an upstream, or a read of a model's revision.
  virtual void checked(const Pull& /*pull*/) {}
};

/// Resolves containerd's `?ns=HOST`.
class Mirrors {
 public:
  virtual ~Mirrors() = default;
  /// The name in this cluster of `repository` at `host`. None: the parameter is ignored for this host. kNotFound.
  virtual net::Task<std::optional<Repository>> find(std::string host, Repository repository) = 0;
  /// After `find` was kUnavailable: whether no node can be reached, and `host` is not known as an upstream.
  virtual net::Task<bool> may_be_own(std::string /*host*/) { co_return false; }
};

enum class Mode : std::uint8_t { kPushPull, kPullOnly };

/// `writer` and `manifests` may be null with kPullOnly.
struct Interfaces {
  const content::Store* store = nullptr;
  BlobWriter* writer = nullptr;
  ManifestWriter* manifests = nullptr;
  Tags* tags = nullptr;
  Referrers* referrers = nullptr;  // null: there is no such endpoint
  Aliases* aliases = nullptr;      // null: SHA-256 alone
  Replicas* replicas = nullptr;    // null: what other clusters say is taken for a client's request
  PullListener* pulls = nullptr;       // null: nobody hears of them
  Mirrors* mirrors = nullptr;          // null: agents cannot resolve `?ns=` here
};

inline constexpr std::size_t kPageMax = 1000;

/// Everything below /v2/. With kPullOnly whatever writes answers 405 UNSUPPORTED; otherwise agents also get /digests and
/// /mirrors. `?ns=` and SHA-512 digests need rules.h.
void add_routes(http::Router& router, Interfaces interfaces, Mode mode);

}  // namespace kraken::registry
