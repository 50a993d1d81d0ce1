#pragma once
// Another cluster of ours, or any OCI registry, by the registry's API: blobs, then what a manifest lists, then the
// manifest, then what is attached to it, then the tag. So nobody there meets a name without its content, and a repeat
// costs a few HEADs. To a Kraken each tag goes with its version, by which both decide alike which value stays.
// Threads: the executor's loop. What is passed to the constructor outlives it.

#include <set>

#include "src/node/replication/referrers_tag.h"
#include "src/node/replication/remotes.h"
#include "src/node/replication/upload.h"
#include "src/node/upkeep/in_flight.h"

namespace kraken::replication {

class RegistryTarget final : public Target {
 public:
  RegistryTarget(const Remote& remote, Server& server, const Content& content, metrics::Counter& bytes)
      : remote_(remote), server_(server), content_(content), uploads_(remote, server, content, bytes) {}

  net::Task<void> send(Value value) override;
  net::Task<std::optional<Digest>> find(Repository repository, std::string reference) override;
  net::Task<std::optional<Digest>> tags_checksum(Repository repository, std::string after, std::size_t count) override;
  net::Task<std::unique_ptr<backend::Download>> open(Repository repository, DigestName name,
                                                     std::uint64_t offset) override;

 private:
  using SentValues = std::set<std::string>;  // values of one send

  /// After `meet`. A Kraken under `type: registry` is one all the same: without versions two of them could exchange
  /// their values for ever.
  bool is_kraken() const { return !remote_.cluster().empty(); }
  /// With the headers of a cluster that replicates.
  http::ClientRequest write(http::Method method, const Value& value) const;
  /// Asks who is there. True: for the first time.
  net::Task<bool> meet();
  net::Task<std::optional<Digest>> look_up(Repository repository, std::string reference);
  /// Whether the remote has deleted the value since it was pushed.
  net::Task<bool> is_superseded(Value value);
  /// The image, its attachments, then its tag.
  net::Task<void> send_all(Value value, SentValues& seen, int depth);
  /// One manifest of `image`, after what it references. `renews`: also if the remote has it.
  net::Task<void> send_part(Repository repository, const metadata::ImageParts& image, Digest digest, bool renews,
                            SentValues& seen);
  net::Task<void> send_tag(Value value, std::string media_type);
  net::Task<void> put(Value value, std::string media_type, std::optional<DigestName> sha512);
  /// Makes sure that the remote lists this manifest among its subject's referrers.
  net::Task<void> list_referrer(Repository repository, Digest digest, DigestName name);
  net::Task<void> remove(Value value);
  /// False: the remote keeps the manifest, for a tag or an index.
  net::Task<bool> try_remove(Value value);

  const Remote& remote_;
  Server& server_;
  ReferrersTags referrers_{server_};
  const Content& content_;
  Uploads uploads_;
  upkeep::InFlight in_flight_;
  bool has_met_ = false;
};

}  // namespace kraken::replication
