#pragma once
// Whether who announces may know where a blob is, where the cluster asks who comes: he names a repository that has the
// blob and that he may pull. With what he is granted his neighbours know it too (p2p/capability.h).
//
// He is asked anew with each announce, so a right that was taken away ends here at once, and among peers with the hour
// of his last capability. Threads: any.

#include <functional>
#include <map>
#include <string>

#include "src/base/ttl_cache.h"
#include "src/node/tracker/announce.h"
#include "src/p2p/capability.h"

namespace kraken::http {
class Guard;
struct RequestHead;
}  // namespace kraken::http

namespace kraken::tracker {

class MetaInfoSource;

class Grants {
 public:
  /// The repositories that contain a blob.
  using RepositoriesOf = std::function<net::Task<std::vector<Repository>>(Digest)>;

  /// `is_on` is p2p.access, asked each time. References outlive this.
  Grants(MetaInfoSource& metainfo, std::shared_ptr<const net::Certificates> certificates, std::function<bool()> is_on,
         RepositoriesOf repositories_of);

  /// A capability, if the announce wants one. kDenied, kNotFound: he gets no peers, and is not told whether there are
  /// any. Without p2p.access these are no errors.
  net::Task<std::string> grant(const http::RequestHead& head, Announce announce);
  /// REQUIRES: the requester may pull `repository`, which has the blob.
  Result<std::string> sign(const http::RequestHead& head, const PeerInfo& peer, std::string repository,
                           const Digest& digest) const;
  /// Outage capabilities by repository, for those that the requester may pull; one for "" if it may pull all.
  std::map<std::string, std::string> for_outage(const http::RequestHead& head, const api::OutageRequest& request) const;

 private:
  net::Task<std::string> examine(const http::RequestHead& head, Announce announce);

  MetaInfoSource& metainfo_;
  const p2p::Capabilities capabilities_;
  const std::function<bool()> is_on_;
  const RepositoriesOf repositories_of_;
  TtlCache<InfoHash> members_{CacheKind::kSwarmMembers};  // of blobs that a repository has, by the hash of both names
};

}  // namespace kraken::tracker
