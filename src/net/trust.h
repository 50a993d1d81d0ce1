#pragma once
// What a process trusts right now. Open connections and caches of verified tokens follow it, so that a revocation or
// the removal of a CA or node takes effect at once. Threads: any.

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "src/net/x509.h"

namespace kraken::net {

struct Revocations {
  std::set<std::string> keys = {};  // CertificateFacts::key
  /// "client/alice" -> Unix time. Covers the certificates with that role and label issued up to that second.
  std::map<std::string, std::int64_t> names = {};

  bool covers(const CertificateFacts& certificate) const;
  friend bool operator==(const Revocations&, const Revocations&) = default;
};

class Trust {
 public:
  void set_authorities(std::vector<PemFile> authorities);
  /// The first call also turns on `recheck`. Only clusters with access control make it.
  void set_revocations(Revocations revocations);
  /// The labels of the cluster's nodes. While this is empty, every label counts.
  void set_nodes(std::set<std::string> labels);

  /// Increases with every change. A cached verification holds only for the generation read before it was made.
  std::uint64_t generation() const { return generation_; }
  Revocations revocations() const;
  std::size_t revocation_count() const;
  std::set<std::string> nodes() const;

  bool is_revoked(std::span<const CertificateFacts> chain) const;
  bool has_node(const std::string& label) const;
  /// For the verified DER certificate of a node that signed something. Returns its expiry, or kDenied if it was revoked
  /// or the node was removed.
  Result<WallTime> check_signer(std::string_view der) const;
  /// For a chain that a handshake verified under `policy`. Returns until when it remains valid in this generation.
  WallTime recheck(const PeerCertificate& peer, const TlsPolicy& policy) const;

 private:
  template <class T>
  void change(T& member, T value);

  std::atomic<std::uint64_t> generation_{1};
  mutable std::mutex mutex_;
  std::vector<PemFile> authorities_;
  std::optional<Revocations> revocations_;
  std::set<std::string> nodes_;
};

}  // namespace kraken::net
