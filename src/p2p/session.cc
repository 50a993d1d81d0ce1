#include "src/p2p/session.h"

#include <algorithm>
#include <utility>

#include "src/base/rng.h"
#include "src/p2p/context.h"

namespace kraken::p2p {

Session::Session(std::shared_ptr<Torrent> torrent, Purpose purpose, const SchedulerOptions& options,
                 net::FilePool& pool, std::shared_ptr<Agenda> agenda)
    : agenda_(std::move(agenda)),
      torrent_(std::move(torrent)),
      ns_(std::move(purpose.ns)),
      first_name_(purpose.name),
      place_(purpose.place),
      is_download_(purpose.download && !torrent_->finished() && !torrent_->is_source()),
      is_hashed_(is_download_ && purpose.info && purpose.info->is_hashed()),
      info_(is_hashed_ ? *std::move(purpose.info) : TorrentInfo{}),
      writer_(is_download_ ? std::make_shared<net::Strand>(pool) : nullptr),
      swarm_(options.tuning.swarm, options.peer_id, is_hashed_ ? Bitfield(metainfo().piece_count()) : torrent_->have(),
             torrent_->finished(), is_download_, random_seed()) {
  verification.unchecked = is_hashed_ ? torrent_->have() : Bitfield(metainfo().piece_count());
  verification.has_unproven_pieces = swarm_.have().count() > 0;
  if (!swarm_.is_verified()) announces.capability = torrent_->capability();
  retune(options.tuning);
  note_growth();
}

void Session::open(const std::set<PeerId>& suspects) {
  if (!is_hashed_)
    for (const PeerId& peer : suspects) swarm_.ban(peer);
  swarm_.want(now(), Bitfield(metainfo().piece_count()));
  if (torrent_->is_source()) swarm_.start_as_source(now());
  if (is_download_) swarm_.start(now());
  readers.left_at = now();
  report_.has_opened = true;
  note_progress();
}

void Session::link_added(swarm::ConnectionId id, LinkPtr link) {
  links_[id] = std::move(link);
  has_links_ = true;
  note_use();
  report();
}

void Session::link_removed(swarm::ConnectionId id) {
  links_.erase(id);
  has_links_ = !links_.empty();
  note_use();
  steer().disconnected(now(), id);
}

void Session::bytes_arrived(swarm::ConnectionId id) {
  note_movement();
  swarm_.payload_progress(moved_at(), id);
}

void Session::pieces_arrived(const PeerInfo& from, swarm::ConnectionId id, PieceRun run) {
  if (!from.origin) verification.contributors.insert(from.peer_id);
  verification.has_unproven_pieces |= !from.origin;
  swarm_.piece_good(now(), id, run.first, run.count);
  note_progress();
}

void Session::fetch_ended(std::uint32_t piece, bool succeeded) {
  steer().fetch_ended(now(), piece, succeeded);
  if (!succeeded) return;
  note_movement();
  note_progress();
}

void Session::piece_checked(bool is_good) {
  const std::uint32_t piece = verification.unchecked.first_set(0);
  verification.unchecked.set(piece, false);
  if (is_good) swarm_.add_local(now(), piece);
  note_movement();
  note_progress();
}

Result<bool> Session::extend(TorrentInfo update) {
  const auto before = info_.growth;
  KR_CHECK(info_.extend(std::move(update)));
  if (info_.growth != before) infohash_ = info_.infohash();
  note_growth();
  changed_.notify();
  return info_.growth && info_.growth != before;
}

void Session::note_growth() {
  const std::uint64_t length = metainfo().length;
  bytes_at_source_ = info_.growth ? std::min(length, metainfo().piece_offset(info_.hashes_end())) : length;
}

void Session::rename(const Digest& name) {
  name_ = name;
  announces.renew_at = {};
}

void Session::announced(std::string error) {
  announces.error = std::move(error);
  if (!std::exchange(announces.has_announced, true)) changed_.notify();
}

void Session::reader_left(std::uint32_t reader) {
  readers.demands.erase(reader);
  readers.needs_plan = true;
  used_at_ = readers.left_at = now();
  swarm_.reader_at({}, reader, std::nullopt);
}

void Session::verified() {
  steer().verified(now());
  note_use();
  changed_.notify();
}

void Session::fail(Error error) {
  if (failure_) return;
  if (error.code == Code::kNotFound && !torrent_->is_source()) error.code = Code::kIo;  // a file, not the blob
  failure_ = std::move(error);
  abandoned_.request_stop();
  report_.has_ended = true;
  report();
  changed_.notify();
}

void Session::discard(Error error) {
  is_discarded_ = true;
  fail(std::move(error));
}

void Session::close(Error reason) {
  if (!failure_) is_download_ = false;
  fail(std::move(reason));
}

void Session::retune(const Tuning& tuning) {
  swarm_.options() = tuning.swarm;
  traffic.egress = TokenBucket(tuning.torrent_egress_bytes_per_second);
  traffic.ingress = TokenBucket(tuning.torrent_ingress_bytes_per_second);
}

void Session::note_use() { used_at_ = now(); }

void Session::note_satisfied() { progress_at_ = now(); }

void Session::note_movement() { moved_at_.store(now(), std::memory_order_relaxed); }

swarm::Swarm& Session::steer() {
  report();
  return swarm_;
}

Session::Report Session::take_report() {
  is_listed_ = false;
  report_.actions = swarm_.take();
  return std::exchange(report_, {});
}

void Session::report() {
  if (!std::exchange(is_listed_, true)) agenda_->add(shared_from_this());
}

void Session::note_progress() {
  progress_at_ = used_at_ = now();
  prefix_ = swarm_.have().first_missing(prefix_);
  prefix_bytes_ = std::min(metainfo().length, metainfo().piece_offset(prefix_));
  report();
  changed_.notify();
}

}  // namespace kraken::p2p
