#include <algorithm>
#include <functional>
#include <map>
#include <set>

#include "src/base/log.h"
#include "src/node/blobs/backends/backing.h"
#include "src/node/blobs/counters.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/metadata/aliases.h"
#include "src/net/deadline.h"

namespace kraken::blobs {
namespace {

constexpr int kAttempts = 6;
constexpr Duration kAskAgain = std::chrono::milliseconds(200);
constexpr Duration kSilenceCheck = std::chrono::seconds(1);

/// What the placing on several nodes has come to. Shared by the push and its placers, which may outlive it.
struct Placing {
  const MonotonicTime began = system_clock().monotonic();
  std::size_t quorum = 0;
  std::mutex mutex;  // all below but `changed`
  std::optional<MonotonicTime> enough_at;
  std::vector<metadata::Holder> placed;
  std::map<std::string, Error> errors;  // by label: its last
  std::size_t failures = 0;
  std::set<std::string> running;  // labels
  net::Event changed;
};

net::Task<void> run_placer(std::shared_ptr<Uploads> uploads, std::shared_ptr<Placing> placing,
                           std::shared_ptr<Session> session, std::string label, Digest digest) {
  uploads->laggards.copy_begins(label);
  auto store = co_await uploads->place_on(label, session, digest);
  const MonotonicTime now = system_clock().monotonic();
  Laggards::Outcome outcome = Laggards::Outcome::kFailed;
  {
    const std::scoped_lock lock(placing->mutex);
    placing->running.erase(label);
    if (store) {
      placing->placed.push_back({.store = *store, .label = label, .suspect = false});
      if (placing->placed.size() == placing->quorum) placing->enough_at = now;
      outcome = Laggards::judge(placing->began, placing->enough_at.value_or(now), now);
    } else {
      ++placing->failures;
      placing->errors.insert_or_assign(label, store.error().within(label));
    }
  }
  uploads->laggards.copy_ended(label, outcome, placing->began, now);
  placing->changed.notify();
  co_return Result<>();
}

/// Asks labels in the ring's order, one more for each that cannot take it. REQUIRES for every call: placing's mutex.
class Placers {
 public:
  Placers(std::shared_ptr<Uploads> uploads, std::shared_ptr<Placing> placing, std::shared_ptr<Session> session, Digest digest,
          std::vector<std::string> order)
      : uploads_(std::move(uploads)), placing_(std::move(placing)), session_(std::move(session)), digest_(digest), order_(std::move(order)) {}

  void launch(std::size_t count) {
    for (; count > 0 && next_ < order_.size(); --count) {
      placing_->running.insert(order_[next_]);
      uploads_->scope().spawn("blobs.place", run_placer(uploads_, placing_, session_, order_[next_++], digest_));
    }
  }
  /// An owner that cannot take it is replaced by the next label: a stand-in, which lets go when the owners have it.
  void replace_failed(std::size_t quorum) {
    for (; failures_seen_ < placing_->failures; ++failures_seen_) {
      if (placing_->placed.size() + placing_->running.size() < quorum) launch(1);
    }
  }
  /// A node that is frozen or cut off fails only after minutes, so it gets a stand-in too. Its own attempt continues.
  void cover_silent(std::size_t quorum, const std::set<std::string>& silent) {
    const auto stuck = std::ranges::count_if(silent, [this](const std::string& label) { return placing_->running.contains(label); });
    if (stuck > 0 && placing_->placed.size() + placing_->running.size() - static_cast<std::size_t>(stuck) < quorum) launch(1);
  }
  /// Nodes that start together dial each other before they listen: whom nobody reached is asked again before a client is refused.
  bool may_ask_again() const { return std::ranges::any_of(placing_->errors, [](const auto& one) { return unreached(one.second); }); }
  void ask_again(std::size_t quorum) {
    std::erase_if(order_, [&](const std::string& label) {
      const auto error = placing_->errors.find(label);
      return error == placing_->errors.end() || !unreached(error->second);
    });
    for (const std::string& label : order_) placing_->errors.erase(label);
    next_ = 0;
    launch(quorum - placing_->placed.size());
  }

 private:
  static bool unreached(const Error& error) { return error.code == Code::kUnavailable || error.code == Code::kClosed; }

  const std::shared_ptr<Uploads> uploads_;
  const std::shared_ptr<Placing> placing_;
  const std::shared_ptr<Session> session_;
  const Digest digest_;
  std::vector<std::string> order_;
  std::size_t next_ = 0;
  std::size_t failures_seen_ = 0;
};

/// Too few stores took it: what to tell the client.
Error too_few(const Digest& digest, std::size_t placed, std::size_t quorum, const std::map<std::string, Error>& errors) {
  const bool full = std::ranges::all_of(errors, [](const auto& one) { return one.second.code == Code::kDiskFull; }) && !errors.empty();
  std::string why;
  for (const auto& [label, error] : errors) why += fmt::format("; {}", error.detail);
  if (std::ranges::any_of(errors, [](const auto& one) { return one.second.code == Code::kUnavailable || one.second.code == Code::kClosed; }))
    why += ". Start the unreachable nodes, or replace them if they are permanently lost (see `kraken status`)";
  return {full ? Code::kDiskFull : Code::kUnavailable,
          fmt::format("blob {}: stored only {} of the {} replicas required for a push{}", digest.str(), placed, quorum, why)};
}

// A push of the largest blob to the slowest disks ends before.
constexpr Duration kPushMax = std::chrono::hours(1);

}  // namespace

bool is_retryable(Code code) {
  return info(code).retryable || code == Code::kOutcomeUnknown || code == Code::kCancelled || code == Code::kDiskFull;
}

net::Task<bool> Uploads::commit_digest(UploadId id, Digest digest) {
  KR_CO_TRY(const LeasedSession taken, co_await take(id, digest));
  if (!taken.session) co_return co_await outcome_of(taken.ending, id, digest);
  auto lease = std::make_shared<Lease>(retain(this), taken.session);
  const MonotonicTime began = system_clock().monotonic();
  auto pushed = co_await push(taken.session, digest);
  disk_.note_push(began);
  end(taken.session, taken.ending, pushed);
  lease->release();
  co_return pushed;
}

net::Task<bool> Uploads::commit(UploadId id, DigestName name) {
  KR_CO_TRY(const Digest digest, co_await digest_of(id, std::move(name)));
  co_return co_await commit_digest(id, digest);
}

net::Task<Digest> Uploads::digest_of(UploadId id, DigestName name) {
  if (const auto digest = name.sha256()) co_return *digest;
  // Also for whoever asks again after success, when the session is gone.
  auto known = co_await metadata::content_of(metadata_, name);
  if (known || known.error().code != Code::kNotFound) co_return known;
  KR_CO_TRY(const LeasedSession taken, co_await take(id, std::nullopt));
  if (!taken.session) co_return closed_to(*taken.ending, id, Code::kConflict);
  const auto lease = std::make_shared<Lease>(retain(this), taken.session);
  KR_CO_CHECK(co_await open_file(taken.session));  // of the empty blob
  const std::shared_ptr<blob::Upload> upload = taken.session->upload;
  auto computed = co_await ingest_pool_.run([upload, name] { return upload->sha256_of(name); });
  lease->release();
  if (!computed && !is_retryable(computed.error().code)) forget(taken.session);
  if (computed) KR_CO_CHECK(co_await metadata::put_alias(metadata_, std::move(name), *computed));
  co_return computed;
}

net::Task<bool> Uploads::outcome_of(std::shared_ptr<Commit> ending, UploadId id, Digest digest) {
  if (ending->digest != digest) co_return closed_to(*ending, id, Code::kConflict);
  for (;;) {
    const std::uint64_t seen = ending->ended_event.version();
    if (ending->ended) break;
    KR_CO_CHECK(co_await ending->ended_event.wait(seen, kPushMax));
  }
  if (ending->outcome) KR_CO_CHECK(co_await metadata_.blobs.touch(digest));  // somebody may have deleted it since
  co_return ending->outcome;
}

net::Task<bool> Uploads::push(std::shared_ptr<Session> session, Digest digest) {
  const MonotonicTime began = system_clock().monotonic();
  KR_CO_CHECK(co_await open_file(session));  // of the empty blob
  std::shared_ptr<blob::Upload> upload = session->upload;
  if (std::ranges::count(owners(digest), options_.self) == 0) upload->expect_to_pass_on();
  KR_CO_CHECK(co_await ingest_pool_.run([upload, digest] { return upload->finish(digest); }));
  session->is_as_hinted = session->hints.digest == digest && session->hints.bytes == upload->bytes();
  session->complete = true;
  session->grown.notify();
  MetaInfo metainfo{.digest = digest, .length = upload->bytes(), .piece_length = 0, .piece_sums = {}};
  metainfo.piece_length = session->hints.piece_length.value_or(options_.piece_lengths.of(metainfo.length));
  metainfo.piece_sums = upload->piece_sums(metainfo.piece_length);
  KR_CO_CHECK(metainfo.check());

  prepare_copies(session, digest);
  const metadata::PushId mark = metadata_.new_mark();
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    auto arrived = co_await metadata_.blobs.arrive(digest, mark, session->hints.repository, {.is_kept = session->hints.is_kept,
                                                    .is_charged = session->hints.origin == UploadHints::Origin::kPush});
    if (!arrived && arrived.error().code == Code::kOutcomeUnknown) continue;
    if (!arrived) co_return std::unexpected(std::move(arrived).error());
    // From here on files may appear under blobs/: a scrub that finds one sees the mark.
    std::vector<metadata::Holder> have;
    if (arrived->readable()) {
      KR_CO_TRY(have, co_await replicas_.who_has(digest, arrived->holders));
      if (have.size() >= write_quorum()) co_return true;
    }
    KR_CO_TRY(auto holders, co_await place_quorum(session, digest, std::move(have)));
    metadata::state::Commit command{.digest = digest, .push = mark, .generation = arrived->generation, .holders = holders,
                                    .metainfo = metainfo, .owners = static_cast<std::uint32_t>(owners_count()),
                                    .write_back = std::nullopt};
    auto committed = co_await metadata_.blobs.commit(std::move(command));
    if (committed) {
      metainfo_cache_.put(std::move(committed->metainfo));
      counters().push_seconds.observe(std::chrono::duration<double>(system_clock().monotonic() - began).count());
      co_return false;
    }
    // Refused, or nobody knows: Arrive again says how things stand, and who holds the bytes by now.
    if (committed.error().code != Code::kConflict && committed.error().code != Code::kOutcomeUnknown) {
      co_return std::unexpected(std::move(committed).error());
    }
    log::debug("blobs.commit_again", "digest={} why={}", digest.str(), committed.error().to_string());
  }
  co_return fail(Code::kUnavailable, "blob {}: its record kept changing during the push; push again", digest.str());
}

/// As a client would that has this node's file.
net::Task<void> Uploads::push_again(Digest digest) {
  KR_CO_TRY(auto opened, co_await file_pool_.run([this, digest] { return store_.open_blob(digest); }));
  const auto file = std::make_shared<const blob::Blob>(std::move(opened));
  // Nobody knows whose it was, and without a repository all would have it. `repair images` gives it back to its images.
  KR_CO_TRY(Repository repository, Repository::parse(kRecoveredRepository));
  UploadHints hints{.digest = digest, .bytes = file->bytes, .repository = std::move(repository), .is_kept = true};
  KR_CO_TRY(const UploadId id, co_await start_upload(std::move(hints)));
  const auto at = std::make_shared<std::uint64_t>(0);
  http::BodyReader read = [this, file, at](std::span<char> into) {
    return file_pool_.run([file, at, into]() -> Result<std::size_t> {
      KR_TRY(const std::size_t got, file::read_at(file->fd.get(), into.first(std::min<std::uint64_t>(into.size(), file->bytes - *at)), *at));
      *at += got;
      return got;
    });
  };
  auto appended = co_await append(id, std::nullopt, file->bytes, std::move(read), Resent::kRefuse);
  Result<> pushed;
  if (!appended) {
    pushed = std::unexpected(std::move(appended).error());
  } else if (auto committed = co_await commit_digest(id, digest); !committed) {
    pushed = std::unexpected(std::move(committed).error());
  }
  if (!pushed && pushed.error().code == Code::kCancelled) co_return pushed;
  if (!pushed) {
    auto cancelled = co_await cancel_upload(id);  // it may be gone already
    static_cast<void>(cancelled);
  }
  if (!pushed && pushed.error().code == Code::kDigestMismatch) {
    log::error("blobs.damaged", "digest={} what=\"renamed the file to *.damaged\"", digest.str());
    KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
    co_return co_await file_pool_.run([this, digest] { return store_.set_aside(digest); });
  }
  co_return pushed;
}

net::Task<std::vector<metadata::Holder>> Uploads::place_quorum(std::shared_ptr<Session> session, Digest digest,
                                                               std::vector<metadata::Holder> have) {
  const auto ring = ring_.get();
  std::vector<std::string> order = ring->order(digest.shard_id());
  const std::size_t owners = std::min(options_.max_replica, order.size());
  const std::size_t quorum = owners / 2 + 1;
  const auto has = [&](const std::string& label) { return std::ranges::find(have, label, &metadata::Holder::label) != have.end(); };
  const auto lacking = static_cast<std::size_t>(std::count_if(order.begin(), order.begin() + static_cast<std::ptrdiff_t>(owners), std::not_fn(has)));
  std::erase_if(order, has);
  auto placing = std::make_shared<Placing>();
  placing->quorum = quorum;
  placing->placed = std::move(have);
  Placers placers(retain(this), placing, session, digest, std::move(order));
  const MonotonicTime began = placing->began;
  {
    const std::scoped_lock lock(placing->mutex);
    placers.launch(lacking);
  }
  std::optional<MonotonicTime> again_at;
  for (;;) {
    const std::uint64_t seen = placing->changed.version();
    Duration wait = kSilenceCheck;
    std::set<std::string> silent;
    for (const ring::Member& member : ring->members())
      if (!options_.responds(member.label)) silent.insert(member.label);
    {
      const std::scoped_lock lock(placing->mutex);
      const MonotonicTime now = system_clock().monotonic();
      if (again_at && now >= *again_at) {
        again_at.reset();
        placers.ask_again(quorum);
      }
      placers.replace_failed(quorum);
      placers.cover_silent(quorum, silent);
      if (placing->placed.size() >= quorum) {
        const MonotonicTime enough_at = placing->enough_at.value_or(began);
        wait = enough_at + std::max(options_.place_grace, (enough_at - began) / 2) - now;
        const auto is_awaited = [&](const std::string& label) { return !silent.contains(label) && !laggards.contains(label); };
        if (std::ranges::none_of(placing->running, is_awaited) || wait <= Duration::zero()) co_return placing->placed;
      } else if (placing->running.empty() && !placing->placed.empty() && session->hints.origin == UploadHints::Origin::kBackend) {
        co_return placing->placed;  // the backend has it too
      } else if (placing->running.empty() && now - began < options_.place_patience && placers.may_ask_again()) {
        if (!again_at) again_at = now + kAskAgain;
        wait = *again_at - now;
      } else if (placing->running.empty()) {
        Error error = too_few(digest, placing->placed.size(), quorum, placing->errors);
        co_return std::unexpected(std::move(error));
      }
    }
    auto waited = co_await placing->changed.wait(seen, wait);
    if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(std::move(waited).error());
  }
}

std::shared_ptr<const Midstates> Uploads::midstates_to_send(const blob::Upload& upload) {
  if (!upload.midstates()->of(0)) return nullptr;
  return upload.midstates();
}

net::Task<StoreId> Uploads::place_on(std::string label, std::shared_ptr<Session> session, Digest digest) {
  if (label == options_.self) co_return co_await replicas_.place(session->upload, digest);
  auto placing = place_remotely(label, session, digest);
  if (session->hints.origin == UploadHints::Origin::kPush) co_return co_await std::move(placing);
  co_return co_await resources_.while_responding(label, std::move(placing));  // pulls wait for this
}

net::Task<StoreId> Uploads::place_remotely(std::string label, std::shared_ptr<Session> session, Digest digest) {
  for (const auto& follower : session->followers) {
    if (follower->label != label) continue;
    follower->is_needed = true;
    while (!follower->ended) {
      const std::uint64_t seen = follower->ended_event.version();
      if (follower->ended) break;
      auto waited = co_await follower->ended_event.wait(seen, std::chrono::minutes(1));
      if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(std::move(waited).error());
    }
    if (!follower->result && follower->result.error().code == Code::kDiskFull && session->hints.origin == UploadHints::Origin::kBackend)
      co_return std::unexpected(follower->result.error());  // it has waited for space once
    if (!follower->result && follower->is_final.exchange(false)) co_return std::unexpected(follower->result.error());
    if (!follower->result) break;
    auto placed = co_await peers_.call(label, api::kBetweenNodes.place({follower->transfer, digest}), {.user = session->hints.user});
    if (placed) co_return placed;
    follower->is_needed = false;
    break;  // it may have lost the bytes by a restart: once more, from here
  }
  co_return co_await peers_.call(label, api::kBetweenNodes.put({digest, new_name()}), whole_body(*session));
}

}  // namespace kraken::blobs
