#pragma once
// Adds to the node's transport what the calls about blobs (src/api/nodes.h) need beyond it: files as bodies, and
// responses that are streams. Threads: any loop.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "http/body_reader.h"
#include "src/api/nodes.h"
#include "src/core/midstates.h"
#include "src/core/torrent_info.h"
#include "src/net/task.h"
#include "src/registry/content/source.h"

// Only declared: this header is precompiled, and UBSan would make every program link the type's information.
namespace kraken::peers {
class Nodes;
}

namespace kraken::blobs {

/// Whether a body has the bytes of a blob alone, or is as receiving/spans.h says.
enum class Framing : std::uint8_t { kPlain, kWithMidstates };

/// Bytes that are sent: the first `bytes` of an open file, or all that it will have.
struct Body {
  std::optional<std::uint64_t> bytes{};
  int fd = -1;  // stays open until the call returns
  /// Without `bytes`: the file's length, once that is more than was sent, or final.
  std::function<net::Task<std::uint64_t>(std::uint64_t sent)> grown{};
  /// Sent with the bytes, unless null.
  std::shared_ptr<const Midstates> midstates{};
  bool is_fetched = false;  // from a backend, so it may use a part of the reserve
  /// With `grown`: the length that the receiver should reserve at once.
  std::optional<std::uint64_t> announced{};
  std::string user{};  // whom the other node charges for the call; empty: this node
};

struct Held {
  StoreId store;
  std::uint64_t bytes = 0;
};

/// For the piece hashes of a node's own bytes.
struct HashRequest {
  /// The numbers are sent between nodes.
  enum class Of : std::uint8_t {
    kStored = 0,
    kFetch = 1,  // from the namespace's backend, started if need be
    kRunningFetch = 2,
    kPush = 3,  // to that repository
  };
  std::string name;
  Digest digest;
  Of of = Of::kStored;
  HashQuery query = {};
};

inline constexpr std::size_t kReleasedMax = 128;  // their names fit the head of a request

class Peers {
 public:
  using GoesOn = std::function<bool(const TorrentInfo&)>;

  /// `nodes` outlives it.
  explicit Peers(const peers::Nodes& nodes) : nodes_(nodes) {}

  /// Returns the store that has done the work.
  net::Task<StoreId> call(std::string label, api::Call<api::FromStore> request, Body body = {}) const;
  /// Does the same, for callers that do not need the store.
  net::Task<> command(std::string label, api::Call<api::FromStore> request, Body body = {}) const;
  net::Task<api::StoreState> look(std::string label) const;
  net::Task<Held> have(std::string label, Digest digest) const;
  /// Opens a range of the node's own file, which has `size` bytes.
  net::Task<content::SourcePtr> open(std::string label, Digest digest, std::uint64_t size, http::Range range) const;
  /// Opens a blob that the node fetches from a backend.
  net::Task<content::SourcePtr> open_coming(std::string label, std::string name, Digest digest, std::uint64_t offset,
                                            std::optional<std::uint64_t> length) const;
  /// With `goes_on`, follows the updates while the blob grows and that function, which sees each, returns true. The
  /// last one is returned.
  net::Task<TorrentInfo> describe(std::string label, HashRequest request, GoesOn goes_on) const;

 private:
  const peers::Nodes& nodes_;
};

}  // namespace kraken::blobs
