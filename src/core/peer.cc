#include "src/core/peer.h"

#include <algorithm>

#include "src/base/hex.h"
#include "src/base/rng.h"
#include "src/core/digest.h"

namespace kraken {

template <class Tag>
Result<Bytes20<Tag>> Bytes20<Tag>::parse(std::string_view hex40) {
  Raw raw;
  if (!from_hex(hex40, raw)) return fail(Code::kInvalidArgument, "\"{:.80}\" is not 40 hexadecimal digits", hex40);
  return Bytes20(raw);
}

template <class Tag>
Result<Bytes20<Tag>> Bytes20<Tag>::from_raw(std::string_view raw20) {
  Raw raw;
  if (raw20.size() != raw.size()) return fail(Code::kInvalidArgument, "invalid ID: expected 20 bytes, got {}", raw20.size());
  std::ranges::copy(raw20, reinterpret_cast<char*>(raw.data()));
  return Bytes20(raw);
}

template <class Tag>
std::string Bytes20<Tag>::hex() const {
  return to_hex(raw_);
}

template class Bytes20<PeerIdTag>;
template class Bytes20<InfoHashTag>;

PeerId peer_id_of_address(std::string_view ip, std::uint16_t port) { return PeerId(sha1(fmt::format("{}:{}", ip, port))); }

PeerId random_peer_id() {
  PeerId::Raw raw;
  random_bytes(std::as_writable_bytes(std::span(raw)));
  return PeerId(raw);
}

}  // namespace kraken
