#pragma once
// Reads that are answered with or without a quorum: linearizable while one answers in time, else by a replica's own
// word, which says how old it may be. For requests whose sender would rather have an old tag than none (`node.tags`).
//
//   Available metadata(metadata_);                                  // one a request; outlives its reads
//   KR_CO_TRY(auto found, co_await metadata.client().get_tag(..));
//   if (metadata.stale()) ..                                        // how old the oldest of its answers may be
//
// Only the first read waits for a quorum that is not there. The next ones ask the replica first, and the quorum only
// where the replica has heard a leader: Raft's beats find out that the quorum is back.
//
// Threads: as Client; the reads of one request may run at the same time, on one loop.

#include <atomic>
#include <optional>
#include <string>

#include "src/metadata/client.h"

namespace kraken::metadata {

/// Whether a read found no quorum a moment ago. One for all copies of a Client; threads: any.
class QuorumLack {
 public:
  void found();
  bool recent() const;

 private:
  std::atomic<Duration::rep> until_{Duration::min().count()};
};

class Available {
 public:
  /// `client` outlives this. A read falls back within a second. If no replica can answer, it continues as a strict
  /// read.
  explicit Available(const Client& client);
  /// For a caller with a fallback of its own: a read falls back after `patience`, or fails if no replica can answer.
  Available(const Client& client, Duration patience);
  Available(const Available&) = delete;
  Available& operator=(const Available&) = delete;

  /// Made when it is first asked for: a request that reads strictly pays nothing for it.
  Client& client();
  /// None: every answer was linearizable. `age` is Duration::max() where it is not known.
  const std::optional<Staleness>& stale() const { return port_.stale; }

 private:
  class EitherPort final : public Port {
   public:
    EitherPort(Port& below, QuorumLack& lack, Duration patience, bool ends_strict)
        : below_(below), lack_(lack), patience_(patience), ends_strict_(ends_strict) {}
    net::Task<std::string> propose(ShardId shard, std::string command, Duration deadline) override;
    net::Task<std::string> query(ShardId shard, std::string query, Read read, Duration deadline) override;
    std::optional<Staleness> stale;

   private:
    Port& below_;
    QuorumLack& lack_;
    const Duration patience_;
    const bool ends_strict_;
  };

  const Client& strict_;
  EitherPort port_;
  std::optional<Client> client_;
};

}  // namespace kraken::metadata
