#include <algorithm>
#include <array>
#include <span>

#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/metadata/aliases.h"

namespace kraken::blobs {
namespace {

// Some 3 MB. A request that was not answered comes again within minutes.
constexpr std::size_t kEndingsMax = 8192;
// So many times uploads_max may have been begun and left before the oldest of those is forgotten.
constexpr std::size_t kBegunForEachPlace = 64;
constexpr std::size_t kFirstBytes = 64u << 10;
// Longer than the server waits for a client that has gone without a word.
constexpr Duration kBusyPatience = std::chrono::minutes(2);

/// `first`, and then what `rest` gives.
http::BodyReader joined(std::string first, http::BodyReader rest) {
  struct Left {
    std::string bytes;
    std::size_t at = 0;
  };
  static constexpr auto kRead = [](std::shared_ptr<Left> left, http::BodyReader then,
                                   std::span<char> into) -> net::Task<std::size_t> {
    if (left->at == left->bytes.size()) co_return co_await then(into);
    const std::size_t got = left->bytes.copy(into.data(), into.size(), left->at);
    left->at += got;
    co_return got;
  };
  return [left = std::make_shared<Left>(Left{std::move(first)}), rest = std::move(rest)](std::span<char> into) {
    return kRead(left, rest, into);
  };
}

http::BodyReader metered(std::shared_ptr<UploadMeter> meter, std::uint64_t received, http::BodyReader body) {
  struct Reader {
    std::shared_ptr<UploadMeter> meter;
    std::uint64_t bytes;
    http::BodyReader body;
    net::Task<std::size_t> read(std::span<char> into) {
      KR_CO_TRY(const std::size_t got, co_await body(into));
      KR_CO_CHECK(co_await meter->grow(bytes += got, {into.data(), got}));
      co_return got;
    }
  };
  return std::bind_front(&Reader::read, std::make_shared<Reader>(std::move(meter), received, std::move(body)));
}

}  // namespace

std::unexpected<Error> closed_to(const Commit& ending, const UploadId& id, Code while_it_stores) {
  if (ending.ended) return fail(Code::kNotFound, "upload {} has ended", id.str());
  return fail(while_it_stores, "upload {} is being stored as {}", id.str(), ending.digest.str());
}

void Lease::release() {
  if (released_.exchange(true)) return;
  {
    const std::scoped_lock lock(uploads_->mutex_);
    session_->busy = false;
    session_->touched = system_clock().monotonic();
  }
  session_->freed.notify();
}

net::Task<LeasedSession> Uploads::take(UploadId id, std::optional<Digest> commit) {
  const MonotonicTime until = system_clock().monotonic() + kBusyPatience;
  for (;;) {
    LeasedSession taken;
    std::uint64_t seen = 0;
    {
      const std::scoped_lock lock(mutex_);
      if (const auto ending = endings_.find(id); ending != endings_.end()) {
        taken.ending = ending->second;
        co_return taken;
      }
      const auto found = sessions_.find(id);
      if (found == sessions_.end()) co_return fail(Code::kNotFound, "upload {} not found on this node", id.str());
      taken.session = found->second;
      seen = taken.session->freed.version();
      if (!taken.session->busy) {
        taken.session->busy = true;
        taken.session->touched = system_clock().monotonic();
        if (!commit) co_return taken;
        taken.ending = std::make_shared<Commit>(*commit);
        endings_.emplace(id, taken.ending);
        taken.session->freed.notify();  // who waits to commit the same waits for this one's outcome from now on
        co_return taken;
      }
    }
    const Duration left = until - system_clock().monotonic();
    if (left <= Duration::zero()) co_return fail(Code::kConflict, "upload {} is in use by another request", id.str());
    auto waited = co_await taken.session->freed.wait(seen, left);
    if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(std::move(waited).error());
  }
}

void Uploads::forget(const std::shared_ptr<Session>& session) {
  {
    const std::scoped_lock lock(mutex_);
    sessions_.erase(session->id);
    free_slot(session);
  }
  session->abandoned = true;
  session->grown.notify();
  session->freed.notify();
  for (const auto& follower : session->followers) {
    // A follower that still sends ends by the flag above, and its receiver drops the bytes.
    if (follower->ended && follower->result && !follower->is_needed) {
      scope().spawn("blobs.discard", peers_.command(follower->label, api::kBetweenNodes.discard({follower->transfer})));
    }
  }
}

void Uploads::end(const std::shared_ptr<Session>& session, const std::shared_ptr<Commit>& ending,
                  Result<bool> outcome) {
  const bool stays = !outcome && is_retryable(outcome.error().code);
  if (outcome && session->meter) session->meter->stored();
  ending->outcome = std::move(outcome);
  {
    const std::scoped_lock lock(mutex_);
    if (ending->outcome) {
      ended_.push_back(session->id);
    } else {
      endings_.erase(session->id);
    }
    if (ended_.size() > kEndingsMax) {
      endings_.erase(ended_.front());
      ended_.pop_front();
    }
  }
  ending->ended = true;
  ending->ended_event.notify();
  if (!stays) forget(session);  // last, so that a stored one is always found in one of the tables
}

net::Task<UploadId> Uploads::start_upload(UploadHints hints) {
  if (hints.bytes && *hints.bytes > 0) {
    const std::uint64_t piece_length = options_.piece_lengths.of(*hints.bytes);
    if ((*hints.bytes - 1) / piece_length >= kPiecesMax) {
      co_return fail(
          Code::kTooLarge,
          "a blob of {} bytes with piece length {} exceeds the limit of {} pieces; raise metainfogen.piece_lengths",
          *hints.bytes, piece_length, kPiecesMax);
    }
  }
  KR_CO_CHECK(co_await disk_.check_fits(hints.bytes.value_or(0), hints.reserve));
  std::array<char, 16> random{};
  random_bytes(std::as_writable_bytes(std::span(random)));
  const UploadId id = UploadId::make(options_.self, {random.data(), random.size()});
  auto session = std::make_shared<Session>();
  session->id = id;
  session->swarm = Digest::of(new_name());
  session->hints = hints;
  session->touched = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  KR_CO_CHECK(find_slot(hints));
  std::deque<UploadId>& begun = begun_[hints.reserve == blob::Reserve::kHalf ? "fetches" : hints.user];
  if (begun.size() >= kBegunForEachPlace * options_.uploads_max) {
    const auto oldest = sessions_.find(begun.front());
    if (oldest != sessions_.end() && !oldest->second->busy && !placed_.contains(oldest->second)) {
      if (oldest->second->touched > session->touched - options_.upload_moves) {
        co_return fail(Code::kOverloaded,
                       "too many empty uploads were started on this node in the last minute ({}); retry later",
                       begun.size());
      }
      sessions_.erase(oldest);
    }
    begun.pop_front();
  }
  begun.push_back(id);
  sessions_.emplace(id, std::move(session));
  co_return id;
}

net::Task<std::shared_ptr<Session>> Uploads::start_internal(UploadHints hints) {
  KR_CO_TRY(const UploadId id, co_await start_upload(std::move(hints)));
  KR_CO_TRY(const LeasedSession taken, co_await take(id, std::nullopt));
  const Lease lease(retain(this), taken.session);
  KR_CO_CHECK(co_await open_file(taken.session));
  co_return taken.session;
}

void Uploads::replace_hints(Session& session, UploadHints hints) {
  const std::scoped_lock lock(mutex_);
  session.hints = std::move(hints);
}

Result<std::shared_ptr<Session>> Uploads::find_slot(const UploadHints& hints) {
  const Shares& slots = slots_for(hints);
  std::shared_ptr<Session> found;
  if (slots.allows(hints.user)) return found;
  const std::size_t own = slots.held(hints.user);
  for (const auto& session : placed_) {
    if (session->busy || &slots_for(session->hints) != &slots) continue;
    if (slots.held(session->hints.user) >= own && (!found || session->touched < found->touched)) found = session;
  }
  if (found && found->touched <= system_clock().monotonic() - options_.upload_moves) return found;
  const std::string count =
      hints.user.empty() ? std::to_string(slots.total())
                         : fmt::format("{} has reached its share, {} of {}", hints.user, own, options_.uploads_max);
  return fail(Code::kOverloaded,
              "too many uploads in progress on this node ({}); retry later or raise blobs.uploads_max", count);
}

void Uploads::free_slot(const std::shared_ptr<Session>& session) {
  if (placed_.erase(session) > 0) slots_for(session->hints).remove(session->hints.user);
}

net::Task<void> Uploads::open_file(std::shared_ptr<Session> session) {
  if (session->upload) co_return Result<>();
  std::shared_ptr<Session> idle;
  {
    const std::scoped_lock lock(mutex_);
    KR_CO_TRY(idle, find_slot(session->hints));
    if (idle) {
      sessions_.erase(idle->id);
      free_slot(idle);
    }
    placed_.insert(session);
    slots_for(session->hints).add(session->hints.user);
  }
  if (idle) {
    log::info("blobs.upload_gave_way", "upload={} bytes={} to={}", idle->id.str(), idle->received.load(),
              session->id.str());
    forget(idle);
  }
  auto made = co_await disk_.create_upload(session->id.str(), session->hints.bytes.value_or(0), session->hints.reserve);
  if (!made) {
    const std::scoped_lock lock(mutex_);
    free_slot(session);
    co_return std::unexpected(std::move(made).error());
  }
  if (session->hints.sha512) (*made)->expect_sha512();
  session->upload = *std::move(made);
  co_return Result<>();
}

net::Task<std::uint64_t> Uploads::append(UploadId id, std::optional<std::uint64_t> offset,
                                         std::optional<std::uint64_t> length, http::BodyReader body, Resent resent) {
  return receive(id, offset, length, std::move(body), resent, std::nullopt);
}

net::Task<void> Uploads::append_last(UploadId id, DigestName name, std::optional<std::uint64_t> offset,
                                     std::optional<std::uint64_t> length, http::BodyReader body) {
  Last last{name.sha256()};
  if (!last.digest) {
    // Known where this request, or another with the same bytes, came before.
    const auto known = co_await metadata::content_of(metadata_, std::move(name));
    if (!known && known.error().code != Code::kNotFound) co_return std::unexpected(known.error());
    if (known) last.digest = *known;
  }
  KR_CO_CHECK(co_await receive(id, offset, length, std::move(body), Resent::kRefuse, last));
  co_return Result<>();
}

net::Task<std::uint64_t> Uploads::receive(UploadId id, std::optional<std::uint64_t> offset,
                                          std::optional<std::uint64_t> length, http::BodyReader body, Resent resent,
                                          std::optional<Last> last) {
  KR_CO_TRY(const LeasedSession taken, co_await take(id, std::nullopt));
  if (const auto& ending = taken.ending) {
    if (!last || last->digest != ending->digest) co_return closed_to(*ending, id, Code::kRangeNotSatisfiable);
    KR_CO_CHECK(co_await skip_all(std::move(body)));
    co_return std::uint64_t{0};
  }
  const std::shared_ptr<Session>& session = taken.session;
  auto lease = std::make_shared<Lease>(retain(this), session);
  const std::uint64_t there = session->received;
  const std::uint64_t again = session->unanswered.value_or(there);
  const std::uint64_t at = offset.value_or(again);
  if (at > there || (at < there && at != again && resent == Resent::kRefuse)) {
    co_return fail(Code::kRangeNotSatisfiable, "upload {}: the next chunk must start at offset {}, not {}", id.str(),
                   there, at);
  }
  session->unanswered = at;
  if (at < there) {
    const std::uint64_t known = std::min(there - at, length.value_or(there - at));
    KR_CO_CHECK(co_await skip(known, body));
    if (length) *length -= known;
  }
  if (length && *length > blob_bytes_max() - std::min(there, blob_bytes_max())) {
    co_return fail(Code::kTooLarge,
                   "a blob of {} bytes exceeds the limit of {} pieces; raise metainfogen.piece_lengths",
                   there + *length, kPiecesMax);
  }
  if (!session->upload) {
    std::string first(std::min<std::uint64_t>(kFirstBytes, length.value_or(kFirstBytes)), '\0');
    std::size_t got = 0;
    if (!first.empty()) {
      KR_CO_TRY(got, co_await body(first));
    }
    if (got == 0 && length.value_or(0) > 0)
      co_return fail(Code::kInvalidArgument, "the body ended after 0 of {} bytes", *length);
    if (got == 0) co_return there;
    if (last && !last->digest) session->hints.sha512 = true;
    KR_CO_CHECK(co_await open_file(session));
    if (const UploadHints& hints = session->hints; hints.is_metered && hints.repository && options_.meter)
      session->meter = options_.meter(id, *hints.repository, hints.user);
    first.resize(got);
    body = joined(std::move(first), std::move(body));
  }
  const std::optional<std::uint64_t> then = length ? std::optional(there + *length) : std::nullopt;
  if (session->meter) {
    const auto admitted = co_await session->meter->grow(then.value_or(there), {});
    if (!admitted) forget(session);
    KR_CO_CHECK(admitted);
    body = metered(session->meter, there, std::move(body));
  }
  if (!length) {
    body = disk_.reserving(session->upload, std::move(body));
  } else if (*length > 0) {
    const auto reserved = co_await disk_.reserve(session->upload, *then);
    if (!reserved && reserved.error().code == Code::kDiskFull) forget(session);
    KR_CO_CHECK(reserved);
  }
  if (last && last->digest && !session->hints.digest) {
    const std::scoped_lock lock(mutex_);
    session->hints.digest = last->digest;
    session->hints.bytes = then;
  }
  follow(session, session->hints.bytes ? session->hints.bytes : then);
  Ingest to = ingest_into(session->upload, lease);
  // The swarm can have a piece as soon as it is whole.
  if (session->hints.origin == UploadHints::Origin::kBackend)
    to.span_bytes = std::min(to.span_bytes, session->hints.piece_length.value_or(to.span_bytes));
  to.grown = [session](std::uint64_t bytes) {
    session->received.store(bytes, std::memory_order_release);
    session->grown.notify();
  };
  auto appended = co_await ingest(std::move(to), length, std::move(body));
  // A client that pauses keeps no more than it has sent, unless it has announced the size of the whole.
  if (!appended || !session->hints.bytes) session->upload->claim().trim();
  if (!appended) {
    const Code code = appended.error().code;
    if (code == Code::kDiskFull || code == Code::kIo || code == Code::kTooLarge || code == Code::kDenied)
      forget(session);  // it cannot go on
    if (code != Code::kCancelled) lease->release();
    co_return std::unexpected(std::move(appended).error());
  }
  if (!last) session->unanswered.reset();
  lease->release();
  co_return session->received.load();
}

net::Task<void> Uploads::adopt(UploadId id, blob::VerifiedPieces verified) {
  KR_CO_TRY(const LeasedSession taken, co_await take(id, std::nullopt));
  if (taken.ending) co_return closed_to(*taken.ending, id, Code::kConflict);
  const Lease lease(retain(this), taken.session);
  blob::Upload& upload = *taken.session->upload;
  KR_CO_CHECK(co_await ingest_pool_.run([&] { return upload.adopt(verified); }));
  taken.session->received = upload.bytes();
  co_return Result<>();
}

Result<std::uint64_t> Uploads::upload_bytes(const UploadId& id) const {
  const std::scoped_lock lock(mutex_);
  if (const auto found = sessions_.find(id); found != sessions_.end()) {
    if (!found->second->busy) found->second->unanswered.reset();
    return found->second->received.load();
  }
  return fail(Code::kNotFound, "upload {} not found on this node", id.str());
}

net::Task<void> Uploads::cancel_upload(UploadId id) {
  KR_CO_TRY(const LeasedSession taken, co_await take(id, std::nullopt));
  if (taken.ending) co_return closed_to(*taken.ending, id, Code::kConflict);
  forget(taken.session);
  co_return Result<>();
}

net::Task<void> Uploads::sweep() {
  resources_.large_buffers->trim();
  const MonotonicTime limit = system_clock().monotonic() - options_.upload_ttl;
  std::vector<std::shared_ptr<Session>> idle;
  {
    const std::scoped_lock lock(mutex_);
    for (const auto& [id, session] : sessions_) {
      if (!session->busy && session->touched < limit) idle.push_back(session);
    }
    for (auto& [user, begun] : begun_)
      std::erase_if(begun, [this](const UploadId& id) { return !sessions_.contains(id); });
    std::erase_if(begun_, [](const auto& entry) { return entry.second.empty(); });
  }
  // A sender that still wants its copy sends it again.
  replicas_.discard_older_than(system_clock().monotonic() - options_.upload_moves);
  for (const auto& session : idle) {
    if (session->received > 0)
      log::info("blobs.upload_expired", "upload={} bytes={}", session->id.str(), session->received.load());
    forget(session);
  }
  co_return Result<>();
}

std::shared_ptr<Session> Uploads::find(const UploadId& id) const {
  const std::scoped_lock lock(mutex_);
  const auto found = sessions_.find(id);
  return found == sessions_.end() ? nullptr : found->second;
}

std::size_t Uploads::active() const {
  const std::scoped_lock lock(mutex_);
  return placed_.size();
}

void Uploads::clear() {
  const std::scoped_lock lock(mutex_);
  sessions_.clear();
  placed_.clear();
}

bool Uploads::is_upload_of(const Repository& repository, const UploadId& id) const {
  const auto session = find(id);
  return session == nullptr || session->hints.repository == repository;
}

std::optional<std::string> Uploads::session_owner(const UploadId& id) const {
  if (id.belongs_to(options_.self)) return options_.self;
  const auto ring = ring_.get();
  for (const ring::Member& member : ring->members()) {
    if (id.belongs_to(member.label)) return member.label;
  }
  return std::nullopt;
}

Result<std::shared_ptr<Session>> Uploads::find_push(const Repository& repository, const Digest& digest) const {
  const MonotonicTime given_up = system_clock().monotonic() - kPusherSilenceMax;
  const std::scoped_lock lock(mutex_);
  // A client that lost its connection begins anew, and leaves the old upload behind.
  std::shared_ptr<Session> newest;
  for (const auto& session : placed_) {
    if (session->hints.digest != digest || session->hints.repository != repository) continue;
    if (session->hints.origin != UploadHints::Origin::kPush) continue;
    if (!session->busy && session->touched < given_up) continue;
    if (!newest || std::pair(session->busy, session->touched) > std::pair(newest->busy, newest->touched))
      newest = session;
  }
  if (!newest) return fail(Code::kNotFound, "blob {} is not being pushed to this node", digest.str());
  if (newest->hints.bytes.value_or(0) == 0 || newest->received == 0)
    return fail(Code::kPending, "{} is being pushed", digest.str());
  return newest;
}

}  // namespace kraken::blobs
