#pragma once
// What the groups of a process count. All of it is served from the start, since an alert on something that never
// happened yet needs its zero: whoever makes an Engine asks for them first. Threads: any.

#include "src/base/metrics.h"

namespace kraken::group {

struct Counters {
  // The log.
  metrics::Histogram& log_sync_seconds = metrics::histogram(
      "kr_raft_log_sync_seconds", "Duration of one write and sync of the Raft log shared by all groups, in seconds",
      {.0001, .0002, .0005, .001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 5});
  metrics::Counter& log_syncs = metrics::counter("kr_raft_log_syncs_total", "Syncs of the Raft log to disk");
  metrics::Counter& log_bytes = metrics::counter("kr_raft_log_bytes_total", "Bytes written to the Raft log");
  metrics::Gauge& log_queue = metrics::gauge("kr_raft_log_queue", "Writes queued for the Raft log writer");
  metrics::Gauge& apply_queue = metrics::gauge("kr_raft_apply_queue", "Jobs queued for the Raft apply thread");
  metrics::Counter& entries_applied = metrics::counter("kr_raft_applied_entries_total", "Raft log entries applied");
  metrics::Counter& flushes_applied =
      metrics::counter("kr_raft_applied_flushes_total", "Flushes of applied Raft state to the metadata store");

  // Who leads, and what is asked.
  metrics::Gauge& leaders = metrics::gauge("kr_raft_leaders", "Raft groups that this node leads");
  metrics::Counter& leader_changes =
      metrics::counter("kr_raft_leader_changes_total", "Leader changes seen by this node's Raft groups");
  metrics::Counter& transfers =
      metrics::counter("kraken_raft_transfers_total", "Raft leadership transfers started by this node");
  metrics::Counter& proposals =
      metrics::counter("kr_raft_proposals_total", "Raft proposals that this node accepted as leader");
  metrics::Counter& reads =
      metrics::counter("kr_raft_reads_total", "Linearizable reads served by this node's replicas");
  metrics::Counter& read_rounds = metrics::counter(
      "kr_raft_read_rounds_total", "Heartbeat rounds that this node ran as leader to confirm linearizable reads");

  // Between nodes.
  metrics::Counter& received_bytes =
      metrics::counter("kr_raft_received_bytes_total", "Bytes of Raft traffic received from other nodes");
  metrics::Counter& sent_bytes =
      metrics::counter("kr_raft_sent_bytes_total", "Bytes of Raft traffic sent to other nodes");
  metrics::Counter& dropped_chunks = metrics::counter(
      "kr_raft_dropped_chunks_total", "Batches of Raft frames dropped because a peer's send queue was full");
  metrics::Counter& passed_on = metrics::counter(
      "kr_raft_passed_on_total", "Requests that this node relayed between nodes that cannot reach each other");
  metrics::Gauge& links_cut = metrics::gauge(
      "kr_raft_links_cut", "Pairs of nodes that cannot reach each other although other nodes reach both");

  // Replicas on the move.
  metrics::Gauge& moving_shards = metrics::gauge(
      "kr_raft_moving_shards", "Shards led by this node whose replicas are being moved to match the ring");
  metrics::Counter& replicas_destroyed =
      metrics::counter("kr_raft_replicas_destroyed_total", "Shard replicas removed from this node");
  metrics::Counter& snapshot_sent_bytes =
      metrics::counter("kr_raft_snapshot_sent_bytes_total", "Bytes of Raft snapshots sent to other nodes");

  // Rows that differ, or cannot be read.
  metrics::Counter& digests_compared =
      metrics::counter("kr_raft_digests_compared_total",
                       "Comparisons of this node's shard state digest with another replica's at the same log index");
  metrics::Gauge& digest_mismatch =
      metrics::gauge("kr_raft_digest_mismatch", "Shards whose state differs between this node and another replica");
  metrics::Gauge& fenced = metrics::gauge(
      "kr_raft_fenced", "Shards that this node has stopped serving because its state differs from other replicas");
  metrics::Counter& rows_taken = metrics::counter(
      "kr_raft_rows_taken_total", "Shards restored from another node because local rows were unreadable");
  metrics::Counter& tables_mended =
      metrics::counter("kr_store_mended_tables_total", "Corrupt metadata tables repaired from other nodes");
  metrics::Counter& mends_failed = metrics::counter(
      "kr_store_mend_failed_total", "Failed attempts to repair a corrupt metadata table from other nodes");
};

inline Counters& counters() {
  static Counters all;
  return all;
}

}  // namespace kraken::group
