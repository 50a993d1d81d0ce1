#pragma once
// One running operation: its inputs, its output, and the ways in which it does work. Every wait can be cancelled.
// Threads: one loop.

#include <span>

#include "src/api/messages/backup_request.h"
#include "src/net/event.h"
#include "src/net/file_pool.h"
#include "src/node/backup/cluster.h"
#include "src/node/backup/json_fields.h"
#include "src/node/backup/part.h"
#include "src/node/metadata/client.h"

namespace kraken::backup {

inline constexpr std::size_t kBlobsAtOnce = 8;
inline constexpr std::size_t kRecordsAtOnce = 64;

/// Runs work(0) to work(count - 1), `width` at a time. Unlike net::parallel, the first error or the caller's
/// cancellation cancels the rest, so that an unresponsive location holds up nothing.
net::Task<> for_each_index(std::size_t count, std::size_t width, std::function<net::Task<>(std::size_t)> work);

template <class T>
net::Task<> for_each_item(std::vector<T>& items, std::size_t width, auto work) {
  return for_each_index(items.size(), width, [&items, work](std::size_t i) { return work(items[i]); });
}

std::uint64_t unix_now();
/// RFC 3339, or null for 0.
std::optional<std::string> time_text(std::uint64_t unix_seconds);
inline Json time_json(std::uint64_t unix_seconds) { return encode_json(time_text(unix_seconds)); }

class Job {
 public:
  /// Without `run`, or if `is_scheduled`, events go to the log.
  Job(const Cluster& of, net::FilePool& threads, Request asked, jobs::Run* run, bool is_scheduled = false)
      : cluster(of),
        metadata(of.metadata),
        pool(threads),
        request(std::move(asked)),
        run_(run),
        is_scheduled_(is_scheduled) {}

  /// Sends an event to the client. `text` is its line in the CLI's plain output.
  net::Task<> emit(std::string event, std::string text, Json fields = Json::object());
  net::Task<> note(std::string text) { return emit("note", std::move(text)); }
  /// Publishes `progress`. An error once the job is cancelled.
  net::Task<> report_progress();

  /// Runs work that hashes, parses or uses the node's own disks on the pool.
  net::Task<> compute(std::function<Result<>()> work);
  /// Passes all records to `each`, a batch at a time.
  net::Task<> scan(Parts parts, std::function<net::Task<>(Records&)> each);
  /// Works like `scan`, but `each` runs on the pool.
  net::Task<> visit(Parts parts, std::function<Result<>(Records&)> each);
  net::Task<Part> finish(PartWriter& writer);
  std::string spool_directory() const { return cluster.config.uploads_path(); }

  /// A refusal is an error.
  template <class C>
  net::Task<metadata::state::Outcome> apply(C command) {
    KR_CO_TRY(auto outcome, co_await metadata.propose(command));
    if (!outcome.done()) co_return std::unexpected(error_of(outcome, C::kWire.name));
    co_return outcome;
  }
  /// Holds back garbage collection and retention until the operation ends.
  net::Task<> pause_deletion();

  const Cluster& cluster;
  metadata::Client& metadata;
  net::FilePool& pool;
  const Request request;

  struct Progress {
    std::string phase = "starting";
    std::uint64_t items = 0;
    std::uint64_t bytes = 0;
  } progress;

 private:
  jobs::Run* const run_;
  const bool is_scheduled_;
};

}  // namespace kraken::backup
