#include "src/node/blobs/reading/describer.h"

#include "src/net/event.h"
#include "src/net/scope.h"

namespace kraken::blobs {
namespace {

using namespace std::chrono_literals;
using Of = HashRequest::Of;

constexpr std::size_t kWatchesMax = 4096;
constexpr Duration kUnreadMax = 5s;
constexpr Duration kOtherSourcesWait = 1s;  // so that all nodes usually choose the same source
constexpr int kSearchesMax = 8;             // in a row, without a new hash
// A poll first gathers hashes, for longer the more hosts wait, so that a node answers at most 10,000 a second.
constexpr Duration kGatherPerFirstPoll = 2ms;
constexpr Duration kGatherUsual = 25ms;
constexpr Duration kGatherPerPoll = 100us;

bool knows_blob(const Result<TorrentInfo>& info) { return info || info.error().code == Code::kPending; }

struct Responses {
  std::vector<Result<TorrentInfo>> in_order;
  std::size_t missing = 0;
  net::Event settled = {};  // one knows the blob, or none is missing

  net::Task<> receive(std::size_t index, net::Task<TorrentInfo> request) {
    in_order[index] = co_await std::move(request);
    if (--missing == 0 || knows_blob(in_order[index])) settled.notify();
    co_return Result<>();
  }
};

/// Cancels the requests that still run after `timeout`, or soon after one has found the blob.
net::Task<std::vector<Result<TorrentInfo>>> until_found(std::vector<net::Task<TorrentInfo>> requests,
                                                        Duration timeout) {
  Responses responses{.in_order = {requests.size(), fail(Code::kCancelled, "not started")}, .missing = requests.size()};
  if (requests.empty()) co_return responses.in_order;
  const auto seen = responses.settled.version();
  net::Scope scope(co_await boost::asio::this_coro::executor);
  for (std::size_t i = 0; i < requests.size(); ++i)
    scope.spawn("blobs.search", responses.receive(i, std::move(requests[i])));
  const auto waited = co_await responses.settled.wait(seen, timeout);
  const Duration drain = waited ? kOtherSourcesWait : Duration::zero();
  std::ignore = co_await scope.stop(drain);
  if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(waited.error());
  co_return std::move(responses.in_order);
}

bool has_no_replica(const metadata::BlobRow& row) {
  return std::ranges::all_of(row.holders, &metadata::Holder::suspect);
}

bool is_evicted(const metadata::BlobRow& row) { return !row.backends.empty() && has_no_replica(row); }

}  // namespace

net::Task<std::optional<metadata::BlobRow>> Describer::record(std::string name, Digest digest, bool only_local) {
  std::optional<Repository> in;
  if (metadata_.members_only() && !name.empty()) {
    auto repository = Repository::parse(name);
    if (!repository) co_return fail(Code::kNotFound, "blob {} not found", digest);
    in = *std::move(repository);
  }
  constexpr auto kLocal = metadata::Read::kLocal;
  auto reading = in ? metadata_.blobs.get_in(*in, digest, kLocal) : metadata_.blobs.get(digest, false, kLocal);
  const auto local = co_await std::move(reading);
  const auto seen = local && local->readable() ? local->row : std::nullopt;
  if (only_local || (seen && !is_evicted(*seen))) co_return seen;
  auto current = co_await reader_.record(digest, std::move(in));
  if (current) co_return *std::move(current);
  if (current.error().code == Code::kNotFound) co_return std::nullopt;
  co_return fail(current.error().code == Code::kCancelled ? Code::kCancelled : Code::kUnavailable, "{}",
                 current.error().detail);
}

net::Task<TorrentInfo> Describer::cached(Digest digest) {
  KR_CO_TRY(const auto known, co_await metainfo(digest));
  TorrentInfo info{.metainfo = known->metainfo, .hashes = known->hashes};
  if (info.metainfo.piece_count() == 1) info.hashes = {last_piece_hash(digest)};
  co_return info;
}

net::Task<TorrentInfo> Describer::describe(std::string name, Digest digest, HashQuery query) {
  KR_CO_TRY(const auto row, co_await record(name, digest, query.waits));
  if (query.waits && row && has_no_replica(*row) && row->backends.empty())
    co_return fail(Code::kNotFound, "no node or backend has blob {}", digest);
  const bool is_held = row && !is_evicted(*row);
  if (is_held) {
    KR_CO_TRY(const TorrentInfo info, co_await cached(digest));
    if (info.is_hashed() || query.known > info.metainfo.piece_count()) co_return info.after(query.known);
  }
  // A stored blob never joins an older watch, which may be following a wrong push.
  const std::string key = fmt::format("{} {} {}", digest.hex(), is_held, name);
  std::shared_ptr<Watch> watch;
  if (const std::scoped_lock lock(mutex_); watches_.contains(key)) {
    watch = watches_[key];
  } else if (watches_.size() < kWatchesMax) {
    watch = watches_[key] = std::make_shared<Watch>();
    scope().spawn("blobs.watch", run_watch(key, watch, {{.name = std::move(name), .digest = digest}}));
  }
  if (!watch) co_return fail(Code::kPending, "too many blobs are being located");
  watch->read_at = system_clock().monotonic();
  if (!query.waits) co_return co_await watch->feed.read(query);
  const auto polls = ++polls_;
  const auto slept = co_await net::sleep_for(
      std::clamp(polls * kGatherPerPoll, std::min(polls * kGatherPerFirstPoll, kGatherUsual), HashFeed::kPollMax));
  Result<TorrentInfo> info;
  if (slept)
    info = co_await watch->feed.read(query);
  else
    info = std::unexpected(slept.error());
  --polls_;
  // A download that has begun must not end because its source is slow to respond.
  if (!info && info.error().code == Code::kNotFound && watch->is_incomplete) info.error().code = Code::kUnavailable;
  co_return info;
}

net::Task<TorrentInfo> Describer::describe_stored(Digest digest, metadata::BlobRow row) {
  KR_CO_TRY(TorrentInfo plain, co_await cached(digest));
  if (plain.is_hashed()) co_return plain;
  Search search{{.name = "", .digest = digest}};
  auto info = co_await net::with_deadline(100ms, ask_holders(search, row));
  co_return info && !info->growth ? *std::move(info) : std::move(plain);
}

net::Task<void> Describer::run_watch(std::string key, std::shared_ptr<Watch> watch, Search search) {
  auto followed = co_await follow(*watch, search);
  if (!followed && followed.error().code == Code::kNotFound && search.has_timed_out) {
    // By now the readers poll seconds apart. They would miss the result, and start the search again.
    watch->is_incomplete = true;
    watch->feed.end(followed.error());
    std::ignore = co_await net::sleep_for(kUnreadMax);
  }
  {
    const std::scoped_lock lock(mutex_);
    watches_.erase(key);
  }
  if (!followed && (followed.error().code == Code::kCancelled || followed.error().code == Code::kConflict))
    followed.error().code = Code::kUnavailable;
  watch->is_incomplete = search.is_incomplete;
  if (!followed) watch->feed.end(followed.error());
  co_return Result<>();
}

net::Task<void> Describer::follow(Watch& watch, Search& search) {
  bool has_begun = false;
  const auto is_read = [&watch] { return system_clock().monotonic() - watch.read_at.load() < kUnreadMax; };
  const auto goes_on = [&](const TorrentInfo& update) { return watch.feed.publish(update) && is_read(); };
  for (int searches = 0; is_read();) {
    const bool is_new = search.source.empty();
    search.request.query = {.known = watch.feed.hashes(), .waits = has_begun && !is_new};
    auto asking = is_new ? find_source(search) : ask(search.source, search.request, goes_on);
    auto info = co_await std::move(asking);
    if (watch.feed.hashes() > search.request.query.known) searches = 0;
    if (info) {
      const bool is_final = !info->growth;
      if (info->hashes_end() > search.request.query.known) searches = 0;
      has_begun = true;
      // Each downloader compares for itself: one that has just come must not fail for what this watch saw earlier.
      if (const auto published = watch.feed.publish(*std::move(info)); !published) break;
      if (is_final) co_return Result<>();
      continue;
    }
    const Code code = info.error().code;
    if (code == Code::kPending) continue;
    if (code == Code::kCancelled || (is_new && code != Code::kConflict) || ++searches == kSearchesMax)
      co_return std::unexpected(info.error());
    search.failed = is_failure_of_node(info.error()) ? search.source : "";
    search.source.clear();
    KR_CO_CHECK(co_await net::sleep_for((searches - 1) * 50ms));
  }
  co_return fail(Code::kPending, "the blob has to be located again");
}

net::Task<TorrentInfo> Describer::find_source(Search& search) {
  const Digest digest = search.request.digest;
  KR_CO_TRY(const auto row, co_await record(search.request.name, digest, false));
  const bool is_held = row && !is_evicted(*row);
  Result<TorrentInfo> info = fail(Code::kNotFound, "blob {} not found", digest);
  if (is_held) info = co_await ask_holders(search, *row);
  if (knows_blob(info)) co_return info;
  const bool is_backed = search.request.name.empty() || cache_.place_of(search.request.name) != nullptr;
  if (options_.has_backends() && (is_held ? !row->backends.empty() : row || is_backed))
    info = co_await ask_fetchers(search);
  if (knows_blob(info)) co_return info;
  if (is_held) co_return co_await cached(digest);  // agents may still have it
  if (info.error().code != Code::kNotFound) co_return info;
  info = co_await ask_all(search, Of::kPush, ring_.get()->order(digest.shard_id()));
  if (knows_blob(info) || row || info.error().code == Code::kCancelled) co_return info;
  KR_CO_TRY(const auto pushed, co_await record(search.request.name, digest, false));
  if (pushed) co_return fail(Code::kConflict, "blob {} has just been stored", digest);
  co_return info;
}

net::Task<TorrentInfo> Describer::ask_holders(Search& search, const metadata::BlobRow& row) {
  std::vector<std::string> labels = candidates(search.request.digest, row);
  if (row.holder(store_.id()) != nullptr) labels.insert(labels.begin(), options_.self);
  search.request.of = Of::kStored;
  for (const std::string& label : labels) {
    if (label == search.failed || !options_.responds(label)) continue;
    auto info = co_await ask(label, search.request);
    if (!info && info.error().code == Code::kCancelled) co_return info;
    if (!knows_blob(info)) continue;
    if (info && !info->growth && info->first == 0) metainfo_cache_.put(info->metainfo, info->hashes);
    search.source = label;
    co_return info;
  }
  co_return fail(Code::kUnavailable, "no holder of blob {} responds", search.request.digest);
}

net::Task<TorrentInfo> Describer::ask_fetchers(Search& search) {
  std::vector<std::string> labels = fetchers(search.request.digest);
  if (std::erase(labels, search.failed) > 0) labels.push_back(search.failed);
  // After a failover, the node that fetches is not the first in line.
  std::vector<std::string> others = owners(search.request.digest);
  std::erase(others, labels.front());
  auto info = co_await ask_all(search, Of::kRunningFetch, std::move(others));
  if (knows_blob(info) || info.error().code == Code::kCancelled) co_return info;
  search.request.of = Of::kFetch;
  Turns turns = cache_.turns_of(std::move(labels), search.request.name);
  while (const auto label = turns.next()) {
    info = co_await ask(*label, search.request);
    if (knows_blob(info)) search.source = *label;
    if (turns.take(info)) break;
    info = turns.failure();
  }
  search.request.of = Of::kRunningFetch;
  co_return info;
}

net::Task<TorrentInfo> Describer::ask_all(Search& search, Of of, std::vector<std::string> labels) {
  search.request.of = of;
  const auto skipped = std::erase_if(
      labels, [&](const std::string& label) { return label == search.failed || !options_.responds(label); });
  const Duration timeout = of == Of::kPush ? kPusherSilenceMax : 1s;  // another node can repeat a fetch, but not a push
  std::vector<net::Task<TorrentInfo>> requests;
  for (const std::string& label : labels) requests.push_back(ask(label, search.request));
  const MonotonicTime began = system_clock().monotonic();
  KR_CO_TRY(auto responses, co_await until_found(std::move(requests), timeout));
  search.has_timed_out = system_clock().monotonic() - began >= timeout;
  search.is_incomplete =
      skipped > 0 || search.has_timed_out || std::ranges::any_of(responses, [](const auto& one) {
        return !one && (one.error().code == Code::kDeadlineExceeded || one.error().code == Code::kUnavailable);
      });
  const auto found = std::ranges::find_if(responses, knows_blob);
  if (found == responses.end()) co_return fail(Code::kNotFound, "blob {} not found", search.request.digest);
  search.source = labels[static_cast<std::size_t>(found - responses.begin())];
  co_return std::move(*found);
}

net::Task<TorrentInfo> Describer::ask(std::string label, HashRequest request, Peers::GoesOn goes_on) {
  if (label == options_.self) return describe_here(std::move(request));
  return resources_.while_responding(label, peers_.describe(label, std::move(request), std::move(goes_on)));
}

net::Task<TorrentInfo> Describer::describe_here(HashRequest request) {
  if (request.of == Of::kStored) co_return co_await hashes_.of_stored(request.digest, request.query);
  if (request.of != Of::kPush) co_return co_await cache_.describe_fetch(std::move(request));
  KR_CO_TRY(const Repository repository, Repository::parse(request.name));
  auto session = uploads_.find_push(repository, request.digest);
  if (!session && session.error().code == Code::kPending) KR_CO_CHECK(co_await net::sleep_for(200ms));
  KR_CO_CHECK(session);
  KR_CO_TRY(const auto shared, hashes_.share(*session, (*session)->swarm));
  co_return co_await shared.blob->feed.read(request.query);
}

std::vector<std::string> Describer::swarm_nodes(const TorrentInfo& growing) const {
  std::vector<std::string> labels{growing.growth->source};
  if (growing.swarm() != growing.metainfo.digest || growing.metainfo.length < kFollowBytesMin) return labels;
  for (std::string& owner : owners(growing.metainfo.digest))
    if (owner != labels.front() && options_.responds(owner)) labels.push_back(std::move(owner));
  return labels;
}

}  // namespace kraken::blobs
