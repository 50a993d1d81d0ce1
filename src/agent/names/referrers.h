#pragma once
// Who refers to a manifest, through an agent: as a node lists it, and kept for when none answers. To who asks for
// signatures an empty list and a 404 both mean that there are none, so an agent that does not know says 503.
//
// On disk: a file for each list, named by the SHA-256 of what was asked, without a sync:
//   <crc32> <confirmed>\n<the node's JSON>
// crc32: of the rest, 8 hexadecimal digits; confirmed: unix seconds. What is damaged counts as not there.
// Threads: any loop; files are read and written on the pool.

#include <filesystem>

#include "src/agent/cluster/cluster.h"
#include "src/net/file_pool.h"
#include "src/registry/oci/registry.h"

namespace kraken::agent {

class Referrers final : public registry::Referrers {
 public:
  static constexpr std::size_t kFilesMax = 4096;

  /// Keeps about `files_max` lists, those that were confirmed last.
  Referrers(Cluster& cluster, net::FilePool& pool, std::filesystem::path folder, std::size_t files_max = kFilesMax);

  net::Task<registry::ReferrersPage> list(Repository repository, DigestName subject,
                                          std::optional<DigestName> after) override;

 private:
  struct Kept {
    std::string json;
    std::optional<Duration> age;  // none: the wall clock has gone back since
  };
  Result<Kept> kept(const std::string& name) const;

  Cluster& cluster_;
  net::FilePool& pool_;
  const std::filesystem::path folder_;
  const std::size_t files_max_;
  std::atomic<std::size_t> written_{0};
};

}  // namespace kraken::agent
