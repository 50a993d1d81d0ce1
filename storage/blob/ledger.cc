#include "storage/blob/ledger.h"

#include <algorithm>
#include <utility>

#include "src/base/human.h"

namespace kraken::blob {
namespace {

// Beyond this, a fetched blob counts as required until the next survey.
constexpr std::size_t kFetchedMax = 100'000;
// An upload of unknown length gets at most this fraction of the spare space in advance.
constexpr std::int64_t kAheadDivisor = 16;
// A fetch is small up to this size, and up to this fraction of the reserve.
constexpr std::int64_t kSmallFetchBytes = 1 << 20;
constexpr std::int64_t kSmallFetchDivisor = 16;

/// Sizes come from clients too, and sums of them must not overflow.
std::int64_t to_signed(std::uint64_t bytes) {
  return static_cast<std::int64_t>(std::min(bytes, std::uint64_t{1} << 60));
}
std::uint64_t to_unsigned(std::int64_t bytes) { return static_cast<std::uint64_t>(std::max<std::int64_t>(bytes, 0)); }
std::string size_text(std::int64_t bytes) { return human_bytes(static_cast<double>(to_unsigned(bytes))); }

}  // namespace

void Survey::add(const Cached& blob) {
  listed.insert(blob);
  if (listed.size() > listed_max) unlisted_bytes += listed.extract(std::prev(listed.end())).value().bytes;
}

Ledger::Ledger(std::uint64_t reserve_bytes, Measure measure)
    : reserve_(to_signed(reserve_bytes)), measure_(std::move(measure)) {}

Result<> Ledger::correct() {
  std::unique_lock lock(mutex_);
  const Bytes written_before = ever_written_;
  const Bytes freed_before = ever_freed_;
  lock.unlock();
  KR_TRY(const file::DiskSpace space, measure_());
  lock.lock();
  // The measurement may or may not include what was under way meanwhile. The books stand if that explains it.
  const Bytes measured = to_signed(space.available_bytes);
  free_ = std::clamp(free_, measured - unlinking_ - closing_ - (ever_written_ - written_before),
                     measured + writing_ + (ever_freed_ - freed_before));
  total_ = to_signed(space.total_bytes);
  if (unpromised() >= reserve_) is_borrowing_ = false;
  settle();
  return {};
}

Ledger::Stock Ledger::stock() const {
  Bytes open = 0;
  for (const auto& [digest, file] : open_)
    if (const auto found = listed_.find(digest); found != listed_.end()) open += to_signed(found->second->bytes);
  return {.idle = listed_bytes_ - open + to_signed(survey_.unlisted_bytes) + unlinking_,
          .busy = open + closing_ + fetched_bytes_ + as_cached(fetching_)};
}

Ledger::Usage Ledger::usage() const {
  const std::scoped_lock lock(mutex_);
  const Stock now = stock();
  return {.total = to_unsigned(total_),
          .free = to_unsigned(free_),
          .reserved = to_unsigned(reserved_),
          .required = survey_.required_bytes,
          .pinned = survey_.pinned_bytes,
          .evictable = to_unsigned(now.idle + fetched_bytes_),
          .open = to_unsigned(now.busy - as_cached(fetching_) - fetched_bytes_)};
}

bool Ledger::has_free(std::uint64_t bytes) const {
  const std::scoped_lock lock(mutex_);
  return unpromised() - to_signed(bytes) >= reserve_;
}

bool Ledger::takes_pushes() const {
  const std::scoped_lock lock(mutex_);
  return outlook(Reserve::kKept, unpromised() + unsurveyed_, stock()) != Outlook::kNever;
}

std::uint64_t Ledger::pin_budget() const {
  const std::scoped_lock lock(mutex_);
  const Stock now = stock();
  const bool is_known = last_survey_ > 0 && !survey_.is_partial;
  const Bytes left = is_known ? unpromised() + now.idle + now.busy + to_signed(survey_.pinned_bytes) : total_;
  return to_unsigned(left - reserve_) / 2;
}

bool Ledger::has_waiters() const {
  const std::scoped_lock lock(mutex_);
  return !queue_.empty();
}

// Files.

Hold Ledger::hold(const Digest& digest, std::shared_ptr<File> file) {
  ++file->holds;
  File* const held = file.get();
  return {held, [self = shared_from_this(), digest, file = std::move(file)](File*) { self->close(digest, *file); }};
}

void Ledger::close(const Digest& digest, File& file) {
  const std::scoped_lock lock(mutex_);
  if (--file.holds > 0) return;
  if (const auto found = open_.find(digest); found != open_.end() && found->second.get() == &file) open_.erase(found);
  if (file.counted_in != nullptr) *file.counted_in -= file.removed_bytes;
  credit(file.removed_bytes);
}

void Ledger::credit(Bytes bytes) {
  free_ += bytes;
  ever_freed_ += bytes;
  settle();
}

Hold Ledger::open(const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  std::shared_ptr<File>& file = open_[digest];
  const bool is_first = file == nullptr;
  if (is_first) file = std::make_shared<File>();
  Hold held = hold(digest, file);
  if (is_first) settle();
  return held;
}

void Ledger::note_read(const Digest& digest, WallTime time) {
  const std::scoped_lock lock(mutex_);
  const auto found = listed_.find(digest);
  if (found == listed_.end()) return;
  auto entry = survey_.listed.extract(found->second);
  entry.value().read_at = time;
  found->second = survey_.listed.insert(std::move(entry)).position;
}

void Ledger::forget(const Digest& digest) {
  if (const auto fetched = fetched_.extract(digest)) fetched_bytes_ -= fetched.mapped().first;
  const auto listed = listed_.extract(digest);
  if (!listed) return;
  listed_bytes_ -= to_signed(listed.mapped()->bytes);
  survey_.listed.erase(listed.mapped());
}

Hold Ledger::remove(const Digest& digest, std::uint64_t bytes) {
  const std::scoped_lock lock(mutex_);
  forget(digest);
  const auto open = open_.extract(digest);
  const std::shared_ptr<File> file = open ? open.mapped() : std::make_shared<File>();
  file->removed_bytes = to_signed(bytes);
  file->counted_in = open ? &closing_ : &unlinking_;
  *file->counted_in += file->removed_bytes;
  return hold(digest, file);
}

void Ledger::keep(const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  forget(digest);
  settle();
}

// Surveys and plans.

void Ledger::expect_surveys() {
  const std::scoped_lock lock(mutex_);
  expects_surveys_ = true;
  unsurveyed_ = total_ - free_;
}

bool Ledger::is_survey_due() const {
  const std::scoped_lock lock(mutex_);
  return system_clock().monotonic() >= survey_.current_until;
}

Survey Ledger::begin_survey() {
  const std::scoped_lock lock(mutex_);
  ++surveys_begun_;
  being_surveyed_ = unsurveyed_;
  Survey survey;
  for (const auto& [digest, blob] : fetched_) survey.unrecorded.insert(digest);
  return survey;
}

void Ledger::end_survey(Survey survey) {
  // The old list is freed after the lock has been released.
  decltype(listed_) listed;
  Bytes bytes = 0;
  for (auto blob = survey.listed.begin(); blob != survey.listed.end(); ++blob) {
    listed.emplace(blob->digest, blob);
    bytes += to_signed(blob->bytes);
  }
  const std::scoped_lock lock(mutex_);
  std::swap(survey_, survey);
  listed_.swap(listed);
  listed_bytes_ = bytes;
  last_survey_ = surveys_begun_;
  if (!survey_.is_partial) unsurveyed_ -= std::exchange(being_surveyed_, 0);
  fetched_bytes_ = 0;
  std::erase_if(fetched_, [this](const auto& entry) {
    const bool was_asked_for = entry.second.second < last_survey_;
    return listed_.contains(entry.first) || (was_asked_for && !survey_.unrecorded.contains(entry.first));
  });
  for (const auto& [digest, blob] : fetched_) fetched_bytes_ += blob.first;
  settle();
}

Ledger::Plan Ledger::plan() const {
  const std::scoped_lock lock(mutex_);
  const auto is_any = [this](Request::State state) {
    return std::ranges::any_of(queue_, [state](const Request* request) { return request->state_ == state; });
  };
  const Bytes shortfall = (is_borrowing_ ? reserve_ / 2 : reserve_) - free_ - closing_;
  Plan plan;
  Bytes found = unlinking_;
  for (const Cached& blob : survey_.listed) {
    if (found >= missing_ && (found >= shortfall || blob.is_small)) break;
    if (open_.contains(blob.digest)) {
      plan.in_the_way.push_back(blob.digest);
    } else {
      plan.victims.push_back(blob);
      found += to_signed(blob.bytes);
    }
  }
  if (is_any(Request::State::kBlocked)) {
    plan.in_the_way.clear();
    for (const auto& [digest, file] : open_)
      if (listed_.contains(digest) || fetched_.contains(digest)) plan.in_the_way.push_back(digest);
  }
  plan.needs_survey = is_any(Request::State::kUnsure) || found < missing_;
  return plan;
}

std::vector<Cached> Ledger::unread_since(WallTime time) const {
  const std::scoped_lock lock(mutex_);
  return {survey_.listed.begin(), survey_.listed.lower_bound(Cached{.read_at = time})};
}

bool Ledger::is_evictable(const Digest& digest) const {
  const std::scoped_lock lock(mutex_);
  return listed_.contains(digest) && !open_.contains(digest);
}

void Ledger::keep_durable() {
  const std::scoped_lock lock(mutex_);
  for (auto next = survey_.listed.begin(); next != survey_.listed.end();)
    if (const Cached blob = *next++; blob.is_durable) forget(blob.digest);
  survey_.unlisted_bytes = 0;
  settle();
}

// Decisions.

Ledger::Outlook Ledger::outlook(Reserve reserve, Bytes spare, Stock stock) const {
  if (spare + stock.idle >= reserve_) return Outlook::kAboveReserve;
  if (spare + stock.idle + stock.busy < (reserve == Reserve::kKept ? reserve_ : reserve_ / 2)) return Outlook::kNever;
  // A push gets here only as far as cached blobs in use fill the gap, so it is they that lie in the reserve.
  return spare + stock.idle >= reserve_ / 2 ? Outlook::kWithinReserve : Outlook::kOnceClosed;
}

bool Ledger::has_hope(const Request& request, Bytes spare, Stock stock) const {
  if (!expects_surveys_) return false;
  const Outlook known = outlook(request.wish_.reserve, spare, stock);
  if (request.wish_.claim == nullptr && known != Outlook::kNever) return false;
  // A required blob becomes evictable without a word, when it is written back or unpinned.
  const bool is_current = system_clock().monotonic() < survey_.current_until;
  stock.idle = is_current ? stock.idle + unsurveyed_ : std::max(stock.idle, total_ - free_);
  return outlook(request.wish_.reserve, spare, stock) != known;
}

void Ledger::grant(Request& request, Bytes spare) {
  request.state_ = Request::State::kGranted;
  Claim* const claim = request.wish_.claim;
  if (claim == nullptr) return;
  const Bytes ahead = std::clamp<Bytes>((spare - reserve_) / kAheadDivisor, 0, to_signed(request.wish_.ahead_bytes));
  claim->resize(claim->granted_ + request.bytes_ + ahead);
}

void Ledger::decide(Request& request, Bytes spare, Stock stock) {
  using enum Request::State;
  // A fetch cannot wait for its own bytes.
  if (const Claim* const own = request.wish_.claim; own != nullptr && own->reserve_ == Reserve::kHalf)
    stock.busy -= as_cached(own->granted_);
  const Outlook known = outlook(request.wish_.reserve, spare, stock);
  const Bytes floor = known == Outlook::kAboveReserve ? reserve_ : reserve_ / 2;
  const bool may_improve = has_hope(request, spare, stock);
  const bool stays_admitted = request.state_ == kAdmitted && known < Outlook::kOnceClosed;
  // A manifest has a deadline, so it goes ahead of surveys and evictions. Eviction restores the reserve afterwards.
  const bool goes_ahead = request.wish_.reserve == Reserve::kHalf && known < Outlook::kOnceClosed &&
                          request.bytes_ <= std::min(kSmallFetchBytes, reserve_ / kSmallFetchDivisor) &&
                          unpromised() - request.bytes_ >= reserve_ / 2;
  if (may_improve && last_survey_ <= request.surveys_before_ && !stays_admitted && !goes_ahead) {
    request.state_ = kUnsure;
  } else if (known == Outlook::kNever) {
    request.state_ = may_improve && survey_.is_partial ? kBlocked : kRefused;
  } else if (request.wish_.claim == nullptr || spare >= floor || goes_ahead) {
    grant(request, spare);
    if (request.wish_.claim != nullptr && known != Outlook::kAboveReserve) is_borrowing_ = true;
  } else if (known == Outlook::kOnceClosed) {
    request.state_ = kBlocked;
  } else {
    request.state_ = kAdmitted;
    missing_ = std::max(missing_, floor - spare);
  }
}

void Ledger::settle() {
  missing_ = 0;
  if (queue_.empty()) return;
  // Whatever has been evicted belongs to the admitted requests.
  for (auto one = queue_.begin(), first_other = one; one != queue_.end(); ++one)
    if ((*one)->state_ == Request::State::kAdmitted) std::rotate(first_other++, one, std::next(one));
  Stock now = stock();
  Bytes promised = 0;
  for (Request* const request : queue_) {
    const Request::State before = request->state_;
    decide(*request, unpromised() - promised - request->bytes_, now);
    const bool is_admitted = request->state_ == Request::State::kAdmitted;
    const bool has_space = is_admitted || (request->state_ == Request::State::kGranted && request->wish_.claim);
    if (is_admitted) promised += request->bytes_;
    if (has_space && request->wish_.reserve == Reserve::kHalf) now.busy += as_cached(request->bytes_);
    if (request->state_ != before && request->on_change_) request->on_change_();
  }
  std::erase_if(queue_, [](const Request* request) { return !request->is_waiting(); });
}

// Claims.

Ledger::Claim::~Claim() {
  const std::scoped_lock lock(ledger_.mutex_);
  ledger_.unlinking_ -= discarded_;
  ledger_.credit(end() + discarded_);
}

void Ledger::Claim::resize(Bytes granted) {
  const Bytes more = granted - std::exchange(granted_, granted);
  ledger_.reserved_ += more;
  if (reserve_ == Reserve::kHalf) ledger_.fetching_ += more;
}

Ledger::Bytes Ledger::Claim::end() {
  resize(written_);
  if (reserve_ == Reserve::kHalf) ledger_.fetching_ -= granted_;
  granted_ = 0;
  return std::exchange(written_, 0);
}

std::uint64_t Ledger::Claim::bytes() const {
  const std::scoped_lock lock(ledger_.mutex_);
  return to_unsigned(granted_);
}

Result<> Ledger::Claim::grow(std::uint64_t bytes) {
  if (reserve_ != Reserve::kUsed) KR_CHECK(ledger_.correct());
  const Request request(ledger_, {.claim = this, .reserve = reserve_, .bytes = bytes});
  if (request.state() == Request::State::kGranted) return {};
  return std::unexpected(request.error().as(Code::kDiskFull));
}

void Ledger::Claim::trim() {
  const std::scoped_lock lock(ledger_.mutex_);
  resize(written_ + writing_);
  ledger_.settle();
}

Result<> Ledger::Claim::use(std::uint64_t end, const std::function<Result<>()>& write) {
  std::unique_lock lock(ledger_.mutex_);
  resize(std::max(granted_, to_signed(end)));
  writing_ = std::max<Bytes>(to_signed(end) - written_, 0);
  ledger_.writing_ += writing_;
  lock.unlock();
  Result<> result = write();
  lock.lock();
  const Bytes bytes = std::exchange(writing_, 0);
  written_ += bytes;
  ledger_.writing_ -= bytes;
  ledger_.reserved_ -= bytes;
  ledger_.free_ -= bytes;
  ledger_.ever_written_ += bytes;
  return result;
}

Hold Ledger::Claim::place(const Digest& digest) {
  const std::scoped_lock lock(ledger_.mutex_);
  const Bytes bytes = end();
  ledger_.forget(digest);
  if (ledger_.expects_surveys_) ledger_.unsurveyed_ += bytes;
  if (ledger_.expects_surveys_ && reserve_ == Reserve::kHalf && ledger_.fetched_.size() < kFetchedMax) {
    ledger_.fetched_.emplace(digest, std::pair(bytes, ledger_.surveys_begun_));
    ledger_.fetched_bytes_ += bytes;
  }
  // Whoever has opened the name since the rename has this file.
  std::shared_ptr<File>& file = ledger_.open_[digest];
  if (file == nullptr) file = std::make_shared<File>();
  Hold held = ledger_.hold(digest, file);
  ledger_.settle();
  return held;
}

void Ledger::Claim::discard() {
  const std::scoped_lock lock(ledger_.mutex_);
  const Bytes bytes = end();
  discarded_ += bytes;
  ledger_.unlinking_ += bytes;
}

// Requests.

Ledger::Request::Request(Ledger& ledger, Wish wish, std::function<void()> on_change)
    : ledger_(ledger), wish_(wish), bytes_(to_signed(wish.bytes)), on_change_(std::move(on_change)) {
  const std::scoped_lock lock(ledger_.mutex_);
  surveys_before_ = ledger_.surveys_begun_;
  freed_seen_ = ledger_.ever_freed_;
  const Bytes spare = ledger_.unpromised() - bytes_;
  if (wish.reserve == Reserve::kUsed || (ledger_.queue_.empty() && spare >= ledger_.reserve_)) {
    ledger_.grant(*this, spare);
    return;
  }
  ledger_.queue_.push_back(this);
  ledger_.settle();
}

Ledger::Request::~Request() {
  const std::scoped_lock lock(ledger_.mutex_);
  if (std::erase(ledger_.queue_, this) > 0) ledger_.settle();
}

Ledger::Request::State Ledger::Request::state() const {
  const std::scoped_lock lock(ledger_.mutex_);
  return state_;
}

bool Ledger::Request::has_advanced() {
  const std::scoped_lock lock(ledger_.mutex_);
  return std::exchange(freed_seen_, ledger_.ever_freed_) != ledger_.ever_freed_ && state_ == State::kAdmitted;
}

Error Ledger::Request::error() const {
  const std::scoped_lock lock(ledger_.mutex_);
  const Stock stock = ledger_.stock();
  const std::string facts = fmt::format(
      "not enough disk space for {}: {} are free, {} promised to uploads, {} evictable and {} cached but in use, and "
      "blobs.reserve is {}",
      size_text(bytes_), size_text(ledger_.free_), size_text(ledger_.reserved_), size_text(stock.idle),
      size_text(stock.busy), size_text(ledger_.reserve_));
  if (state_ == State::kRefused) return {Code::kDiskFull, facts + "; free some space, unpin images or add disks"};
  if (state_ == State::kBlocked && !ledger_.survey_.is_partial)
    return {Code::kDiskFull, facts + "; retry when the running pulls have ended"};
  return {Code::kUnavailable, facts + "; eviction is not making progress, see `kraken status`"};
}

}  // namespace kraken::blob
