// Blobs and the backends that keep them too: to a backend from a holder's file, and from a backend into the cluster.

#include <algorithm>

#include "src/base/log.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/backing.h"
#include "src/node/blobs/counters.h"
#include "src/node/blobs/upkeep/garbage.h"
#include "src/node/metadata/lost.h"
#include "src/node/metadata/worth.h"
#include "storage/backend/backends.h"
#include "storage/backend/registry/registry.h"

namespace kraken::blobs {
namespace {

// Agents poll: with pauses that grow to five seconds.
constexpr Duration kKeepFailure = std::chrono::seconds(6);
constexpr Duration kKeepNotFound = std::chrono::seconds(15);
constexpr Duration kKeepUnrestorable = std::chrono::minutes(10);
constexpr std::size_t kLossesMax = 100;
constexpr std::size_t kLocationsMax = 16;

/// To whoever pulls, a fetch that fails is no more than a blob that cannot be had now, unless it is withheld.
std::unexpected<Error> failed(const backend::Place& place, Error error) {
  if (error.is_withheld()) return std::unexpected(std::move(error));
  if (error.code == Code::kDigestMismatch || error.code == Code::kTooLarge) error.blame = Blame::kBackend;
  const bool is_own = error.blame == Blame::kNode;
  if (error.code != Code::kDiskFull && error.code != Code::kOverloaded)
    error.code = is_own ? Code::kUnavailable : Code::kDeadlineExceeded;
  return std::unexpected(is_own ? std::move(error) : std::move(error).within(place.title()));
}

/// The holders keep the order of `labels`, but those that do not respond come last.
std::vector<std::string> holders_to_ask(const std::vector<std::string>& labels, const metadata::BlobRow& row,
                                        const Options& options) {
  std::vector<std::string> holders;
  std::ptrdiff_t responding = 0;
  for (const std::string& label : labels) {
    const auto named = std::ranges::find(row.holders, label, &metadata::Holder::label);
    if (named == row.holders.end() || named->suspect) continue;
    holders.insert(options.responds(label) ? holders.begin() + responding++ : holders.end(), label);
  }
  return holders;
}

}  // namespace

Turns BackendCache::turns_of(std::vector<std::string> labels, std::string_view name) {
  const backend::Place* const place = name.empty() ? nullptr : place_of(name);
  return {std::move(labels), place == nullptr ? std::string() : place->name, outsiders_};
}

net::Task<void> BackendCache::write_back(Digest digest, std::string place) {
  KR_CO_TRY(auto found, co_await metadata_.blobs.get(digest));
  const auto is_written = [&] { return found.readable() && std::ranges::binary_search(found.row->backends, place); };
  if (!is_written() && (!found.readable() || !metadata::is_secured(*found.row, ""))) {
    KR_CO_CHECK(co_await refresh("", digest, options_.fetch_wait));
    KR_CO_TRY(found, co_await metadata_.blobs.get(digest));
  }
  if (!found.readable()) co_return fail(Code::kNotFound, "blob {} not found", digest);
  if (is_written()) co_return Result<>();
  // The same one first for all who ask, so that they share its transfer.
  std::vector<std::string> holders = holders_to_ask(ring_.get()->order(digest.shard_id()), *found.row, options_);
  if (holders.empty()) co_return fail(Code::kUnavailable, "blob {}: all nodes that hold it are unreachable", digest);
  Turns turns(std::move(holders), place, outsiders_);
  while (const auto label = turns.next()) {
    auto writing = *label == options_.self ? write_back_here(digest, place)
                                           : peers_.command(*label, api::kBetweenNodes.write_back({digest, place}));
    auto written = co_await std::move(writing);
    if (!written && written.error().code == Code::kOverloaded) co_return written;
    // The record exists, so it is this holder's file that is missing.
    if (!written && written.error().code == Code::kNotFound) written.error().code = Code::kUnavailable;
    if (turns.take(written)) co_return written;
  }
  co_return turns.failure();
}

net::Task<void> BackendCache::write_back_here(Digest digest, std::string place) {
  const std::string name = fmt::format("write-back of {} to {}", digest, place);
  Runs::Work write = [self = retain(this), digest, place](const std::shared_ptr<Run>&) {
    return self->write_back_now(digest, place);
  };
  return runs_.join(scope(), name, std::move(write), options_.fetch_wait);
}

net::Task<void> BackendCache::write_back_now(Digest digest, std::string name) {
  const backend::Place* const place = options_.backends == nullptr ? nullptr : options_.backends->named(name);
  if (place == nullptr)
    co_return fail(Code::kUnsupported, "node {} has no backend {} in its configuration", options_.self, name);
  if (write_backs_.fetch_add(1) >= options_.write_backs_max) {
    --write_backs_;
    co_return fail(Code::kOverloaded, "node {} has reached its limit of {} concurrent write-backs", options_.self,
                   options_.write_backs_max);
  }
  struct Running {
    std::atomic<std::uint32_t>& count;
    ~Running() { --count; }
  } const running{write_backs_};

  auto good = co_await replicas_.check_local(digest);
  if (!good && good.error().code == Code::kCorrupt) replicas_.damaged(digest);
  KR_CO_CHECK(std::move(good));
  KR_CO_TRY(const blob::Blob blob, co_await file_pool_.run([this, digest] { return store_.open_blob(digest); }));
  KR_CO_TRY(const bool is_sent,
            co_await bring(*place, metadata_, {.fd = blob.fd.get(), .bytes = blob.bytes, .digest = digest}));
  if (is_sent) counters().written_back_bytes.add(static_cast<double>(blob.bytes));
  log::info("blobs.written_back", "digest={} bytes={} backend={}", digest, blob.bytes, place->name);
  co_return Result<>();
}

net::Task<void> BackendCache::refresh(std::string name, Digest digest, Duration patience) {
  if (!options_.has_backends()) co_return fail(Code::kNotFound, "blob {} not found", digest);
  const auto patience_ms = static_cast<std::uint64_t>(patience / std::chrono::milliseconds(1));
  const auto request = api::kBetweenNodes.refresh({digest, name, patience_ms});
  Turns turns = turns_of(fetchers(digest), name);
  while (const auto label = turns.next()) {
    auto fetching = *label == options_.self ? refresh_here(name, digest, patience)
                                            : resources_.while_responding(*label, peers_.command(*label, request));
    auto got = co_await std::move(fetching);
    if (turns.take(got)) co_return got;
  }
  co_return turns.failure();
}

net::Task<void> BackendCache::refresh_here(std::string name, Digest digest, Duration patience) {
  const std::string refresh = refresh_name(name, digest);
  KR_CO_CHECK(refresh_failed(refresh));
  co_return co_await runs_.join(scope(), refresh, refresh_work(std::move(name), digest),
                                std::min(patience, options_.fetch_wait));
}

net::Task<void> BackendCache::fetch_manifest(Repository repository, Digest digest) {
  const backend::Place* const place = place_of(repository.str());
  backend::Registry* const registry = place == nullptr ? nullptr : place->backend->registry();
  if (registry == nullptr) co_return Result<>();
  const auto stored = co_await metadata_.blobs.get(digest, false, metadata::Read::kLocal);
  if (!stored || stored->readable()) co_return Result<>();
  registry->expect_manifest(place->layout.blob(repository.str(), digest));
  const auto got = co_await refresh_here(repository.str(), digest, options_.fetch_wait);
  if (got || got.error().code == Code::kNotFound || got.error().blame >= Blame::kBackend) co_return got;
  co_return Result<>();
}

Runs::Work BackendCache::refresh_work(std::string name, Digest digest) {
  return [self = retain(this), name = std::move(name), digest](std::shared_ptr<Run> run) {
    return self->refresh_noted(name, digest, std::move(run));
  };
}

net::Task<void> BackendCache::refresh_noted(std::string name, Digest digest, std::shared_ptr<Run> run) {
  const std::string refresh = refresh_name(name, digest);
  auto got = co_await refresh_now(name, digest, std::move(run));
  if (got || got.error().code == Code::kCancelled) co_return got;
  if (got.error().code == Code::kNotFound && !is_backed(name)) got.error().blame = Blame::kAccess;
  Duration lasts = got.error().code == Code::kNotFound ? kKeepNotFound : kKeepFailure;
  if (const std::chrono::seconds paused(got.error().retry_after_s); paused.count() > 0)
    lasts = std::min<Duration>(lasts, paused);
  const WallTime now = system_clock().wall();
  failures_.add(refresh, got.error(), now + lasts, now);
  co_return got;
}

Result<> BackendCache::refresh_failed(const std::string& refresh) const {
  if (auto error = failures_.find(refresh, system_clock().wall())) return std::unexpected(*std::move(error));
  return {};
}

std::string BackendCache::refresh_name(const std::string& name, const Digest& digest) const {
  const backend::Place* const place = name.empty() ? nullptr : place_of(name);
  const bool is_shared = place != nullptr && place->is_written && !metadata_.members_only();
  return fmt::format("fetch of {} for {}", digest, is_shared ? place->title() : name.empty() ? "the cluster" : name);
}

net::Task<void> BackendCache::await_refresh(std::string name, Digest digest, Duration patience) {
  for (const MonotonicTime until = system_clock().monotonic() + patience;;) {
    const auto got = co_await refresh(name, digest, std::max(patience, kRefreshMin));
    if (got || got.error().code != Code::kPending || system_clock().monotonic() >= until) co_return got;
  }
}

net::Task<void> BackendCache::restore(std::string name, Digest digest) {
  const auto got = co_await await_refresh(name, digest, kRefreshMax);
  const WallTime now = system_clock().wall();
  if (!got)
    unrestorable_.add(refresh_name(name, digest), true,
                      now + (got.error().code == Code::kNotFound ? kKeepNotFound : kKeepUnrestorable), now);
  co_return got;
}

net::Task<std::vector<BackendCache::Location>> BackendCache::locations(std::string name, Digest digest,
                                                                       metadata::BlobFound found) {
  std::vector<Location> all;
  const auto add = [&](const backend::Place* place, const std::string& in) {
    const auto is_same = [&](const Location& one) {
      return one.place == place && (one.name.empty() || one.name == in);
    };
    if (place != nullptr && all.size() < kLocationsMax && std::ranges::none_of(all, is_same))
      all.push_back({place, in});
  };
  if (found.row)
    for (const std::string& recorded : found.row->backends) add(options_.backends->named(recorded), "");
  if (!name.empty()) add(place_of(name), name);
  // A client that asks for an unknown digest is served from its own repository's backend only.
  if (!name.empty() && !found.readable()) co_return all;
  KR_CO_TRY(const auto users, co_await metadata_.blobs.get_users(digest));
  for (const auto& user : users) add(place_of(user.repository.str()), user.repository.str());
  co_return all;
}

net::Task<void> BackendCache::refresh_now(std::string name, Digest digest, std::shared_ptr<Run> run) {
  if (!options_.has_backends()) co_return fail(Code::kUnsupported, "node {} has no backends configured", options_.self);
  KR_CO_TRY(const auto found, co_await metadata_.blobs.get(digest));
  if (found.readable()) {
    if (const auto repository = Repository::parse(name); repository && metadata_.members_only())
      KR_CO_CHECK(co_await claim(*repository, digest));
    KR_CO_TRY(const auto have, co_await replicas_.who_has(digest, found.row->holders));
    if (!have.empty()) co_return Result<>();
  }
  KR_CO_TRY(const auto candidates, co_await locations(name, digest, found));
  Result<> result = fail(Code::kNotFound, "blob {} not found", digest);
  for (const Location& from : candidates) {
    Fetch transfer{name, from, from.place->layout.blob(from.name, digest), digest, found.readable(), run};
    const auto got = co_await fetch(transfer);
    if (got || got.error().code == Code::kCancelled) co_return got;
    const Code code = got.error().code;
    if (from.name.empty() && !transfer.is_continued && (code == Code::kNotFound || code == Code::kDigestMismatch))
      KR_CO_CHECK(co_await note_loss(*from.place, digest));
    if (code != Code::kNotFound) result = failed(*from.place, got.error());
    if (run->fills) break;  // readers follow the upload that failed
  }
  co_return result;
}

net::Task<TorrentInfo> BackendCache::describe_fetch(HashRequest request) {
  const std::string refresh = refresh_name(request.name, request.digest);
  KR_CO_CHECK(refresh_failed(refresh));
  const auto run = request.of == HashRequest::Of::kFetch
                       ? runs_.start(scope(), refresh, refresh_work(request.name, request.digest))
                       : runs_.find(refresh);
  if (!run) co_return fail(Code::kNotFound, "there is no {}", refresh);
  for (;;) {
    const std::uint64_t seen = run->changed.version();
    if (run->ended) KR_CO_CHECK(run->result);
    if (run->ended) co_return fail(Code::kConflict, "{} has ended", refresh);
    if (run->fills && run->growing && !run->upload->abandoned)
      co_return co_await run->growing->feed.read(request.query);
    KR_CO_CHECK(run->check_progress(refresh));
    const auto waited = co_await run->changed.wait(seen, HashFeed::kPollMax / 2);
    if (!waited)
      co_return fail(waited.error().code == Code::kCancelled ? Code::kCancelled : Code::kPending, "{} is in progress",
                     refresh);
  }
}

net::Task<void> BackendCache::note_loss(const backend::Place& place, Digest digest) {
  KR_CO_TRY(const auto row, co_await metadata_.blobs.unbacked(digest, place.name));
  log::warn("blobs.lost_by_backend", "digest={} backend={} what=\"the object is missing or corrupt\"", digest,
            place.name);
  const std::scoped_lock lock(mutex_);
  if (metadata::is_lost(row) && metadata::worth_of(row) == metadata::Worth::kRequired && losses_.size() < kLossesMax)
    losses_.emplace(digest, place.title());
  co_return Result<>();
}

RaisedProblems BackendCache::find_problems() const {
  RaisedProblems found;
  const std::scoped_lock lock(mutex_);
  for (const auto& [digest, backend] : losses_)
    found.push_back({ProblemCode::kNoCopy,
                     fmt::format("{} has lost blob {}, and no node has a copy; push its image again", backend, digest),
                     ProblemSubject::part_of_node("evicted blobs")});
  return found;
}

net::Task<void> BackendCache::check_losses() {
  const auto snapshot = [this] {
    const std::scoped_lock lock(mutex_);
    return losses_;
  };
  for (const auto& [digest, backend] : snapshot()) {
    const auto found = co_await metadata_.blobs.get(digest);
    const auto needs = co_await metadata_.blobs.get_needs(digest);
    const std::scoped_lock lock(mutex_);
    if (needs && awaits_collection(*needs)) losses_.erase(digest);
    if (found && (!found->row || !metadata::is_lost(*found->row))) losses_.erase(digest);
  }
  co_return Result<>();
}

net::Task<bool> BackendCache::is_only_elsewhere(Digest digest) {
  if (!options_.has_backends()) co_return false;
  auto found = co_await metadata_.blobs.get(digest, false, metadata::Read::kLocal);
  if (found && !found->readable()) found = co_await metadata_.blobs.get(digest);
  if (!found || !found->readable()) co_return found.has_value();
  co_return !found->row->backends.empty() && std::ranges::all_of(found->row->holders, &metadata::Holder::suspect);
}

net::Task<void> BackendCache::plan_write_back(std::string name, Digest digest) {
  if (!options_.has_backends()) co_return Result<>();
  // Eviction goes by a blob's repositories, and an upload that was skipped has not recorded this one.
  if (auto repository = Repository::parse(name); repository && !metadata_.members_only())
    KR_CO_CHECK(co_await metadata_.propose(metadata::state::Mount{digest, *std::move(repository)}));
  const backend::Place* const place = place_of(name);
  if (place == nullptr || !place->is_written) co_return Result<>();
  metadata::state::TaskRow task;
  task.kind = metadata::state::TaskKind::kWriteBackBlob;
  task.digest = digest;
  task.target = std::move(name);
  co_return co_await metadata_.tasks.add(metadata_.shards().of(digest), std::move(task));
}

}  // namespace kraken::blobs
