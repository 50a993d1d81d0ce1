#include "src/node/blobs/upkeep/eviction_queue.h"

#include "src/node/metadata/worth.h"

namespace kraken::blobs {

std::optional<EvictionQueue::Kind> EvictionQueue::kind_of(const metadata::state::BlobRow& row) {
  if (row.size <= kSmallBlobBytes) return row.is_cached() ? std::optional(Kind::kSmall) : std::nullopt;
  if (metadata::worth_of(row) == metadata::Worth::kRequired) return Kind::kUnknown;
  return row.has_durable_backend() ? Kind::kDurable : Kind::kCached;
}

void EvictionQueue::begin_scan() {
  for (Part& part : parts_) part = {{}, part.is_used_up() ? part.last_popped : std::nullopt, {}};
}

void EvictionQueue::add(Kind kind, const Entry& entry) {
  Part& part = parts_.at(std::to_underlying(kind));
  if (entry > part.after) part.entries.insert(entry);
  if (part.entries.size() <= (kind == Kind::kUnknown ? capacity_ / 100 : capacity_)) return;
  part.entries.erase(std::prev(part.entries.end()));
  part.was_full = true;
}

std::optional<EvictionQueue::Entry> EvictionQueue::pop(Evictable what, WallTime before, bool with_unknown) {
  Part* oldest = nullptr;
  const auto consider = [&](Part& part) {
    if (part.entries.empty() || part.entries.begin()->read_at >= before) return;
    if (oldest == nullptr || *part.entries.begin() < *oldest->entries.begin()) oldest = &part;
  };
  for (std::size_t i = 0; const bool is_allowed : allowed(what))
    if (Part& part = parts_.at(i++); is_allowed) consider(part);
  if (oldest == nullptr && with_unknown && what.cached) consider(parts_.back());
  if (oldest == nullptr) return std::nullopt;
  return oldest->last_popped = oldest->entries.extract(oldest->entries.begin()).value();
}

bool EvictionQueue::has_more(Evictable what) const {
  for (std::size_t i = 0; const bool is_allowed : allowed(what))
    if (parts_.at(i++).is_used_up() && is_allowed) return true;
  return false;
}

}  // namespace kraken::blobs
