#include "src/node/blobs/backends/fetch_log.h"

#include "src/base/human.h"

namespace kraken::blobs {

std::shared_ptr<void> FetchLog::begin(std::string repository, const Digest& digest, std::string backend) {
  const auto entry = std::make_shared<Entry>(std::move(repository), digest, std::move(backend));
  const std::scoped_lock lock(mutex_);
  if (entries_.size() == kKept) entries_.pop_front();
  entries_.push_back(entry);
  return {this, [entry](FetchLog* self) {
            const std::scoped_lock ending(self->mutex_);
            entry->ended = system_clock().monotonic();
          }};
}

admin::Fetches FetchLog::of(std::string_view repository) const {
  admin::Fetches found;
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = system_clock().monotonic();
  for (const auto& entry : entries_)
    if (entry->repository == repository)
      found.fetches.push_back({entry->digest.str(), entry->backend, in_seconds(now - entry->began),
                               in_seconds(now - entry->ended.value_or(now))});
  return found;
}

}  // namespace kraken::blobs
