#include "consensus/group/storage/applier.h"

#include <map>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"
#include "src/base/fatal.h"
#include "storage/kv/cached_snapshot.h"

namespace kraken::group {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20;
// A turn that has grown to this is written before it goes on, so that memory stays bounded when a log is replayed.
constexpr std::size_t kTurnBytes = std::size_t{4} << 20;
// The journal may grow while a repair needs it.
constexpr std::size_t kJournalBytes = std::size_t{4} << 20;
constexpr std::size_t kRepairJournalBytes = std::size_t{64} << 20;

std::string shard_words(ShardId shard) { return fmt::format("shard={}", shard.value()); }

}  // namespace

struct Applier::Turn {
  Turn(const kv::View& base, StateMachine& machine, Sessions& sessions, RowJournal& journal) : rows(base, machine, sessions, &journal) {}
  /// What is to be told of the shard, which stands where it was published unless this turn has gone on.
  Done& begin(ShardId shard, const State& published, const StateDigest& digest) {
    rows.begin(shard, {.index = raft::Index{published.index.load(std::memory_order_relaxed)},
                       .term = published.term,
                       .now = Duration(published.now.load(std::memory_order_relaxed)),
                       .digest = digest});
    Done& told = done[shard];
    told.shard = shard;
    told.upto = rows.at(shard).index;
    return told;
  }
  /// Of a shard that has stopped: nothing is written of it, since its rows may be replaced at any moment.
  Done& stopped(ShardId shard, const State& published) {
    const raft::Index upto{published.index.load(std::memory_order_relaxed)};
    return done.try_emplace(shard, Done{.shard = shard, .upto = upto, .answers = {}}).first->second;
  }
  /// Nothing that was applied of the shard in this turn counts. (Who waited for it may be told: it is committed.)
  void forget(ShardId shard) {
    rows.forget(shard);
    digests.erase(shard);
    done.erase(shard);
  }
  ApplyTurn rows;
  std::map<ShardId, Done> done;
  std::map<ShardId, std::vector<StateDigest>> digests;  // after each entry
  std::size_t entries = 0;
  Answers answers;  // delivered once the turn is visible
};

Applier::Applier(kv::Store& store, StateMachine& machine, const Clock& clock, std::uint16_t shards, Applied applied)
    : store_(store), machine_(machine), clock_(clock), applied_(std::move(applied)), states_(std::size_t{shards} + 1), rows_(store),
      digests_(std::size_t{shards} + 1) {}

void Applier::submit(std::vector<Job> jobs) { enqueue({.jobs = std::move(jobs), .work = {}}); }

void Applier::run(std::move_only_function<void()> work) { enqueue({.jobs = {}, .work = std::move(work)}); }

void Applier::abandon(ShardId shard, std::move_only_function<void()> work) {
  run([this, shard, then = std::move(work)]() mutable {
    if (!mutant(Mutant::kResumesDestroyed)) halted_.erase(shard);
    then();
  });
}

bool Applier::roll_forward(const RowRange& range, RangeRows& rows) const {
  const auto [index, state] = digest(range.shard);
  if (index == raft::Index{}) return rows.index == index;
  return journal_.roll_forward(range, rows, {.index = index, .term = states_[range.shard.value()].term, .now = now(range.shard), .digest = state});
}

void Applier::restore(ShardId shard, std::move_only_function<void()> done) {
  run([this, shard, done = std::move(done)]() mutable {
    auto state = load_applied(store_, shard);
    if (!state) die(shard_words(shard), state.error());
    if (const auto loaded = sessions_.load(shard, store_); !loaded) die(shard_words(shard), loaded.error());
    const auto halt = halted_.extract(shard);
    State& published = states_[shard.value()];
    {
      const std::scoped_lock lock(view_mutex_);
      set_view(nullptr);
      published.term = state->term;
      published.now.store(state->now.count(), std::memory_order_release);
      published.index.store(raw(state->index), std::memory_order_release);
      published.stored.store(raw(state->index), std::memory_order_release);
    }
    {
      const std::scoped_lock lock(digests_mutex_);
      digests_[shard.value()] = {.last = state->index, .kept = {state->digest}};
    }
    machine_.restored(shard, store_);
    if (done) done();
    if (!halt.empty() && halt.mapped().upto > state->index)
      backlog_ = Job{.shard = shard, .from = state->index + 1, .to = halt.mapped().upto, .entries = {}, .waiting = {}};
  });
}

std::shared_ptr<const kv::View> Applier::view() const {
  const std::scoped_lock lock(view_mutex_);
  if (!view_) {
    flush_locked();
    set_view(std::make_shared<kv::CachedSnapshot>(store_.snapshot()));
  }
  return view_;
}

std::shared_ptr<const kv::View> Applier::ready_view() const {
  const std::scoped_lock lock(ready_mutex_);
  return view_;
}

void Applier::set_view(std::shared_ptr<const kv::View> view) const {
  const std::scoped_lock lock(ready_mutex_);
  view_.swap(view);  // the old one is released after the lock
}

void Applier::flush() const {
  const std::scoped_lock lock(view_mutex_);
  flush_locked();
}

/// Rows are there before the index that says so, thus what is published now will be in the store. (It may be there already: a scan
/// or an erased range gives the store what waits, too.)
void Applier::flush_locked() const {
  if (rows_.bytes() > 0) counters().flushes_applied.add();
  std::vector<std::uint64_t> indexes;
  indexes.reserve(states_.size());
  for (const State& state : states_) indexes.push_back(state.index.load(std::memory_order_acquire));
  if (const auto flushed = rows_.flush(); !flushed) die("writing the applied state", flushed.error());
  for (std::size_t i = 0; i < indexes.size(); ++i) states_[i].stored.store(indexes[i], std::memory_order_release);
}

std::pair<raft::Index, StateDigest> Applier::digest(ShardId shard) const {
  const std::scoped_lock lock(digests_mutex_);
  const Digests& digests = digests_[shard.value()];
  return {digests.last, digests.kept.empty() ? StateDigest{} : digests.kept.back()};
}

std::optional<StateDigest> Applier::digest_at(ShardId shard, raft::Index index) const {
  const std::scoped_lock lock(digests_mutex_);
  const Digests& digests = digests_[shard.value()];
  const std::uint64_t back = index > digests.last ? kDigestsKept : raft::distance(index, digests.last);
  if (back >= digests.kept.size()) return std::nullopt;
  return digests.kept[digests.kept.size() - 1 - back];
}

/// Before the turn becomes visible: who sees an index applied finds its digest.
void Applier::keep_digests(const Turn& turn) {
  const std::scoped_lock lock(digests_mutex_);
  for (const auto& [shard, added] : turn.digests) {
    Digests& digests = digests_[shard.value()];
    digests.last = digests.last + added.size();
    digests.kept.insert(digests.kept.end(), added.begin(), added.end());
    if (digests.kept.size() > kDigestsKept)
      digests.kept.erase(digests.kept.begin(), digests.kept.end() - static_cast<std::ptrdiff_t>(kDigestsKept));
  }
}

void Applier::execute(std::span<Item> items) {
  Turn turn(rows_, machine_, sessions_, journal_);
  for (Item& item : items) {
    for (Job& job : item.jobs) apply(job, turn);
    if (dropped()) return;
    if (!item.work) continue;
    finish(turn);
    flush();
    item.work();
    // It may have changed the store by other ways: rows that are imported or destroyed.
    if (const auto cleared = rows_.clear(); !cleared) die("writing the applied state", cleared.error());
    // Not through the queue, where it would follow work that relies on the shard being idle.
    if (auto backlog = std::exchange(backlog_, std::nullopt)) apply(*backlog, turn);
  }
  finish(turn);
}

std::optional<Duration> Applier::flush_due_in() const {
  if (rows_.bytes() == 0) return std::nullopt;
  return waiting_since_ + kWaitsAtMost - clock_.monotonic();
}

void Applier::apply(Job& job, Turn& turn) {
  const State& published = states_[job.shard.value()];
  if (const auto halt = halted_.find(job.shard); halt != halted_.end()) {
    halt->second.upto = std::max(halt->second.upto, job.to);
    Done& done = turn.stopped(job.shard, published);
    done.halted = halt->second.newer;
    done.lost = halt->second.lost;
    return;
  }
  // It begins where the last one ended; only rows that another replica gave may be ahead of it, or leave a gap that the log fills.
  raft::Index next = turn.begin(job.shard, published, digest(job.shard).second).upto + 1;
  while (next <= job.to && !dropped() && !halted_.contains(job.shard)) {
    if (job.entries.empty() || job.entries.front().index != next) {
      auto read = read_entries(store_, job.shard, next, job.to, kReadBytes);
      if (!read) die(shard_words(job.shard), read.error());
      job.entries = std::move(*read);
    }
    Done& done = turn.begin(job.shard, published, digest(job.shard).second);
    auto waiting = job.waiting.begin();
    for (const raft::Entry& entry : job.entries) {
      if (entry.index > job.to) break;
      auto answer = turn.rows.apply(job.shard, entry);
      if (!answer && answer.error().code == Code::kUnsupported) {
        done.halted = fmt::format("entry {} was written by a newer release: {}", raft::raw(entry.index), answer.error().detail);
        halted_[job.shard] = {.newer = done.halted, .lost = {}, .upto = job.to};
        break;
      }
      if (!answer && answer.error().code == Code::kIo) {
        turn.forget(job.shard);
        turn.stopped(job.shard, published).lost = answer.error().detail;
        halted_[job.shard] = {.newer = {}, .lost = answer.error().detail, .upto = job.to};
        return;
      }
      if (!answer) die(shard_words(job.shard), answer.error());
      ++turn.entries;
      turn.digests[job.shard].push_back(turn.rows.at(job.shard).digest);
      next = entry.index + 1;
      if (!job.want_answers || !*answer) continue;
      while (waiting != job.waiting.end() && waiting->first < entry.index) ++waiting;
      // Another verdict than this the loop alone can make sense of: the proposal may have to be sent again.
      if (waiting != job.waiting.end() && waiting->first == entry.index && (*answer)->verdict == Verdict::kApplied)
        turn.answers.add(std::move(waiting->second), std::exchange((*answer)->result, {}));
      done.answers.emplace_back(entry.index, std::move(**answer));
    }
    job.entries.clear();
    done.upto = turn.rows.at(job.shard).index;
    if (turn.rows.bytes() >= kTurnBytes) finish(turn);
  }
}

void Applier::finish(Turn& turn) {
  if (turn.done.empty() || dropped()) return;
  const std::map<ShardId, AppliedState> progress = turn.rows.progress();
  const MonotonicTime now = clock_.monotonic();
  if (rows_.bytes() == 0) waiting_since_ = now;
  if (const auto written = rows_.write(turn.rows.take_batch()); !written) die("writing the applied state", written.error());
  const bool full = rows_.bytes() >= kWaitingBytes || now - waiting_since_ >= kWaitsAtMost;
  renew_view();
  keep_digests(turn);
  journal_.trim(store_.damaged() ? kRepairJournalBytes : kJournalBytes);
  for (const auto& [shard, at] : progress) {
    State& published = states_[shard.value()];
    published.term = at.term;
    published.now.store(at.now.count(), std::memory_order_release);
    published.index.store(raw(at.index), std::memory_order_release);
    machine_.applied(shard, raw(at.index));
  }
  if (!turn.answers.empty()) turn.answers.deliver();
  if (full) flush();
  counters().entries_applied.add(static_cast<double>(turn.entries));
  std::vector<Done> all;
  all.reserve(turn.done.size());
  for (auto& [shard, done] : turn.done) all.push_back(std::move(done));
  turn.done.clear();
  turn.digests.clear();
  turn.entries = 0;
  applied_(std::move(all));
}

void Applier::die(const std::string& what, const Error& error) {
  end_process("raft.apply_failed", fmt::format("{} error=\"{}\" Exiting because committed entries cannot be applied", what, error.to_string()));
}

}  // namespace kraken::group
