#include "src/node/upkeep/repair.h"

#include <algorithm>

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/blobs/upkeep/garbage.h"
#include "src/net/deadline.h"
#include "src/node/metadata/pages.h"
#include "src/node/upkeep/repair_impl.h"

namespace kraken::upkeep {
namespace {

constexpr Duration kRateWindow = std::chrono::seconds(30);
constexpr Duration kProbeTimeout = std::chrono::seconds(3);
constexpr std::uint64_t kRestPerScan = 100;
constexpr std::size_t kLostKept = 16;  // digests, of a shard and in the status


/// Rises across restarts, so that what a caller remembers of an earlier process is in the past.
std::uint64_t first_number() {
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(system_clock().wall().time_since_epoch()).count());
}

metrics::Gauge& gauge(const char* name, const char* help) { return metrics::gauge(name, help); }

}  // namespace

Repair::Impl::Impl(RepairOptions options_, metadata::Client& metadata_, blobs::Service& blobs_, jobs::Leadership& leadership, net::Workers& workers,
                   net::Loop& loop_, Satisfied satisfied_)
    : options(options_),
      metadata(metadata_),
      blobs(blobs_),
      loop(loop_),
      satisfied(std::move(satisfied_)),
      number(first_number()),
      scope(workers, loop_.executor()) {
  publish();  // metrics are there from the start
  scope.add(leadership.follow("repair.leadership", std::bind_front(&Impl::set_led, this)));
  scope.add({.name = "repair", .step = [this] { return step(); }, .pause = [this] { return until_due(); }, .woken_by = &event});
}

blobs::LiveStores Repair::Impl::live() const {
  blobs::LiveStores answering;
  for (const auto& [label, store] : stores) {
    if (store) answering.emplace(label, *store);
  }
  return answering;
}

blobs::Plan Repair::Impl::plan_for(const Digest& digest, const metadata::BlobRow& row, const std::vector<std::string>& owners,
                                   const ring::Ring& ring, const blobs::LiveStores& answering) const {
  const auto in_ring = [&ring](const std::string& label) { return ring.find(label) != nullptr; };
  return blobs::plan(row, owners, in_ring, answering, evicting, options.is_pinned(digest));
}

void Repair::Impl::want(Led& shard, Duration in) {
  shard.next_at = std::min(shard.next_at, now() + in);
  if (shard.busy()) shard.again = true;
}

void Repair::Impl::want_all(Duration in) {
  for (auto& [shard, state] : led) want(*state, in);
  event.notify();
}

net::Task<void> Repair::Impl::step() {
  if (now() >= probe_at) {
    KR_CO_CHECK(co_await probe());
    KR_CO_CHECK(co_await recheck_losses());
    probe_at = now() + options.probe_interval;
  }
  std::pair<ShardId, std::shared_ptr<Led>> due;
  for (const auto& [shard, state] : led)
    if (!state->busy() && state->next_at <= now() && (!due.second || state->next_at < due.second->next_at)) due = {shard, state};
  if (due.second) due.second->scanned = co_await walk(due.first, due.second);
  for (const auto& [shard, state] : led) KR_CO_CHECK(state->scanned);
  co_return Result<>();
}

Duration Repair::Impl::until_due() const {
  MonotonicTime next = probe_at;
  for (const auto& [shard, state] : led)
    if (!state->busy()) next = std::min(next, state->next_at);
  const Duration left = next - now();
  return left <= Duration::zero() ? net::Worker::kAtOnce : std::max<Duration>(left, std::chrono::milliseconds(5));
}

net::Task<api::StoreState> Repair::Impl::look_at(std::string label) {
  if (label == blobs.self()) co_return api::StoreState{.store = blobs.store_id(), .evicts = blobs.disk.evicts()};
  co_return co_await net::with_deadline(kProbeTimeout, blobs.peers.look(std::move(label)));
}

void Repair::Impl::heard(const std::string& label, std::optional<StoreId> id) {
  const std::optional<StoreId> before = std::exchange(stores[label], id);
  if (!id || before == id) return;
  const auto [last, is_first] = last_stores.try_emplace(label, *id);
  const bool is_other = last->second != *id;
  if (is_other) log::warn("repair.other_store", "node={} before={} now={}", label, last->second.str(), id->str());
  last->second = *id;
  for (auto& [shard, state] : led) {
    // Another store, or one that was not known: any record may be of it. Else only what waited for this node.
    if (is_first || is_other || (state->last && state->last->waits_for.contains(label))) want(*state, options.settle);
    if (is_other) state->last.reset();  // what was found then says nothing of this disk
  }
  event.notify();
}

net::Task<void> Repair::Impl::probe_one(std::string label, std::shared_ptr<net::Latch> asked) {
  auto self = shared_from_this();
  const auto seen = co_await look_at(label);
  heard(label, seen ? std::optional(seen->store) : std::nullopt);
  if (seen && seen->evicts) {
    evicting.full.insert(label);
  } else {
    evicting.full.erase(label);
  }
  asked->count_down();
  co_return Result<>();
}

net::Task<void> Repair::Impl::probe() {
  const auto ring = blobs.ring();
  found_gone.clear();
  std::set<std::string> labels = strangers;
  for (const ring::Member& member : ring->members()) labels.insert(member.label);
  std::erase_if(stores, [&](const auto& entry) { return !labels.contains(entry.first); });
  // All at once: a host that swallows packets costs every other one its time otherwise.
  auto asked = std::make_shared<net::Latch>(labels.size());
  for (const std::string& label : labels) scope.spawn("repair.probe", probe_one(label, asked));
  auto waited = co_await asked->wait(2 * kProbeTimeout);
  if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  publish();
  co_return Result<>();
}

net::Task<bool> Repair::Impl::is_abandoned(Digest digest) {
  constexpr std::size_t kRememberedMax = 10'000;
  KR_CO_TRY(const auto needs, co_await metadata.blobs.get_needs(digest));
  if (!needs.refs.empty() && lost_from_images.size() < kRememberedMax) lost_from_images.insert(digest);
  // A recent upload may still be waiting for its manifest.
  const bool is_recent = std::ranges::any_of(needs.marks, [&](const auto& mark) { return mark.row.deadline > needs.now; });
  co_return blobs::awaits_collection(needs) && (!is_recent || lost_from_images.contains(digest));
}

net::Task<bool> Repair::Impl::is_lost(Digest digest) {
  const auto ring = blobs.ring();
  KR_CO_TRY(const auto found, co_await metadata.blobs.get(digest, false, metadata::Read::kLocal));
  const auto& row = found.row;
  if (!row || !plan_for(digest, *row, ring->owners(digest, blobs.max_replica()), *ring, live()).has_no_copy()) co_return false;
  const auto abandoned = co_await is_abandoned(digest);
  co_return !abandoned.value_or(false);
}

net::Task<void> Repair::Impl::recheck_losses() {
  for (const Digest& digest : std::set(lost_while_leading)) {
    const auto still = co_await is_lost(digest);
    if (still.value_or(true)) continue;
    lost_while_leading.erase(digest);
    publish();
  }
  const auto shards = led;  // leadership may change during a read
  for (const auto& [shard, state] : shards) {
    if (!state->last) continue;
    const std::set<Digest> lost = state->last->lost;
    std::set<Digest> digests = std::exchange(state->doubted, {});
    if (lost.size() == kLostKept) digests.clear();  // they may have been counted already
    digests.insert(lost.begin(), lost.end());
    for (const Digest& digest : digests) {
      const auto is_lost_now = co_await is_lost(digest);
      if (!is_lost_now) break;
      if (*is_lost_now != lost.contains(digest)) want(*state, Duration::zero());
    }
  }
  co_return Result<>();
}

net::Task<void> Repair::Impl::records(ShardId shard, std::shared_ptr<const ring::Ring> ring, Each each) {
  const auto in_ring = [&ring](const std::string& label) { return ring->find(label) != nullptr; };
  const metadata::state::ListBlobs all{.after = std::nullopt, .limit = options.page};
  for (metadata::Pages pages(metadata, shard, all, metadata::Read::kLinearizable);;) {
    KR_CO_TRY(const auto page, co_await pages.next());
    const blobs::LiveStores answering = live();
    for (const metadata::state::NamedBlob& record : page.blobs) {
      for (const metadata::Holder& holder : record.row.holders) {
        if (!in_ring(holder.label) && strangers.size() < 256) strangers.insert(holder.label);
      }
      const std::vector<std::string> owners = ring->owners(record.digest, blobs.max_replica());
      const blobs::Plan plan = plan_for(record.digest, record.row, owners, *ring, answering);
      if (record.row.readable() && plan.has_no_copy() && plan.lost.empty()) {
        const auto abandoned = co_await is_abandoned(record.digest);
        if (abandoned.value_or(false)) continue;
      }
      if (!each(record.digest, record.row, owners, plan)) co_return Result<>();
    }
    if (!pages.has_next()) co_return Result<>();
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::duration_cast<Duration>(std::chrono::duration<double>(
        static_cast<double>(page.blobs.size()) / std::max<std::uint32_t>(options.records_per_second, 1)))));
  }
}

net::Task<void> Repair::Impl::walk(ShardId shard, std::shared_ptr<Led> state) {
  state->walking = true;
  state->again = false;
  state->failed = false;
  const auto ring = blobs.ring();
  Walk found;
  found.epoch = ring->epoch();
  found.request = number.load();
  const std::size_t strangers_before = strangers.size();
  auto* to = state.get();
  auto* walk = &found;
  Each each = [this, to, walk](const Digest& digest, const metadata::BlobRow& row, const std::vector<std::string>& owners,
                               const blobs::Plan& plan) {
    ++walk->records;
    if (row.readable() && (plan.good > 0 || plan.has_no_copy())) ++walk->by_copies[std::min<std::size_t>(plan.good, 3)];
    if (plan.satisfied()) return true;
    ++walk->open;
    std::set<std::string> labels(owners.begin(), owners.end());
    for (const metadata::Holder& holder : row.holders) labels.insert(holder.label);
    for (const std::string& label : labels) ++walk->open_of[label];
    walk->waits_for.insert(plan.waits_for.begin(), plan.waits_for.end());
    if (plan.has_no_copy() && ++walk->without_copy <= kLostKept) walk->lost.insert(digest);
    // Without anybody to copy from only a node that comes back, or a push, helps.
    if (plan.idle() || (plan.good == 0 && plan.lost.empty())) return true;
    const Todo todo{.digest = digest, .copies = plan.copy.size(), .bytes = plan.copy.size() * row.size, .let_go = plan.let_go.size()};
    walk->copies += todo.copies;
    walk->bytes += todo.bytes;
    walk->let_go += todo.let_go;
    if (to->queue.size() < options.queue_max) to->queue.push_back(todo);
    return true;
  };
  auto done = co_await records(shard, ring, std::move(each));
  state->walking = false;
  if (!done) {
    log::debug("repair.walk_failed", "shard={} error={}", shard.value(), done.error().to_string());
    state->queue.clear();
  }
  if (strangers.size() != strangers_before) {
    state->again = true;  // after they were asked
    probe_at = MonotonicTime{};
  }
  const bool satisfied_now = walked(shard, *state, std::move(found), done.has_value());
  dispatch();
  publish();
  if (satisfied_now && satisfied && state->reported != ring->epoch()) {
    auto told = co_await satisfied(shard, ring->epoch());
    if (told) {
      state->reported = ring->epoch();
    } else {
      want(*state, options.backoff_max);
    }
  }
  co_return done;
}

bool Repair::Impl::walked(ShardId shard, Led& state, Walk found, bool whole) {
  if (!whole) {
    state.backoff = Backoff{options.backoff_min, options.backoff_max}.next(state.backoff);
    state.next_at = now() + state.backoff;
    return false;
  }
  state.copies_left = found.copies;
  state.bytes_left = found.bytes;
  state.let_go_left = found.let_go;
  const bool clean = found.open == 0 && !state.again;
  if (found.without_copy > 0) {
    log::error("repair.no_good_copy", "shard={} blobs={} what=\"no reachable node has these blobs; run kraken repair images\"", shard.value(), found.without_copy);
  }
  state.last = std::move(found);
  // Events start their own scans, so the periodic ones of a large cluster can be rare.
  const std::uint64_t scan_s = state.last->records * metadata.shards().count() / std::max<std::uint32_t>(options.records_per_second, 1);
  const Duration rest = std::chrono::seconds(clean ? kRestPerScan * scan_s : 0);
  state.next_at = now() + std::max(options.interval, jittered(rest));
  worked(state);
  return clean && state.last->epoch == blobs.ring()->epoch();
}

/// The walk's work is done, as far as it could be.
void Repair::Impl::worked(Led& state) {
  if (state.busy()) return;
  if (std::exchange(state.again, false)) {
    state.next_at = std::min(state.next_at, now() + options.backoff_min);
  } else if (state.failed) {
    state.backoff = Backoff{options.backoff_min, options.backoff_max}.next(state.backoff);
    state.next_at = std::min(state.next_at, now() + state.backoff);
  } else {
    state.backoff = Duration::zero();
  }
}

void Repair::Impl::publish() {
  static metrics::Gauge& copies = gauge("kr_repair_copies_left", "Blob replicas that repair has yet to create, in the shards that this node leads");
  static metrics::Gauge& bytes = gauge("kr_repair_bytes_left", "Blob bytes that repair has yet to copy");
  static metrics::Gauge& surplus = gauge("kr_repair_let_go_left", "Surplus blob replicas that repair has yet to delete, in the shards that this node leads");
  static metrics::Gauge& without = gauge("kr_repair_blobs_without_copy", "Blobs with no intact replica on any reachable node");
  static metrics::Gauge& rate = gauge("kr_repair_bytes_per_second", "Bytes per second copied by repair, averaged over the last 30 seconds");
  RepairStatus status;
  status.epoch = blobs.ring()->epoch();
  status.shards_led = led.size();
  std::set<std::string> waits_for;
  std::array<std::uint64_t, 4> by_copies{};
  for (const auto& [shard, state] : led) {
    status.led.insert(shard.value());
    if (!state->last || state->last->epoch != status.epoch || state->last->open > 0) status.pending.insert(shard.value());
    status.copies_left += state->copies_left;
    status.bytes_left += state->bytes_left;
    status.let_go_left += state->let_go_left;
    if (!state->last) continue;
    status.without_copy += state->last->without_copy;
    for (const Digest& digest : state->last->lost)
      if (status.lost.size() < kLostKept) status.lost.push_back(digest.str());
    for (std::size_t i = 0; i < by_copies.size(); ++i) by_copies[i] += state->last->by_copies[i];
    waits_for.insert(state->last->waits_for.begin(), state->last->waits_for.end());
  }
  status.shards_satisfied = status.led.size() - status.pending.size();
  for (const Digest& digest : lost_while_leading) status.lost.push_back(digest.str());
  status.waits_for.assign(waits_for.begin(), waits_for.end());
  for (const auto& [label, store] : stores) {
    if (!store) status.silent.push_back(label);
  }
  status.copies_done = copies_done;
  status.bytes_done = bytes_done;
  status.let_go_done = let_go_done;
  const MonotonicTime time = now();
  while (!recent.empty() && recent.front().first + kRateWindow < time) recent.pop_front();
  std::uint64_t moved = 0;
  for (const auto& entry : recent) moved += entry.second;
  if (!recent.empty()) {
    const Duration over = std::clamp<Duration>(time - recent.front().first, std::chrono::seconds(1), kRateWindow);
    status.bytes_per_second = static_cast<double>(moved) / std::chrono::duration<double>(over).count();
  }
  copies.set(static_cast<double>(status.copies_left));
  bytes.set(static_cast<double>(status.bytes_left));
  surplus.set(static_cast<double>(status.let_go_left));
  without.set(static_cast<double>(status.without_copy));
  rate.set(status.bytes_per_second);
  for (std::size_t i = 0; i < by_copies.size(); ++i)
    metrics::gauge("kraken_blob_copies", "Blobs by number of intact replicas at the last repair scan, in the shards that this node leads; without those evicted to a backend",
                   {{"copies", i == 3 ? "3+" : std::to_string(i)}}).set(static_cast<double>(by_copies[i]));
  const std::scoped_lock lock(mutex);
  published = std::move(status);
}

Repair::Repair(RepairOptions options, metadata::Client& metadata, blobs::Service& blobs, jobs::Leadership& leadership, net::Workers& workers, net::Loop& loop,
               Satisfied satisfied)
    : impl_(std::make_shared<Impl>(options, metadata, blobs, leadership, workers, loop, std::move(satisfied))) {}

Repair::~Repair() { impl_->scope.stop_and_wait(); }  // a posted call may keep the Impl for a moment

void Repair::Impl::set_led(ShardId shard, bool leads) {
  if (leads) {
    const auto& state = led[shard] = std::make_shared<Led>();
    state->next_at = now() + options.settle;
  } else {
    const auto former = led.extract(shard);
    if (former && former.mapped()->last && lost_while_leading.size() < kLostKept) lost_while_leading.merge(former.mapped()->last->lost);
    publish();  // or the old and the new leader both count the shard
  }
  event.notify();
}

void Repair::ring_changed() {
  impl_->loop.post([impl = impl_] {
    impl->strangers.clear();
    impl->want_all(impl->options.settle);
  });
}

void Repair::recheck(metadata::ShardId shard, const Digest& digest) {
  impl_->loop.post([impl = impl_, shard, digest] {
    const auto found = impl->led.find(shard);
    if (found != impl->led.end() && found->second->doubted.size() < kLostKept) found->second->doubted.insert(digest);
  });
}

std::uint64_t Repair::request() {
  const std::uint64_t number = ++impl_->number;
  impl_->loop.post([impl = impl_] {
    impl->probe_at = MonotonicTime{};  // whoever went a moment ago is not taken to be there
    for (auto& [shard, state] : impl->led) state->backoff = Duration::zero();
    impl->want_all(Duration::zero());
  });
  return number;
}

RepairStatus Repair::status() const {
  const std::scoped_lock lock(impl_->mutex);
  return impl_->published;
}

net::Task<RepairProgress> Repair::progress(std::uint64_t request, std::uint64_t after, std::string label, std::size_t limit) {
  return net::on(impl_->loop.executor(), impl_->progress(request, after, std::move(label), limit));
}

net::Task<std::vector<RepairStep>> Repair::preview(std::string label, std::size_t limit) {
  return net::on(impl_->loop.executor(), impl_->preview(std::move(label), limit));
}

}  // namespace kraken::upkeep
