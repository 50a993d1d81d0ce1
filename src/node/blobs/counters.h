#pragma once
// What a node's blobs count; served from the start, since Service asks for them first. Threads: any.

#include <string>
#include <vector>

#include "src/base/metrics.h"
#include "src/node/blobs/service.h"

namespace kraken::blobs {

struct Counters {
  Counters() {
    for (int what = 0; what <= static_cast<int>(Scrubbed::kReturned); ++what)
      scrubbed.push_back(&metrics::counter("kr_blobs_scrubbed_total", "Blobs examined by the scrubber, by finding",
                                           {{"found", std::string(name(static_cast<Scrubbed>(what)))}}));
  }
  metrics::Counter& received_bytes =
      metrics::counter("kr_blobs_received_bytes_total", "Blob bytes that this node received in uploads and transfers");
  metrics::Histogram& push_seconds = metrics::histogram(
      "kr_blobs_push_seconds", "Time from the last byte of a blob upload to the response, in seconds",
      metrics::latency_bounds());
  metrics::Counter& fetched_bytes =
      metrics::counter("kr_blobs_fetched_bytes_total", "Blob bytes fetched from other nodes");
  metrics::Counter& repairs =
      metrics::counter("kr_blobs_repairs_total", "Blob files found missing or corrupt on this node");
  metrics::Counter& let_go =
      metrics::counter("kr_blobs_let_go_total", "Blob replicas that this node deleted because it does not own them");
  metrics::Counter& written_back_bytes =
      metrics::counter("kraken_blobs_written_back_bytes_total", "Blob bytes that this node wrote to backends");
  metrics::Counter& refreshed_bytes =
      metrics::counter("kraken_blobs_refreshed_bytes_total", "Blob bytes that this node fetched from backends");
  metrics::Counter& passed_bytes =
      metrics::counter("kraken_blobs_passed_through_bytes_total",
                       "Blob bytes sent from a backend to a client, because no node had room for them");
  metrics::Counter& evicted_bytes = metrics::counter(
      "kraken_blobs_evicted_bytes_total", "Blob bytes evicted from this node's disk that remain in a durable backend");
  metrics::Counter& condemned = metrics::counter(
      "kraken_gc_condemned_total", "Unreferenced blobs that this node, as shard leader, marked for garbage collection");
  metrics::Counter& collected = metrics::counter(
      "kraken_gc_deleted_total", "Blobs deleted by garbage collection, with their records and all replicas");
  metrics::Counter& collected_bytes =
      metrics::counter("kraken_gc_deleted_bytes_total", "Bytes garbage-collected, counting one replica per blob");
  std::vector<metrics::Counter*> scrubbed;  // by Scrubbed
};

inline Counters& counters() {
  static Counters all;
  return all;
}

}  // namespace kraken::blobs
