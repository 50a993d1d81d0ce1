#include "src/api/messages/tracker.h"

#include <algorithm>

#include "src/base/json_fields.h"

namespace kraken::api {

Result<AnnouncedPeer> AnnouncedPeer::from_wire(PeerInfo peer) {
  constexpr std::size_t kHostBytesMax = 253;  // of a DNS name
  const auto is_plain = [](unsigned char c) { return c > ' ' && c < 0x7f && c != '"' && c != '\\'; };
  if (peer.ip.empty() || peer.ip.size() > kHostBytesMax || !std::ranges::all_of(peer.ip, is_plain))
    return fail(Code::kInvalidArgument, "ip must be an address or a host name");
  if (peer.port == 0) return fail(Code::kInvalidArgument, "port must be 1 to 65535");
  return AnnouncedPeer{std::move(peer)};
}

Result<HexInfoHash> HexInfoHash::parse(std::string_view text) {
  KR_TRY(const InfoHash infohash, InfoHash::parse(text));
  return HexInfoHash{infohash};
}

}  // namespace kraken::api

namespace kraken {

KR_MESSAGES(PeerInfo, api::Announce, api::DigestAnnounce, api::AnnounceReply, api::Lookup, api::LookupReply,
            api::ImageAnnounce, api::ImageAnnounceReply, api::Seeds, api::OutageRequest, api::OutageCapabilities)

}  // namespace kraken
