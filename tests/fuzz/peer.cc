// Frames, bitfields and capabilities from peers.

#include "src/base/codec.h"
#include "src/core/base64.h"
#include "src/p2p/capability.h"
#include "src/p2p/protocol.h"
#include "tests/fuzz/pki.h"
#include "tests/fuzz/target.h"

using namespace kraken;
using namespace kraken::fuzz;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = text_of(data, size);
  static const MetaInfo metainfo = make_metainfo("0123456789", 4);
  if (size >= p2p::kFrameHeadBytes)
    require(p2p::decode_frame_head(text.substr(0, p2p::kFrameHeadBytes)).value_or(0) <= p2p::kFrameBytesMax);
  if (const auto message = p2p::decode(text)) {
    const bool is_valid = !p2p::check(*message, metainfo);
    if (const auto* request = std::get_if<p2p::PieceRequest>(&*message))
      require(!is_valid || request->piece < metainfo.piece_count());
    if (const auto* handshake = std::get_if<p2p::Handshake>(&*message))
      ignore(p2p::check(*handshake, metainfo.digest, handshake->infohash, metainfo.piece_count()));
  }
  for (const std::uint32_t bits : {0U, 3U, 64U, 65U})
    if (const auto field = Bitfield::decode(text, bits))
      require(field->count() <= bits && Bitfield::decode(field->encode(), bits).value() == *field);

  static const Pki pki;
  static const p2p::Capabilities capabilities(pki.node);
  require(!capabilities.read(std::string(text), pki.now) && !capabilities.read(base64url(text), pki.now));
  if (text.starts_with("kraken"))
    ignore(capabilities.read(base64url(Writer().bytes(text).bytes(pki.der).raw(pki.sign(text)).take()), pki.now));
  return 0;
}
