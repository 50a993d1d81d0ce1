#include "src/node/blobs/upkeep/disk.h"

#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/net/deadline.h"

namespace kraken::blobs {
namespace {

constexpr Duration kDiskQueryTimeout = std::chrono::seconds(1);
constexpr std::uint64_t kAheadBytes = 32 << 20;  // of a body of unknown length, so that it rarely has to ask

}  // namespace

class Disk::ReservingBody {
 public:
  ReservingBody(Disk& disk, std::shared_ptr<blob::Upload> upload, http::BodyReader body)
      : disk_(disk), upload_(std::move(upload)), body_(std::move(body)) {}

  net::Task<std::size_t> read(std::span<char> into) {
    KR_CO_TRY(const std::size_t got, co_await body_(into));
    end_ += got;
    if (end_ > reserved_) {
      KR_CO_CHECK(co_await disk_.reserve(upload_, end_, kAheadBytes));
      reserved_ = upload_->claim().bytes();
    }
    co_return got;
  }

 private:
  Disk& disk_;
  const std::shared_ptr<blob::Upload> upload_;
  const http::BodyReader body_;
  std::uint64_t end_ = upload_->bytes();
  std::uint64_t reserved_ = end_;
};

void Disk::note_push(MonotonicTime began) {
  if (!is_short_ && !evicts_) push_load_ += (system_clock().monotonic() - began).count();
}

std::string Disk::failure() const {
  const std::scoped_lock lock(mutex_);
  return failure_;
}

net::Task<void> Disk::probe() {
  const auto written = co_await file_pool_.run([this] { return store_.check_writable(); });
  if (!written && written.error().code != Code::kIo) co_return written;
  const std::scoped_lock lock(mutex_);
  if (!written && failure_.empty()) log::error("blobs.disk_failed", "error=\"{}\"", written.error().detail);
  failure_ = written ? "" : written.error().detail;
  if (written) co_return written;
  co_return fail(Code::kDiskFull, "the blob disk of {} has failed: {}", options_.self, failure_);
}

net::Task<void> Disk::measure() {
  if (!failure().empty()) KR_CO_CHECK(co_await probe());
  const auto measured = co_await file_pool_.run([this] { return ledger_.correct(); });
  if (!measured && measured.error().code == Code::kIo) KR_CO_CHECK(co_await probe());
  co_return measured;
}

net::Task<void> Disk::await(blob::Ledger::Wish wish) {
  using enum blob::Ledger::Request::State;
  if (wish.reserve != blob::Reserve::kUsed || !failure().empty()) KR_CO_CHECK(co_await measure());
  blob::Ledger::Request request(ledger_, wish, [this] { demand_.notify(); });
  if (request.state() == kUnsure) demand_.notify();
  for (MonotonicTime deadline = system_clock().monotonic() + kPatience;;) {
    const std::uint64_t seen = demand_.version();
    const auto state = request.state();
    if (state == kGranted) co_return Result<>();
    const MonotonicTime now = system_clock().monotonic();
    if (request.has_advanced()) deadline = now + kPatience;
    if (state == kRefused || now >= deadline) co_return std::unexpected(request.error().within(options_.self));
    const auto waited = co_await demand_.wait(seen, deadline - now);
    if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  }
}

net::Task<std::shared_ptr<blob::Upload>> Disk::create_upload(std::string name, std::uint64_t bytes,
                                                             blob::Reserve reserve) {
  auto claim = std::make_unique<blob::Ledger::Claim>(ledger_, reserve);
  if (bytes > 0) KR_CO_CHECK(co_await await({.claim = claim.get(), .reserve = reserve, .bytes = bytes}));
  auto made = co_await file_pool_.run([&] { return store_.create_claimed(name, std::move(claim)); });
  if (made) co_return shared(*std::move(made));
  KR_CO_CHECK(co_await probe());
  co_return std::unexpected(std::move(made).error());
}

net::Task<void> Disk::reserve(std::shared_ptr<blob::Upload> upload, std::uint64_t bytes, std::uint64_t ahead_bytes) {
  blob::Ledger::Claim& claim = upload->claim();
  const std::uint64_t granted = claim.bytes();
  if (bytes <= granted) co_return Result<>();
  co_return co_await await({&claim, claim.reserve(), bytes - granted, ahead_bytes});
}

http::BodyReader Disk::reserving(std::shared_ptr<blob::Upload> upload, http::BodyReader body) {
  return std::bind_front(&ReservingBody::read,
                         std::make_shared<ReservingBody>(*this, std::move(upload), std::move(body)));
}

net::Task<void> Disk::stop_seeding(std::vector<Digest> digests) {
  if (digests.empty() || !resources_.stop_seeding) co_return Result<>();
  co_return co_await resources_.stop_seeding(std::move(digests));
}

net::Task<bool> Disk::has_room_here() {
  auto measured = co_await measure();
  if (!measured && measured.error().code != Code::kDiskFull) co_return std::unexpected(std::move(measured).error());
  co_return measured.has_value() && ledger_.takes_pushes();
}

void Disk::publish_usage() const {
  const blob::Ledger::Usage usage = ledger_.usage();
  const std::pair<const char*, std::uint64_t> uses[] = {{"required", usage.required},
                                                        {"pinned", usage.pinned},
                                                        {"evictable", usage.evictable},
                                                        {"open", usage.open},
                                                        {"reserved", usage.reserved}};
  for (const auto& [use, bytes] : uses)
    metrics::gauge("kraken_blobs_disk_bytes", "Bytes of the blob disk by use, as far as eviction has classified them",
                   {{"use", use}})
        .set(static_cast<double>(bytes));
}

net::Task<std::string> Disk::room_elsewhere() {
  std::string others;
  for (const ring::Member& member : ring_.get()->members()) {
    if (member.label == options_.self) continue;
    const auto room = co_await net::with_deadline(kDiskQueryTimeout, peers_.look(member.label));
    if (!room && room.error().code == Code::kCancelled) co_return std::unexpected(room.error());
    if (room && !room->is_full) co_return member.label;
    others += fmt::format(", {} {}", member.label, room ? "is full" : "is unreachable");
  }
  if (const std::string why = failure(); !why.empty())
    co_return fail(Code::kDiskFull, "no node can store an upload: the disk of {} has failed ({}){}", options_.self, why,
                   others);
  co_return fail(Code::kDiskFull, "no node has space for an upload: free space on {} is below blobs.reserve{}",
                 options_.self, others);
}

net::Task<void> Disk::check_room() {
  if (const auto probed = co_await probe(); !probed && probed.error().code == Code::kCancelled) co_return probed;
  const auto here = co_await has_room_here();
  is_short_ = !ledger_.has_free(options_.short_of_space_bytes);
  publish_usage();
  Room room = Room::kHere;
  if (here && !*here) {
    const auto other = co_await room_elsewhere();
    if (!other && other.error().code == Code::kCancelled) co_return std::unexpected(other.error());
    room = other ? Room::kElsewhere : Room::kNowhere;
  }
  if (room_.exchange(room) != room)
    log::warn("blobs.room", "full={} {}", room != Room::kHere,
              room == Room::kHere        ? "This node accepts uploads"
              : room == Room::kElsewhere ? "Uploads to this node are forwarded to other nodes"
                                         : "No node has free space; uploads are rejected");
  co_return Result<>();
}

}  // namespace kraken::blobs
