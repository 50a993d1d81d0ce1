// The ledger against a model of a disk, under random requests, readers, evictions and writes by other programs.
// KRAKEN_SEED sets the first seed.

#include "storage/blob/ledger.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <list>
#include <map>

#include "src/base/number.h"
#include "src/base/rng.h"

namespace kraken::blob {
namespace {

using State = Ledger::Request::State;
using Size = std::int64_t;

std::uint64_t as_bytes(Size size) { return static_cast<std::uint64_t>(size); }

class DiskModel {
 public:
  explicit DiskModel(std::uint64_t seed) : rng_(seed) {
    while (free_bytes() > kTotal / 4 && rng_.chance(0.9))
      add_file(1 + below(kTotal / 6), static_cast<Kind>(rng_.below(3)));
    measure();
    ledger_->expect_surveys();
  }

  void run(int steps) {
    using Step = void (DiskModel::*)();
    static constexpr Step kSteps[] = {
        &DiskModel::request,      &DiskModel::request, &DiskModel::write,   &DiskModel::write,  &DiskModel::write,
        &DiskModel::evict,        &DiskModel::evict,   &DiskModel::evict,   &DiskModel::open,   &DiskModel::close,
        &DiskModel::write_beside, &DiskModel::abandon, &DiskModel::collect, &DiskModel::record, &DiskModel::write_back};
    for (int i = 0; i < steps && !testing::Test::HasFailure(); ++i) perform(kSteps[rng_.below(std::size(kSteps))]);
    while (!readers_.empty()) perform(&DiskModel::close);
    for (int i = 0; i < 2000 && !uploads_.empty() && !testing::Test::HasFailure(); ++i)
      for (const Step step : {&DiskModel::record, &DiskModel::evict, &DiskModel::write}) perform(step);
    EXPECT_TRUE(uploads_.empty()) << "a request waits although no blob is open";
    EXPECT_EQ(ledger_->usage().reserved, 0U);
  }

  std::map<State, int> reached;  // how often a request came into each state

 private:
  static constexpr Size kTotal = 1000;
  enum class Kind : std::uint8_t { kCached, kRequired, kPinned, kUnrecorded, kRemoved };
  struct StoredFile {
    Size size = 0;
    Kind kind = Kind::kCached;
  };
  struct Transfer {
    Size size = 0;
    Size written = 0;
    std::optional<State> state;
    std::unique_ptr<Ledger::Claim> claim;
    std::unique_ptr<Ledger::Request> request;
    bool is_fetch() const { return claim->reserve() == Reserve::kHalf; }
  };

  Size below(Size bound) { return static_cast<Size>(rng_.below(as_bytes(bound))); }
  Size some_size() { return 1 + below(rng_.chance(0.15) ? kTotal : kTotal / 6); }
  template <class Container>
  auto any_of(Container& all) {
    return all.empty() ? all.end() : std::next(all.begin(), below(std::ssize(all)));
  }
  Digest add_file(Size size, Kind kind) {
    const Digest digest = Digest::of(std::to_string(++serial_));
    files_[digest] = {size, kind};
    return digest;
  }

  // The truth.

  Size bytes_of(Kind kind) const {
    Size sum = 0;
    for (const auto& [digest, stored] : files_) sum += stored.kind == kind ? stored.size : 0;
    return sum;
  }
  Size free_bytes() const {
    Size left = kTotal - foreign_;
    for (const auto& [digest, stored] : files_) left -= stored.size;
    for (const Transfer& upload : uploads_) left -= upload.written;
    return left;
  }
  Size unpromised() const {
    Size left = free_bytes();
    for (const Transfer& upload : uploads_)
      if (upload.request->state() == State::kGranted) left -= upload.size - upload.written;
    return left;
  }
  /// What the request would leave above its floor if all cached content were gone.
  Size margin(const Transfer& asked) const {
    Size left = kTotal - foreign_ - bytes_of(Kind::kRequired) - bytes_of(Kind::kPinned) - asked.size;
    for (const Transfer& other : uploads_) {
      const State state = other.request->state();
      if (&other != &asked && !other.is_fetch() && (state == State::kGranted || state == State::kAdmitted))
        left -= other.size;
    }
    return left - (asked.is_fetch() ? reserve_ / 2 : reserve_);
  }

  // The properties.

  void perform(void (DiskModel::*step)()) {
    is_disturbed_ = false;
    (this->*step)();
    for (Transfer& upload : uploads_) check(upload);
    uploads_.remove_if([](const Transfer& upload) { return upload.state == State::kRefused; });
    const auto booked = static_cast<Size>(ledger_->usage().free);
    EXPECT_LE(booked, free_bytes());
    EXPECT_GE(booked, free_bytes() - doubt_);
  }

  void check(Transfer& upload) {
    const State state = upload.request->state();
    const std::optional<State> before = std::exchange(upload.state, state);
    if (before == state) return;
    ++reached[state];
    if (state == State::kRefused) EXPECT_LT(margin(upload), doubt_) << "a request that fits is refused";
    if (state == State::kAdmitted || state == State::kGranted)
      EXPECT_GE(margin(upload), 0) << "a request that cannot fit gets space";
    if (state == State::kGranted) EXPECT_GE(unpromised(), reserve_ / 2) << "space is promised twice";
    if (before == State::kAdmitted && !is_disturbed_) EXPECT_EQ(state, State::kGranted) << "evictions were in vain";
  }

  // The steps.

  void measure() {
    EXPECT_TRUE(ledger_->correct());
    doubt_ = bytes_of(Kind::kRemoved);
  }

  void request() {
    if (uploads_.size() == 6) return;
    const Reserve reserve = rng_.chance(0.7) ? Reserve::kHalf : Reserve::kKept;
    Transfer& upload = uploads_.emplace_back();
    upload.size = some_size();
    upload.claim = std::make_unique<Ledger::Claim>(*ledger_, reserve);
    const Ledger::Wish wish{upload.claim.get(), reserve, as_bytes(upload.size)};
    upload.request = std::make_unique<Ledger::Request>(*ledger_, wish);
  }

  void write() {
    const auto upload = any_of(uploads_);
    if (upload == uploads_.end() || upload->state != State::kGranted) return;
    const Size end = rng_.chance(0.5) ? upload->size : upload->written + below(upload->size - upload->written);
    const auto extend = [&] {
      upload->written = end;
      return rng_.chance(0.3) && doubt_ == 0 && bytes_of(Kind::kRemoved) == 0 ? ledger_->correct() : Result<>();
    };
    EXPECT_TRUE(upload->claim->use(as_bytes(end), extend));
    if (end < upload->size) return;
    upload->written = 0;
    std::ignore = upload->claim->place(add_file(end, upload->is_fetch() ? Kind::kUnrecorded : Kind::kRequired));
    uploads_.erase(upload);
  }

  void abandon() {
    const auto upload = any_of(uploads_);
    if (upload == uploads_.end() || rng_.chance(0.6)) return;
    upload->claim->discard();
    uploads_.erase(upload);
  }

  void record() {
    for (auto& [digest, stored] : files_)
      if (stored.kind == Kind::kUnrecorded) stored.kind = Kind::kCached;
  }

  /// Or an unpin. The ledger hears nothing of it.
  void write_back() {
    const auto stored = any_of(files_);
    if (are_surveys_lasting_ || ledger_->has_waiters() || stored == files_.end()) return;
    if (Kind& kind = stored->second.kind; kind == Kind::kRequired || kind == Kind::kPinned) kind = Kind::kCached;
  }

  void open() {
    const auto stored = any_of(files_);
    if (stored == files_.end() || stored->second.kind == Kind::kRemoved) return;
    is_disturbed_ = true;
    readers_.emplace(stored->first, ledger_->open(stored->first));
    ledger_->note_read(stored->first, WallTime(std::chrono::seconds(++serial_)));
  }

  void close() {
    const auto reader = any_of(readers_);
    if (reader == readers_.end()) return;
    const Digest digest = reader->first;
    if (readers_.count(digest) == 1 && files_.at(digest).kind == Kind::kRemoved) files_.erase(digest);
    readers_.erase(reader);
  }

  void remove(Digest digest) {
    const Hold removing = ledger_->remove(digest, as_bytes(files_.at(digest).size));
    files_.at(digest).kind = Kind::kRemoved;
    if (!readers_.contains(digest)) files_.erase(digest);
  }

  void collect() {
    const auto stored = any_of(files_);
    if (stored != files_.end() && stored->second.kind != Kind::kRemoved) remove(stored->first);
  }

  void write_beside() {
    is_disturbed_ = true;
    foreign_ += rng_.chance(0.5) ? -below(foreign_ + 1) : below(std::min(unpromised(), kTotal / 4) + 1);
    measure();
  }

  void survey() {
    Survey found = ledger_->begin_survey();
    for (const auto& [digest, stored] : files_) {
      if (stored.kind != Kind::kUnrecorded) found.unrecorded.erase(digest);
      if (stored.kind == Kind::kCached) found.add({.digest = digest, .bytes = as_bytes(stored.size)});
    }
    if (are_surveys_lasting_) found.current_until = MonotonicTime::max();
    ledger_->end_survey(std::move(found));
  }

  void evict() {
    const Ledger::Plan plan = ledger_->plan();
    if (plan.victims.empty()) {
      if (ledger_->has_waiters()) survey();
      return;
    }
    const auto is_admitted = [](const Transfer& upload) { return upload.state == State::kAdmitted; };
    EXPECT_TRUE(std::ranges::any_of(uploads_, is_admitted) || free_bytes() - doubt_ < reserve_) << "nobody needs space";
    for (const Cached& victim : plan.victims) {
      EXPECT_EQ(files_.at(victim.digest).kind, Kind::kCached);
      EXPECT_FALSE(readers_.contains(victim.digest)) << "an open blob is evicted";
    }
    remove(plan.victims.front().digest);
  }

  Result<file::DiskSpace> space() const {
    return file::DiskSpace{.total_bytes = as_bytes(kTotal), .available_bytes = as_bytes(free_bytes())};
  }

  Rng rng_;
  const Size reserve_ = 2 * below(200);
  const bool are_surveys_lasting_ = rng_.chance(0.5);
  const std::shared_ptr<Ledger> ledger_ = std::make_shared<Ledger>(as_bytes(reserve_), [this] { return space(); });
  std::map<Digest, StoredFile> files_;
  std::multimap<Digest, Hold> readers_;
  std::list<Transfer> uploads_;
  Size foreign_ = 0;
  /// A measurement cannot tell space that another program has freed from that of a removed file which is being closed.
  Size doubt_ = 0;
  bool is_disturbed_ = false;  // by a reader or another program, in this step
  int serial_ = 0;
};

TEST(LedgerModel, ARequestFailsOnlyIfItCannotFitAndThenEvictsNothing) {
  const char* const given = std::getenv("KRAKEN_SEED");
  const std::uint64_t first = given == nullptr ? 1 : parse_number<std::uint64_t>(given).value();
  std::map<State, int> reached;
  for (std::uint64_t seed = first; seed < first + 1000; ++seed) {
    DiskModel model(seed);
    model.run(150);
    ASSERT_FALSE(HasFailure()) << "KRAKEN_SEED=" << seed;
    for (const auto& [state, count] : model.reached) reached[state] += count;
  }
  for (const State state : {State::kGranted, State::kRefused, State::kUnsure, State::kAdmitted, State::kBlocked})
    EXPECT_GT(reached[state], 50) << "the model rarely reaches state " << static_cast<int>(state);
}

/// A disk of 100 bytes with a reserve of 20. Three cached blobs of 20 bytes were read in the order of their names.
class FullLedger : public testing::Test {
 protected:
  FullLedger() {
    EXPECT_TRUE(ledger_->correct());
    ledger_->expect_surveys();
    survey(3);
  }

  void survey(std::size_t listed_max) {
    Survey found = ledger_->begin_survey();
    found.listed_max = listed_max;
    found.current_until = MonotonicTime::max();
    for (int second = 0; const char* const name : {"a", "b", "c"})
      found.add({.read_at = WallTime(std::chrono::seconds(++second)), .digest = Digest::of(name), .bytes = 20});
    ledger_->end_survey(std::move(found));
  }
  Ledger::Wish push_of(std::uint64_t bytes) { return {&claim_, Reserve::kKept, bytes}; }

  const std::shared_ptr<Ledger> ledger_ = std::make_shared<Ledger>(
      20, []() -> Result<file::DiskSpace> { return file::DiskSpace{.total_bytes = 100, .available_bytes = 20}; });
  Ledger::Claim claim_{*ledger_, Reserve::kKept};
};

TEST_F(FullLedger, EvictsTheOldestClosedBlobAndNoMore) {
  const Hold reader = ledger_->open(Digest::of("a"));
  ledger_->note_read(Digest::of("b"), WallTime(std::chrono::seconds(9)));
  const Ledger::Request request(*ledger_, push_of(20));
  const Ledger::Plan plan = ledger_->plan();
  ASSERT_EQ(plan.victims.size(), 1U);
  EXPECT_EQ(plan.victims.front().digest, Digest::of("c"));
  EXPECT_EQ(plan.in_the_way, std::vector{Digest::of("a")});
}

TEST_F(FullLedger, CountsOnBlobsThatDoNotFitItsList) {
  survey(1);
  const Ledger::Request request(*ledger_, push_of(60));
  EXPECT_EQ(request.state(), State::kAdmitted);
  EXPECT_TRUE(ledger_->plan().needs_survey);
}

TEST_F(FullLedger, FreedSpaceGoesToTheRequestThatItWasEvictedFor) {
  Hold reader = ledger_->open(Digest::of("a"));
  const Ledger::Request blocked(*ledger_, push_of(55));
  Ledger::Claim small_claim(*ledger_, Reserve::kKept);
  const Ledger::Request admitted(*ledger_, {&small_claim, Reserve::kKept, 5});
  ASSERT_EQ(blocked.state(), State::kBlocked);
  ASSERT_EQ(admitted.state(), State::kAdmitted);
  reader.reset();
  std::ignore = ledger_->remove(Digest::of("b"), 20);
  EXPECT_EQ(admitted.state(), State::kGranted);
  EXPECT_EQ(blocked.state(), State::kAdmitted);
}

TEST_F(FullLedger, AManifestDoesNotWaitForTheEvictionsOfLayers) {
  const Ledger::Request layer(*ledger_, push_of(40));
  Ledger::Claim manifest(*ledger_, Reserve::kHalf);
  EXPECT_EQ(Ledger::Request(*ledger_, {&manifest, Reserve::kHalf, 1}).state(), State::kGranted);
  EXPECT_EQ(layer.state(), State::kAdmitted);
  for (const char* const name : {"a", "b"}) std::ignore = ledger_->remove(Digest::of(name), 20);
  EXPECT_EQ(ledger_->plan().victims.size(), 1U) << "one more blob goes for the manifest's byte";
}

TEST_F(FullLedger, EvictionRestoresWhatAManifestTookOfTheReserve) {
  Ledger::Claim manifest(*ledger_, Reserve::kHalf);
  ASSERT_TRUE(manifest.grow(1));
  ASSERT_TRUE(manifest.use(1, [] { return Result<>(); }));
  EXPECT_EQ(ledger_->plan().victims.size(), 1U);
}

TEST_F(FullLedger, AQuestionEvictsNothing) {
  EXPECT_EQ(Ledger::Request(*ledger_, {.bytes = 60}).state(), State::kGranted);
  EXPECT_EQ(Ledger::Request(*ledger_, {.bytes = 61}).state(), State::kRefused);
  EXPECT_EQ(Ledger::Request(*ledger_, {.bytes = UINT64_MAX}).state(), State::kRefused);
  EXPECT_TRUE(ledger_->plan().victims.empty());
}

TEST_F(FullLedger, PinsMayTakeHalfOfWhatRequiredContentLeaves) { EXPECT_EQ(ledger_->pin_budget(), 30U); }

}  // namespace
}  // namespace kraken::blob
