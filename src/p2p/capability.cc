#include "src/p2p/capability.h"

#include <algorithm>
#include <sstream>

#include "src/base/codec.h"
#include "src/core/base64.h"
#include "src/net/identity.h"
#include "src/net/signature.h"

namespace kraken::p2p {
namespace {

using std::chrono::seconds;

/// The same keys sign tokens (src/node/access/tokens.h), which never begin so.
constexpr std::string_view kKind = "kraken capability 1\n";
/// The format has no field for the holder, so it is written as one more address. No real one contains a space.
constexpr std::string_view kHolderMark = "holder ";
constexpr std::size_t kSignatureBytes = 64;
constexpr std::size_t kTextBytesMax = 8 * 1024;
constexpr std::size_t kSignerBytes = 2048;  // an estimate, with its parsed key
/// So long a certificate is not looked at again, and the check of a capability is that of one signature.
constexpr std::chrono::minutes kSignerKept{10};

std::int64_t number_of(WallTime time) { return std::chrono::duration_cast<seconds>(time.time_since_epoch()).count(); }

/// A socket that takes both kinds of addresses shows an IPv4 one as "::ffff:10.0.0.1".
std::string_view plain(std::string_view address) {
  constexpr std::string_view kMapped = "::ffff:";
  const bool is_mapped = address.starts_with(kMapped) && address.find('.') != std::string_view::npos;
  return is_mapped ? address.substr(kMapped.size()) : address;
}

std::string written(const Capability& capability) {
  Writer out;
  out.raw(kKind).bytes(capability.repository).raw(capability.digest.raw()).raw(capability.peer_id.raw());
  out.u32(static_cast<std::uint32_t>(capability.addresses.size()) + (capability.holder.empty() ? 0 : 1));
  for (const std::string& address : capability.addresses) out.bytes(plain(address));
  if (!capability.holder.empty()) out.bytes(std::string(kHolderMark) + capability.holder);
  return out.i64(number_of(capability.until)).take();
}

Result<Capability> capability_in(std::string_view said) {
  Reader in(said);
  if (in.raw(kKind.size()) != kKind) return fail(Code::kDenied, "malformed capability");
  Capability out;
  out.repository = in.bytes();
  const std::string_view digest = in.raw(out.digest.raw().size());
  const std::string_view peer = in.raw(out.peer_id.raw().size());
  const std::uint32_t addresses = in.count(sizeof(std::uint32_t));
  for (std::uint32_t i = 0; i < addresses; ++i) out.addresses.emplace_back(in.bytes());
  if (addresses > 0 && out.addresses.back().starts_with(kHolderMark)) {
    out.holder = out.addresses.back().substr(kHolderMark.size());
    out.addresses.pop_back();
  }
  out.until = WallTime(seconds(std::clamp<std::int64_t>(in.i64(), 0, number_of(WallTime::max()) / 2)));
  KR_CHECK(in.finish("capability"));
  KR_TRY(out.digest, Digest::from_raw(digest));
  KR_TRY(out.peer_id, PeerId::from_raw(peer));
  return out;
}

net::CertificateFacts parse_holder(const std::string& holder) {
  net::CertificateFacts certificate;
  std::int64_t from = 0;
  std::istringstream(holder) >> certificate.key >> from >> certificate.identity;
  certificate.from = WallTime(seconds(from));
  return certificate;
}

}  // namespace

std::string describe_holder(const net::CertificateFacts& certificate) {
  return fmt::format("{} {} {}", certificate.key, number_of(certificate.from), certificate.identity);
}

std::string Capability::why_not(const Digest& blob, const PeerId& peer, std::string_view address) const {
  if (digest != blob && !is_for_outage()) return "it was issued for another blob";
  if (peer_id != peer) return "it was issued to another peer";
  if (!std::ranges::contains(addresses, plain(address)))
    return fmt::format("it was issued to a peer at {}", fmt::join(addresses, " or "));
  return {};
}

Capabilities::Capabilities(std::shared_ptr<const net::Certificates> certificates)
    : certificates_(std::move(certificates)) {}

Result<std::string> Capabilities::sign(const Capability& capability) const {
  const net::TlsFiles own = certificates_->files();
  KR_TRY(const std::string certificate, net::certificate_of(own));
  const std::string said = written(capability);
  KR_TRY(const std::string signature, net::sign(own, said));
  return base64url(Writer().bytes(said).bytes(certificate).raw(signature).take());
}

Result<Capabilities::Signer> Capabilities::signer_of(std::string_view said, std::string_view signature,
                                                     std::string_view certificate, WallTime now) const {
  std::string name = fmt::format("{}{}", Digest::of(certificate).raw(), certificates_->trust().generation());
  if (auto known = signers_.find(name, now)) {
    if (!known->key.has_signed(said, signature)) return fail(Code::kDenied, "the capability's signature is invalid");
    return *std::move(known);
  }
  const std::vector<net::PemFile> authorities = certificates_->files().authorities;
  KR_TRY(std::string identity, net::signer_of(said, signature, certificate, authorities, now));
  KR_CHECK(certificates_->trust().check_signer(certificate));
  for (const net::PemFile& authority : authorities) {
    auto key = net::PublicKey::of_chain({std::string(certificate)}, authority, now);
    if (!key) continue;
    Signer signer{.identity = std::move(identity), .key = *std::move(key)};
    signers_.add(std::move(name), signer, kSignerBytes, now + kSignerKept, now);
    return signer;
  }
  return fail(Code::kDenied, "the capability's signer is not certified by a trusted CA");
}

Result<Capability> Capabilities::verify(const std::string& text, WallTime now) const {
  const auto bytes = text.size() > kTextBytesMax ? std::nullopt : from_base64url(text);
  if (!bytes) return fail(Code::kDenied, "malformed capability");
  Reader in(*bytes);
  const std::string_view said = in.bytes();
  const std::string_view certificate = in.bytes();
  const std::string_view signature = in.raw(kSignatureBytes);
  if (!in.finish("capability")) return fail(Code::kDenied, "malformed capability");
  KR_TRY(const Signer signer, signer_of(said, signature, certificate, now));
  const auto own = net::Identity::parse(certificates_->identity());
  if (!own || !own->has_mate(signer.identity, "node"))
    return fail(Code::kDenied, "the capability was signed by {}, which is not a node of this cluster", signer.identity);
  KR_TRY(Capability capability, capability_in(said));
  const net::CertificateFacts holder = parse_holder(capability.holder);
  if (certificates_->trust().is_revoked({&holder, 1})) return fail(Code::kDenied, "the peer's certificate was revoked");
  return capability;
}

Result<Capability> Capabilities::read(const std::string& text, WallTime now) const {
  std::string name = fmt::format("{}{}", Digest::of(text).raw(), certificates_->trust().generation());
  if (auto known = known_.find(name, now)) return *std::move(known);
  KR_TRY(Capability capability, verify(text, now));
  known_.add(std::move(name), capability, now + kCapabilityLasts, now);
  return capability;
}

}  // namespace kraken::p2p
