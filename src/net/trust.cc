#include "src/net/trust.h"

#include <algorithm>

#include "src/net/identity.h"

namespace kraken::net {

bool Revocations::covers(const CertificateFacts& certificate) const {
  if (keys.contains(certificate.key)) return true;
  const auto identity = Identity::parse(certificate.identity);
  const auto found = identity ? names.find(identity->role + "/" + identity->label) : names.end();
  return found != names.end() && std::chrono::system_clock::to_time_t(certificate.from + kBackdating) <= found->second;
}

template <class T>
void Trust::change(T& member, T value) {
  const std::scoped_lock lock(mutex_);
  if (member == value) return;
  member = std::move(value);
  ++generation_;
}

void Trust::set_authorities(std::vector<PemFile> authorities) { change(authorities_, std::move(authorities)); }
void Trust::set_revocations(Revocations revocations) { change(revocations_, std::optional(std::move(revocations))); }
void Trust::set_nodes(std::set<std::string> labels) { change(nodes_, std::move(labels)); }

Revocations Trust::revocations() const {
  const std::scoped_lock lock(mutex_);
  return revocations_.value_or(Revocations{});
}

std::size_t Trust::revocation_count() const {
  const std::scoped_lock lock(mutex_);
  return revocations_ ? revocations_->keys.size() + revocations_->names.size() : 0;
}

std::set<std::string> Trust::nodes() const {
  const std::scoped_lock lock(mutex_);
  return nodes_;
}

bool Trust::is_revoked(std::span<const CertificateFacts> chain) const {
  const std::scoped_lock lock(mutex_);
  return revocations_ && std::ranges::any_of(chain, [this](const auto& one) { return revocations_->covers(one); });
}

bool Trust::has_node(const std::string& label) const {
  const std::scoped_lock lock(mutex_);
  return nodes_.empty() || nodes_.contains(label);
}

Result<WallTime> Trust::check_signer(std::string_view der) const {
  KR_TRY(const CertificateFacts signer, read_der_certificate(der));
  if (is_revoked({&signer, 1})) return fail(Code::kDenied, "the signing certificate was revoked");
  if (const auto node = Identity::parse(signer.identity); node && !has_node(node->label))
    return fail(Code::kDenied, "the signer {} is not a node of this cluster", node->label);
  return signer.until;
}

WallTime Trust::recheck(const PeerCertificate& peer, const TlsPolicy& policy) const {
  std::optional<std::vector<PemFile>> changed;
  {
    const std::scoped_lock lock(mutex_);
    if (!revocations_) return WallTime::max();
    if (authorities_ != policy.authorities) changed = authorities_;
  }
  if (is_revoked(peer.chain)) return WallTime::min();
  if (changed && !why_not_trusted(peer.pem, *changed, policy.system_roots, system_clock().wall()).empty())
    return WallTime::min();
  return peer.chain.front().until;
}

}  // namespace kraken::net
