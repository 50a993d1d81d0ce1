#pragma once
// An announce as the tracker uses it, and the fast writer of its response, which holds fifty ids of twenty numbers each
// and is made thousands of times a second. Threads: pure functions.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/api/messages/tracker.h"
#include "src/base/clock.h"

namespace kraken::tracker {

struct Announce {
  Digest digest;
  std::optional<InfoHash> infohash;  // of the body
  PeerInfo peer;
  std::optional<Namespace> ns = std::nullopt;  // through which the blob is pulled; Uber Kraken's agents do not say it
  bool wants_capability = false;               // for it (grants.h)
  bool is_growing = false;                     // the infohash is provisional
};

/// kInvalidArgument names the field that is missing or malformed.
Result<Announce> announce_of(api::Announce message);
Result<Announce> announce_of(const api::Seed& seed, PeerInfo peer);

/// Writes an api::AnnounceReply and a newline, byte for byte as Uber Kraken does. Without `peers` the list is null.
/// `metainfo`, unless null, is the JSON of one more member.
std::string announce_json(const std::vector<PeerInfo>* peers, Duration interval, const std::string* metainfo,
                          std::string_view capability = {});

}  // namespace kraken::tracker
