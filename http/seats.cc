#include "http/seats.h"

#include <tuple>
#include <utility>

#include "http/request_info.h"
#include "http/seat_tuning.h"
#include "src/net/file_pool.h"

namespace kraken::http {
namespace {

constexpr Duration kLimitAgeMax = std::chrono::milliseconds(500);  // a container can be resized while it runs

}  // namespace

struct Seats::Request {
  enum class State : std::uint8_t { kAway, kWaiting, kSeated };

  Request(Kind of_kind, bool by_node) : kind(of_kind), is_from_node(by_node) {}
  User& user() const { return entry->second; }
  std::size_t index() const { return std::to_underlying(kind); }
  auto rank() const { return std::tuple(user().seats, user().last_grant, ticket); }

  const Kind kind;
  const bool is_from_node;
  Users::iterator entry;
  State state = State::kAway;
  std::uint64_t ticket = 0;
  std::uint64_t turn_bytes = 0;
  net::Event granted;
  // While it is seated:
  std::list<Request*>::iterator place;
  MonotonicTime since{};
  bool is_paced = false;
};

Seats::Seats(Deps deps)
    : deps_(std::move(deps)),
      now_(system_clock().monotonic()),
      limit_read_at_(now_),
      budget_(deps_.cpu_used, deps_.cpu_limit(), now_) {}

std::optional<Seats::Kind> Seats::kind_of(const Operation& operation) {
  using enum Action;
  constexpr Actions kReads(kListRepositories, kListReferrers, kReadManifest, kReadBlob, kPrefetch);
  constexpr Actions kWrites(kStartUpload, kContinueUpload, kPutManifest, kSetTag, kDeleteManifest, kDeleteBlob);
  const Route& route = operation.route;
  if (route.action == kCoordinate) return operation.is_read() ? Kind::kRead : Kind::kWrite;
  if (kWrites.has(route.action)) return Kind::kWrite;
  if (kReads.has(route.action) || (route.action == kShow && route.names_repository())) return Kind::kRead;
  return std::nullopt;
}

net::Worker Seats::worker(net::FilePool& pool) {
  const auto pause = [this] {
    const std::scoped_lock lock(mutex_);
    return waiting_.empty() ? net::Worker::kNever : seating::kTick;
  };
  return {
      .name = "http.seats", .step = [this, &pool] { return tend(pool); }, .pause = pause, .woken_by = &needs_tending_};
}

net::Task<> Seats::tend(net::FilePool& pool) {
  {
    const std::scoped_lock lock(mutex_);
    update();
    admit_waiters();
    if (now_ - limit_read_at_ < kLimitAgeMax) co_return Result<>();
    limit_read_at_ = now_;
  }
  const auto read = [this] { return Result<CpuLimit>(deps_.cpu_limit()); };
  KR_CO_TRY(const CpuLimit limit, co_await pool.run(read, net::Lane::kRead));
  const std::scoped_lock lock(mutex_);
  budget_.set_limit(limit);
  co_return Result<>();
}

bool Seats::is_short() {
  if (system_clock().monotonic() >= window_end_.load(std::memory_order_relaxed)) {
    const std::scoped_lock lock(mutex_);
    update();
    admit_waiters();
    if (now_ - limit_read_at_ >= kLimitAgeMax) needs_tending_.notify();
  }
  return is_short_.load(std::memory_order_relaxed);
}

/// The CPU time is divided evenly among the seats. What is used while there are none is charged to the paced work,
/// since most of it replicates writes.
void Seats::update() {
  now_ = system_clock().monotonic();
  const double paced_part = seated_.empty() ? 1 : static_cast<double>(paced_) / static_cast<double>(seated_.size());
  budget_.update(now_, {.paced_part = paced_part, .has_waiters = !waiting_.empty(), .is_contested = is_contested()});
  is_short_.store(budget_.is_short(), std::memory_order_relaxed);
  window_end_.store(budget_.window_end(), std::memory_order_relaxed);
  if (!budget_.is_short()) last_client_.clear();
  while (!seated_.empty() && now_ - seated_.front()->since >= seating::kLease) release(*seated_.front());
}

void Seats::add(Request& request, std::string_view user) {
  request.entry = users_.try_emplace(std::string(user)).first;
  request.ticket = ++sequence_;
  ++request.user().requests;
  ++requests_;
  if (request.is_from_node || user == last_client_) return;
  if (!last_client_.empty()) contested_until_ = now_ + seating::kContestLasts;
  last_client_ = user;
}

void Seats::remove(Request& request) {
  dequeue(request);
  release(request);
  --requests_;
  if (--request.user().requests == 0) users_.erase(request.entry);
}

void Seats::enqueue(Request& request) {
  request.state = Request::State::kWaiting;
  request.user().lines[request.index()].emplace(request.ticket, &request);
  waiting_.insert(&request.user());
}

void Seats::dequeue(Request& request) {
  if (request.state != Request::State::kWaiting) return;
  request.state = Request::State::kAway;
  User& user = request.user();
  user.lines[request.index()].erase(request.ticket);
  if (user.lines[0].empty() && user.lines[1].empty()) waiting_.erase(&user);
}

void Seats::grant(Request& request) {
  dequeue(request);
  request.state = Request::State::kSeated;
  request.place = seated_.insert(seated_.end(), &request);
  request.since = now_;
  request.is_paced = is_paced(request);
  if (request.is_paced) ++paced_;
  if (!request.is_from_node) ++taken_[request.index()];
  ++request.user().seats;
  request.user().last_grant = ++sequence_;
  request.granted.notify();
}

void Seats::release(Request& request) {
  if (request.state != Request::State::kSeated) return;
  request.state = Request::State::kAway;
  seated_.erase(request.place);
  if (request.is_paced) --paced_;
  --request.user().seats;
  if (request.is_from_node) return;
  --taken_[request.index()];
  deps_.on_held(request.since);
}

void Seats::admit_waiters() {
  for (;;) {
    Request* next = nullptr;
    for (const User* user : waiting_) {
      for (const auto& line : user->lines) {
        Request* first = line.empty() ? nullptr : line.begin()->second;
        if (first != nullptr && (next == nullptr || first->rank() < next->rank()) && may_start(*first)) next = first;
      }
    }
    if (next == nullptr) return;
    grant(*next);
  }
}

/// Without a quota, limiting a lone user would help nobody. With one, it helps those whose requests to other nodes need
/// this node's vote.
bool Seats::is_limiting() const { return budget_.is_short() && (budget_.has_quota() || is_contested()); }

bool Seats::may_start(const Request& request) const {
  if (!is_limiting()) return true;
  if (budget_.must_rest() && is_paced(request)) return false;
  const std::size_t taken = taken_[request.index()];
  if (request.kind == Kind::kWrite) return taken < budget_.seats(seating::kWriteSeatsPerCore);
  return request.user().seats < seating::kOwnReadSeats || taken < budget_.seats(seating::kReadSeatsPerCore);
}

bool Seats::is_paced(const Request& request) const {
  const std::size_t own = request.user().requests;
  return request.kind == Kind::kWrite ||
         (own >= seating::kFloodRequests &&
          static_cast<double>(own) >= seating::kFloodPart * static_cast<double>(requests_));
}

Seat::Seat(Seats& seats, const Operation& operation, Seats::Kind kind)
    : seats_(seats), operation_(operation), kind_(kind) {}

Seat::~Seat() { leave(); }

void Seat::leave() {
  if (!std::exchange(is_counted_, false)) return;
  const std::scoped_lock lock(seats_.mutex_);
  seats_.update();
  seats_.remove(*request_);
  seats_.admit_waiters();
}

bool Seat::try_take(std::uint64_t bytes) {
  using enum Seats::Request::State;
  if (!seats_.is_short()) {
    leave();
    return true;
  }
  if (!request_) request_ = std::make_unique<Seats::Request>(kind_, is_sent_by_node(operation_));
  Seats::Request& request = *request_;
  const std::scoped_lock lock(seats_.mutex_);
  seats_.update();
  if (!std::exchange(is_counted_, true)) seats_.add(request, user_of(operation_));
  is_limited_ = seats_.is_limiting();
  request.turn_bytes += bytes;
  if (request.turn_bytes >= seating::kTurnBytes) {
    seats_.dequeue(request);
    seats_.release(request);
    request.turn_bytes = 0;
    request.ticket = ++seats_.sequence_;
  }
  const bool is_first_waiter = seats_.waiting_.empty();
  if (request.state == kAway && request.is_from_node) seats_.grant(request);
  if (request.state == kAway) seats_.enqueue(request);
  seats_.admit_waiters();
  if (is_first_waiter && request.state == kWaiting) seats_.needs_tending_.notify();
  return request.state == kSeated;
}

bool Seat::is_waiting() const {
  const std::scoped_lock lock(seats_.mutex_);
  return request_->state == Seats::Request::State::kWaiting;
}

net::Task<> Seat::wait(Duration timeout) {
  const std::uint64_t seen = request_->granted.version();
  if (!is_waiting()) co_return Result<>();
  const auto waited = co_await request_->granted.wait(seen, timeout);
  if (!waited) leave();
  co_return waited;
}

void Seat::give_up() {
  if (!is_counted_) return;
  const std::scoped_lock lock(seats_.mutex_);
  seats_.update();
  seats_.release(*request_);
  seats_.admit_waiters();
}

}  // namespace kraken::http
