#pragma once
// Reads that are answered with or without a quorum: linearizable while one answers in time, else by a replica's own
// word, which says how old it may be. For requests whose sender would rather have an old tag than none (`node.tags`).
//
//   Available metadata(metadata_);                                  // one a request; outlives its reads
//   KR_CO_TRY(auto found, co_await metadata.client().tags.get(..));
//   if (metadata.stale()) ..                                        // how old the oldest of its answers may be
//
// An election is no lack of a quorum, so a replica is believed only after three election timeouts without a leader.
// Only the first read waits for that. The next ones ask the replica first, and the quorum only where the replica has
// heard a leader: Raft's beats find out that the quorum is back.
//
// Threads: as Client; the reads of one request may run at the same time, on one loop.

#include <atomic>
#include <optional>
#include <string>

#include "src/node/metadata/client.h"

namespace kraken::metadata {

/// Whether a read found no quorum a moment ago. One for all copies of a Client; threads: any.
class QuorumLack {
 public:
  /// Reads that wait out an election take no hint from those that do not.
  void found(bool waited_out_election);
  bool recent(bool waits_out_election) const;

 private:
  std::atomic<Duration::rep> until_{Duration::min().count()};
  std::atomic<Duration::rep> beyond_election_until_{Duration::min().count()};
};

class Available {
 public:
  /// `client` outlives this. A read waits out an election. If no replica can answer, it continues as a strict
  /// read.
  explicit Available(const Client& client);
  /// For what never changes: a read falls back after `patience`, also during an election, or fails if no replica can
  /// answer.
  Available(const Client& client, Duration patience);
  Available(const Available&) = delete;
  Available& operator=(const Available&) = delete;

  /// Made when it is first asked for: a request that reads strictly pays nothing for it.
  Client& client();
  /// None: every answer was linearizable.
  const std::optional<Staleness>& stale() const { return port_.stale; }

 private:
  class EitherPort final : public Port {
   public:
    EitherPort(Port& below, QuorumLack& lack, Duration patience, bool waits_out_election)
        : below_(below), lack_(lack), patience_(patience), waits_out_election_(waits_out_election) {}
    net::Task<std::string> propose(ShardId shard, std::string command, Duration deadline) override;
    net::Task<std::string> query(ShardId shard, std::string query, Read read, Duration deadline) override;
    std::optional<Staleness> stale;

   private:
    /// Of a replica that has heard no leader for `age`.
    bool believes(Duration age, Duration waited, Duration patience, bool lacked) const;

    Port& below_;
    QuorumLack& lack_;
    const Duration patience_;
    const bool waits_out_election_;
    Duration oldest_ = Duration::min();  // the age in `stale`
  };

  const Client& strict_;
  EitherPort port_;
  std::optional<Client> client_;
};

}  // namespace kraken::metadata
