#pragma once
// The JSON of announces, as stock writes it (facts §1.5). Parsing is total and says what is wrong; writing is by hand,
// since an answer holds fifty ids of twenty numbers each and is made thousands of times a second.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/clock.h"
#include "src/core/digest.h"
#include "src/core/names.h"
#include "src/core/peer.h"

namespace kraken::tracker {

inline constexpr std::size_t kAnnounceBytesMax = 16 * 1024;

struct Announce {
  Digest digest;
  std::optional<InfoHash> infohash;  // of the body
  PeerInfo peer;
  std::optional<Namespace> ns = std::nullopt;  // through which the blob is pulled; stock's agents do not say it
  bool wants_capability = false;               // for it (grants.h)
  bool is_growing = false;                     // the infohash is provisional
};

/// {"name":"<hex>","digest":"sha256:.."|null,"info_hash":[20],"peer":{..}}; the digest is `digest`, else `name`.
/// Ours may add "namespace":"..","capability":true,"growing":true.
Result<Announce> parse_announce(std::string_view body);

/// Our own: {"namespace":"..","digest":"sha256:..","peer":{..},"capability"?:true}.
struct DigestAnnounce {
  Namespace ns;
  Digest digest;
  PeerInfo peer;
  bool wants_capability = false;
};
Result<DigestAnnounce> parse_digest_announce(std::string_view body);

/// {"peer":{..},"blobs":[{"digest":"sha256:..","info_hash":"<hex>","namespace"?:".."}],"refresh"?:true}
struct Seeds {
  std::vector<Announce> blobs;  // complete, and with their infohashes
  bool is_refresh = false;
};
Result<Seeds> parse_seeds(std::string_view body);

/// {"digests":["sha256:.."],"content_max"?:<bytes>,"hashes"?:true}
struct Lookup {
  std::vector<Digest> digests;
  std::uint64_t content_max = 0;
  bool with_hashes = false;
};
Result<Lookup> parse_lookup(std::string_view body);

/// {"peer":{..},"image":"sha256:..","digests":["sha256:.."],"capability"?:true}
struct ImageAnnounce {
  PeerInfo peer;
  Digest image;
  std::vector<Digest> digests;
  bool wants_capability = false;
};
Result<ImageAnnounce> parse_image_announce(std::string_view body);

/// {"peer":{..},"namespaces":[".."]}
struct OutageRequest {
  PeerInfo peer;
  std::vector<Namespace> namespaces;
};
Result<OutageRequest> parse_outage_request(std::string_view body);

/// {"peers":[..]|null,"interval":<ns>} and a newline; with `metainfo`, its JSON as one more member, and so a capability
/// that is not empty. nullptr: null.
std::string announce_json(const std::vector<PeerInfo>* peers, Duration interval, const std::string* metainfo,
                          std::string_view capability = {});

}  // namespace kraken::tracker
