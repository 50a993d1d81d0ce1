#pragma once
// What nodes ask of each other on the origin port, mostly about blobs. Each call may be repeated. One that takes longer
// than its node will wait gives kPending, and goes on there. src/node/blobs/endpoints.cc serves them. Threads: plain
// values.

#include "src/api/route.h"
#include "src/core/backend_pause.h"
#include "src/core/digest.h"
#include "src/core/store_id.h"

namespace kraken::api {

/// The response to most calls names the blob store that has done the work.
struct FromStore {
  StoreId store{};
  void headers(this auto& s, auto each) { each("Kraken-Store", s.store, Presence::kRequired); }
};

struct StoreState {
  StoreId store{};
  bool is_full = false;                       // its disk takes no uploads
  bool evicts = false;                        // its disk is so full that it drops blobs which a durable backend has
  std::optional<std::uint64_t> pin_budget{};  // bytes
  void headers(this auto& s, auto each) {
    each("Kraken-Store", s.store, Presence::kRequired);
    each("Kraken-Store-Full", s.is_full);
    each("Kraken-Store-Evicts", s.evicts);
    each("Kraken-Store-Pin-Budget", s.pin_budget);
  }
};

/// Describes the bytes of a blob that a request or a response streams.
struct BlobHead {
  bool is_fetched = false;               // they come from a backend, so they may use a part of the disk's reserve
  bool has_midstates = false;            // they are framed as src/node/blobs/receiving/spans.h says
  std::optional<std::uint64_t> bytes{};  // of the whole blob, where the body has another length
  std::optional<std::uint64_t> announced_bytes{};  // of a growing blob: as many as its client has announced so far
  void headers(this auto& s, auto each) {
    each("Kraken-Fetched", s.is_fetched);
    each("Kraken-Midstates", s.has_midstates);
    each("Kraken-Blob-Bytes", s.bytes);
    each("Kraken-Announced-Bytes", s.announced_bytes);
  }
};

inline constexpr struct BetweenNodes {
  struct Blob {
    Digest digest{};
    void fields(this auto& s, auto each) { KR_REQUIRED(digest) }
  };
  struct Read {
    Digest digest{};
    std::uint64_t offset = 0, length = 0;
    void fields(this auto& s, auto each) { KR_REQUIRED(digest, offset, length) }
  };
  struct Put {
    Digest digest{};
    std::string transfer{};
    void fields(this auto& s, auto each) { KR_REQUIRED(digest, transfer) }
  };
  struct LetGo {
    Digest digest{};
    std::uint64_t epoch = 0;  // of a ring in which the node is no owner
    void fields(this auto& s, auto each) { KR_REQUIRED(digest, epoch) }
  };
  struct WriteBack {
    Digest digest{};
    std::string place{};  // the backend's name
    void fields(this auto& s, auto each) { KR_REQUIRED(digest, place) }
  };
  struct Refresh {
    Digest digest{};
    std::string name{};
    std::uint64_t patience_ms = 0;
    void fields(this auto& s, auto each) {
      each("namespace", s.name, Presence::kAdded);
      KR_REQUIRED(digest, patience_ms)
    }
  };
  struct Coming {
    Digest digest{};
    std::string name{};
    std::uint64_t offset = 0;
    std::optional<std::uint64_t> length{};
    void fields(this auto& s, auto each) {
      each("namespace", s.name, Presence::kAdded);
      KR_REQUIRED(digest, offset) KR_SPARSE(length)
    }
  };
  /// See blobs::HashRequest. With `stream`, the node keeps sending updates while the blob grows.
  struct Hashes {
    Digest digest{};
    std::string name{};
    std::uint32_t of = 0, known = 0;
    Bit wait{}, stream{};
    void fields(this auto& s, auto each) {
      each("namespace", s.name, Presence::kAdded);
      KR_REQUIRED(digest, of, known) KR_ADDED(wait, stream)
    }
  };
  struct Copy {
    Digest digest{};
    std::string name{}, transfer{};
    void fields(this auto& s, auto each) {
      each("namespace", s.name, Presence::kAdded);
      KR_REQUIRED(digest, transfer)
    }
  };
  struct Release {
    Digest digest{};
    CommaList<Digest> also{};
    /// REQUIRES: there is at least one.
    static Release of(const std::vector<Digest>& all) { return {all.front(), {{all.begin() + 1, all.end()}}}; }
    void fields(this auto& s, auto each) { KR_REQUIRED(digest) KR_SPARSE(also) }
  };
  struct Stage {
    std::string name{};
    std::optional<Digest> digest{};  // without it, `place` checks the bytes
    void fields(this auto& s, auto each) { KR_REQUIRED(name) KR_SPARSE(digest) }
  };
  struct Place {
    std::string name{};
    Digest digest{};
    void fields(this auto& s, auto each) { KR_REQUIRED(name, digest) }
  };

  static constexpr Limits kQuestion{.timeout = std::chrono::seconds(3)};
  static constexpr Limits kReading{.timeout = std::chrono::seconds(30)};
  static constexpr Limits kFetching{.timeout = std::chrono::seconds(40)};
  static constexpr Limits kSyncing{.timeout = std::chrono::minutes(2)};  // what is left of a large file
  static constexpr http::Methods kRelayed{kGet, kHead, kPost, kPut, kDelete};
  static constexpr Route route(http::Methods methods, std::string_view path) {
    return {methods, path, kOriginPort, kAdmin, kCoordinate, kUber};
  }

  Typed<void, void, BackendPause> pause_backend{route(kPut, "/internal/v1/backend-pauses"),
                                                {.timeout = std::chrono::seconds(5), .pace = Pace::kProbe}};
  /// This is also how to find out whether a node responds.
  Typed<void, StoreState> store{route(kGet, "/internal/v1/store"),
                                {.timeout = std::chrono::seconds(3), .pace = Pace::kProbe}};
  /// The response announces the size of the node's file. kNotFound: the node responds, and has no such file.
  Typed<Blob, Stream> have{route(kHead, "/internal/v1/blobs/<digest>"), kQuestion};
  /// Reads the node's own file, and checks each piece before it is sent. kNotFound: the node has no good file.
  Typed<Read, Stream> get{route(kGet, "/internal/v1/blobs/<digest>"), kReading};
  /// Does `stage` and `place` in one round trip.
  Typed<Put, FromStore> put{route(kPut, "/internal/v1/blobs/<digest>"), kSyncing};
  /// The node gets the blob from a holder, places it, and enters the blob's record.
  Typed<Blob, FromStore> fetch{route(kPost, "/internal/v1/blobs/<digest>/fetch"), kFetching};
  /// The node leaves the record and unlinks its copy, if every owner has one.
  Typed<LetGo, FromStore> let_go{route(kPost, "/internal/v1/blobs/<digest>/let_go"), kReading};
  /// The node writes its copy to a backend. kUnsupported, as for the next two: its configuration lacks the backend.
  Typed<WriteBack, FromStore> write_back{route(kPost, "/internal/v1/blobs/<digest>/write_back"), kFetching};
  /// The node gets the blob from a backend, for the cluster.
  Typed<Refresh, FromStore> refresh{route(kPost, "/internal/v1/blobs/<digest>/refresh"), kFetching};
  /// Does `refresh`, and streams the bytes as they come, after a BlobHead.
  Typed<Coming, Stream> coming{route(kGet, "/internal/v1/blobs/<digest>/coming"), kFetching};
  /// Each line is a TorrentInfo. kNotFound: the node has no such bytes. kPending: their size is not known yet.
  /// kConflict: their transfer has ended.
  Typed<Hashes, Stream> hashes{route(kGet, "/internal/v1/blobs/<digest>/hashes")};
  /// The node stages a growing blob from its swarm. After kPending, it gives up unless it is asked again.
  Typed<Copy, FromStore> copy{route(kPost, "/internal/v1/blobs/<digest>/copy"), kFetching};
  /// The node unlinks the files of those blobs that have no record.
  Typed<Release, FromStore> release{route(kPost, "/internal/v1/blobs/<digest>/release")};
  /// The bytes, after a BlobHead, wait in the node's uploads for `place`. kDigestMismatch, kDiskFull.
  Typed<Stage, FromStore> stage{route(kPut, "/internal/v1/transfers/<name>"), kSyncing};
  /// Moves what was staged among the blobs, and syncs it. kNotFound: nothing was staged, or it is gone.
  /// REQUIRES, as does `put`: the blob's `Arrive`, or its record, was acknowledged.
  Typed<Place, FromStore> place{route(kPost, "/internal/v1/transfers/<name>/place"), kSyncing};
  Typed<ByName, FromStore> discard{route(kDelete, "/internal/v1/transfers/<name>")};
  Route relay = route(kRelayed, "/via/<label>/<rest...>");
  Route relay_admin{kRelayed, relay.path, kAdminPort, kAdmin, kAdminister, kAdministration};
} kBetweenNodes;

}  // namespace kraken::api
