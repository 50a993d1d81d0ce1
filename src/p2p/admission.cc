#include "src/p2p/admission.h"

namespace kraken::p2p {
namespace {

constexpr std::chrono::seconds kSkew{60};  // of the hosts' clocks

}  // namespace

Result<std::optional<std::string>> Admission::check(const Digest& digest, const PeerInfo& peer,
                                                    const std::string& shown, WallTime now) const {
  KR_CHECK(blocks_.check(digest));
  const Rule rule = rule_();
  if (!rule.is_on) return {};
  if (shown.empty()) return fail(Code::kDenied, "the peer presented no capability");
  KR_TRY(const Capability capability, capabilities_.read(shown, now));
  if (const std::string why = capability.why_not(digest, peer.peer_id, peer.ip); !why.empty())
    return fail(Code::kDenied, "the peer's capability is invalid: {}", why);
  const auto grace = capability.is_for_outage() ? std::chrono::seconds::zero() : rule.grace;
  if (now > capability.until + kSkew + grace) return fail(Code::kDenied, "the peer's capability has expired");
  return capability.is_for_outage() ? std::optional(capability.repository) : std::nullopt;
}

}  // namespace kraken::p2p
