#include "consensus/group/runtime/transport.h"

#include <boost/asio/write.hpp>

#include <algorithm>
#include <deque>

#include "consensus/group/counters.h"
#include "consensus/group/runtime/tls_links.h"
#include "src/base/assert.h"
#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/net/dial.h"
#include "src/net/io.h"

namespace kraken::group {
namespace {

constexpr Duration kDial = std::chrono::seconds(1);
constexpr Duration kHandshake = std::chrono::seconds(5);
constexpr std::size_t kSocketReadBytes = std::size_t{64} << 10;
constexpr Duration kUnacknowledged = std::chrono::seconds(3);  // then a link is dialled anew: a new connection has no backoff
constexpr std::size_t kHandshakeBytesMax = kShownRingMax + (std::size_t{64} << 10);
constexpr std::size_t kHandshakesMax = 64;  // connections that have not said who they are

}  // namespace

struct Transport::Inbound {
  explicit Inbound(net::Stream from) : stream(std::move(from)) {}
  void close() {
    boost::system::error_code ignored;
    stream.socket().close(ignored);
  }
  net::Stream stream;
  std::size_t peer = 0;
};

Transport::Transport(net::Loop& loop, std::vector<Member> members, std::size_t self, Timings timings,
                     std::size_t queue_bytes, Callbacks callbacks, std::shared_ptr<const net::Certificates> certificates)
    : loop_(loop), self_(self), timings_(timings), queue_bytes_(queue_bytes), callbacks_(std::move(callbacks)),
      certificates_(std::move(certificates)),
      scope_(loop.executor()) {
  for (Member& member : members) peers_.push_back(std::make_unique<Peer>(std::move(member)));
}

Transport::~Transport() = default;

void Transport::start(net::Acceptor acceptor) {
  acceptor_ = std::move(acceptor);
  scope_.spawn("raft.accept", accept_all());
  started_ = true;
  for (std::size_t peer = 0; peer < peers_.size(); ++peer)
    if (peer != self_) scope_.spawn("raft.connect", keep(peer));
}

std::size_t Transport::add(Member member) {
  peers_.push_back(std::make_unique<Peer>(std::move(member)));
  const std::size_t peer = peers_.size() - 1;
  if (started_ && !stopping_) scope_.spawn("raft.connect", keep(peer));
  return peer;
}

void Transport::set_addresses(std::size_t peer, std::vector<Member> addresses) {
  Peer& state = *peers_[peer];
  state.addresses = std::move(addresses);
  const auto good = std::ranges::find(state.addresses, state.member);
  state.next_address = good == state.addresses.end() ? 0 : static_cast<std::size_t>(good - state.addresses.begin());
}

/// False after the last one: then it is time for a pause.
bool Transport::try_next_address(Peer& peer) {
  if (++peer.next_address < peer.addresses.size()) return true;
  peer.next_address = 0;
  return false;
}

void Transport::stop_and_wait() {
  loop_.post([this] {
    stopping_ = true;
    acceptor_.close();
    boost::system::error_code ignored;
    for (const auto& peer : peers_) {
      if (peer->stream) peer->stream->socket().close(ignored);
      if (peer->inbound) peer->inbound->close();
    }
  });
  scope_.stop_and_wait();
}

net::Task<void> Transport::accept_all() {
  for (;;) {
    auto socket = co_await acceptor_.accept(loop_.executor());
    if (socket) {
      if (scope_.size() < kHandshakesMax + 4 * peers_.size()) scope_.spawn("raft.inbound", serve(std::move(*socket)));
      continue;
    }
    if (socket.error().code == Code::kCancelled || stopping_) co_return Result<>{};
    log::warn("raft.accept", "error=\"{}\"", socket.error().to_string());
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(100)));
  }
}

net::Task<OwnedFrame> read_frame(net::Stream& stream, std::string& buffer, Duration timeout) {
  net::Watchdog watchdog(stream.socket());
  watchdog.arm(timeout);
  std::string chunk(4096, '\0');
  for (;;) {
    KR_CO_TRY(const std::optional<Frame> frame, next_frame(buffer));
    if (frame) {
      OwnedFrame owned{.kind = frame->kind, .payload = std::string(frame->payload)};
      buffer.erase(0, frame->used);
      co_return owned;
    }
    // Whoever has not shaken hands sends nothing long.
    if (buffer.size() > kHandshakeBytesMax) co_return fail(Code::kProtocol, "the handshake is larger than {} bytes", kHandshakeBytesMax);
    KR_CO_TRY(const std::size_t got, co_await net::read_some(stream, chunk, &watchdog));
    buffer.append(chunk, 0, got);
  }
}

net::Task<void> Transport::serve(net::Socket socket) {
  net::Stream stream(std::move(socket));
  KR_CO_CHECK(co_await begin_tls(certificates_.get(), stream));
  std::string buffer;
  KR_CO_TRY(const OwnedFrame first, co_await read_frame(stream, buffer, kHandshake));
  if (first.kind != FrameKind::kHello) co_return fail(Code::kProtocol, "the first frame is not a hello frame");
  KR_CO_TRY(const Hello hello, decode_hello(first.payload));
  Welcome welcome;
  welcome.reason = objection_to(certificates_.get(), stream, hello.from);
  if (welcome.reason.empty()) {
    KR_CO_TRY(welcome, co_await callbacks_.greet(hello));
  } else {
    log::warn("raft.refuse", "from={} reason=\"{}\"", hello.from, welcome.reason);
  }
  std::string answer;
  append_frame(FrameKind::kWelcome, encode(welcome), answer);
  {
    net::Watchdog watchdog(stream.socket());
    watchdog.arm(kHandshake);
    KR_CO_CHECK(co_await net::write_all(stream, answer, &watchdog));
  }
  const auto known = std::ranges::find_if(peers_, [&](const auto& peer) { return peer->member.label == hello.from; });
  if (!welcome.accepted || known == peers_.end()) co_return Result<>{};
  if (hello.purpose == Hello::Purpose::kSnapshot) {
    callbacks_.snapshot(std::move(stream), std::move(buffer));
    co_return Result<>{};
  }
  const auto peer = static_cast<std::size_t>(known - peers_.begin());
  auto inbound = std::make_shared<Inbound>(std::move(stream));
  inbound->peer = peer;
  drop_inbound(peer);
  peers_[peer]->inbound = inbound;
  if (!peers_[peer]->up) peers_[peer]->dialled.notify();
  auto ended = co_await read_frames(inbound, std::move(buffer));
  inbound->close();
  if (peers_[peer]->inbound == inbound) {
    peers_[peer]->inbound.reset();
    if (!stopping_) callbacks_.down(peer);
  }
  if (!ended && ended.error().code == Code::kProtocol)
    co_return std::unexpected(std::move(ended).error().within("from " + hello.from));
  co_return Result<>{};
}

net::Task<void> Transport::read_frames(std::shared_ptr<Inbound> inbound, std::string buffer) {
  Peer& peer = *peers_[inbound->peer];
  std::size_t filled = buffer.size();
  buffer.resize(std::max(kSocketReadBytes, filled));
  std::size_t begin = 0;
  for (;;) {
    for (;;) {
      KR_CO_TRY(const std::optional<Frame> frame, next_frame(std::string_view(buffer).substr(begin, filled - begin)));
      if (!frame) break;
      KR_CO_CHECK(callbacks_.frame(inbound->peer, frame->kind, frame->payload));
      begin += frame->used;
    }
    if (begin == filled) {
      begin = filled = 0;
      if (buffer.size() > 4 * kSocketReadBytes) {
        buffer.resize(kSocketReadBytes);
        buffer.shrink_to_fit();
      }
    } else if (begin > 0) {
      std::copy(buffer.begin() + static_cast<std::ptrdiff_t>(begin), buffer.begin() + static_cast<std::ptrdiff_t>(filled),
                buffer.begin());
      filled -= begin;
      begin = 0;
    }
    // next_frame has checked the length that a header names.
    if (filled == buffer.size()) buffer.resize(std::min(buffer.size() * 2, kFrameHeaderBytes + kFrameBytesMax));
    KR_CO_TRY(const std::size_t got,
              co_await net::read_some(inbound->stream, std::span(buffer).subspan(filled)));
    filled += got;
    counters().received_bytes.add(static_cast<double>(got));
    peer.heard = system_clock().monotonic();
  }
}

void Transport::drop_inbound(std::size_t peer) {
  const auto old = std::move(peers_[peer]->inbound);
  peers_[peer]->inbound.reset();
  if (old) old->close();
}

void Transport::drop_outbound(std::size_t peer) {
  boost::system::error_code ignored;
  if (peers_[peer]->stream) peers_[peer]->stream->socket().close(ignored);
}

net::Task<void> Transport::keep(std::size_t peer) {
  Duration pause = timings_.redial_min;
  while (!stopping_) {
    Peer& state = *peers_[peer];
    const MonotonicTime began = system_clock().monotonic();
    const std::uint64_t seen = state.dialled.version();
    auto ended = co_await connect(peer);
    const bool stood = state.up;
    state.up = false;
    state.stream.reset();
    state.queue.clear();
    state.queued = 0;
    if (stopping_) break;
    if (stood) callbacks_.down(peer);
    if (!ended && ended.error().code == Code::kDenied) note_refused(peer, ended.error().detail);
    if (!stood && try_next_address(state)) continue;
    if (stood && system_clock().monotonic() - began > timings_.redial_max) pause = timings_.redial_min;
    const auto dialled = co_await state.dialled.wait(seen, pause);
    if (!dialled && dialled.error().code == Code::kCancelled) break;
    pause = dialled ? timings_.redial_min : Backoff{timings_.redial_min, timings_.redial_max}.next(pause);
  }
  co_return Result<>{};
}

/// Until the connection ends; the error says why.
net::Task<void> Transport::connect(std::size_t peer) {
  Peer& state = *peers_[peer];
  state.tried = state.addresses.empty() ? state.member : state.addresses[state.next_address];
  const Member to = state.tried;
  KR_CO_TRY(net::Stream dialled, co_await dial(certificates_.get(), to, kDial));
  net::limit_unacknowledged(dialled.socket(), kUnacknowledged);
  const auto stream = std::make_shared<net::Stream>(std::move(dialled));
  std::string hello;
  append_frame(FrameKind::kHello, encode(callbacks_.hello(peer, Hello::Purpose::kRaft)), hello);
  std::string buffer;
  {
    net::Watchdog watchdog(stream->socket());
    watchdog.arm(kHandshake);
    KR_CO_CHECK(co_await net::write_all(*stream, hello, &watchdog));
  }
  KR_CO_TRY(const OwnedFrame answer, co_await read_frame(*stream, buffer, kHandshake));
  if (answer.kind != FrameKind::kWelcome) co_return fail(Code::kProtocol, "the first response is not a welcome frame");
  KR_CO_TRY(const Welcome welcome, decode_welcome(answer.payload));
  KR_CO_CHECK(co_await callbacks_.welcomed(peer, welcome));
  if (stopping_) co_return fail(Code::kCancelled, "stopping");
  state.refused.clear();
  state.member = to;
  state.stream = stream;
  state.writing = false;
  state.up = true;
  callbacks_.up(peer);
  // Nothing is ever sent back on this connection; reading finds out when it ends.
  std::string nothing(16, '\0');
  KR_CO_CHECK(co_await net::read_some(*stream, nothing));
  co_return fail(Code::kProtocol, "unexpected data on a send-only connection");
}

void Transport::note_refused(std::size_t peer, const std::string& why) {
  Peer& state = *peers_[peer];
  if (state.refused == why) return;
  state.refused = why;
  log::error("raft.refused", "peer={} {}", state.member.label, why);
}

bool Transport::send(std::size_t peer, std::string frames, bool droppable) {
  Peer& state = *peers_[peer];
  if (!state.up) return false;
  state.queued += frames.size();
  state.queue.push_back({std::move(frames), droppable});
  if (state.queued <= queue_bytes_) return true;
  // Newest first: a heartbeat is encoded as the difference to earlier ones, and would be misread without them.
  for (auto chunk = state.queue.end(); chunk != state.queue.begin() && state.queued > queue_bytes_;) {
    --chunk;
    if (!chunk->droppable && state.queued <= 2 * queue_bytes_) continue;
    state.queued -= chunk->bytes.size();
    chunk = state.queue.erase(chunk);
    counters().dropped_chunks.add();
  }
  return false;
}

void Transport::flush(std::size_t peer) {
  Peer& state = *peers_[peer];
  if (state.up && !state.writing && !state.queue.empty()) write(peer);
}

struct Transport::Write {
  std::shared_ptr<net::Stream> stream;
  std::vector<std::string> chunks;
  std::size_t bytes = 0;
};

void Transport::write(std::size_t peer) {
  Peer& state = *peers_[peer];
  state.writing = true;
  auto out = std::make_shared<Write>();
  out->stream = state.stream;
  while (!state.queue.empty() && out->chunks.size() < 32) {
    out->bytes += state.queue.front().bytes.size();
    out->chunks.push_back(std::move(state.queue.front().bytes));
    state.queue.pop_front();
  }
  if (out->stream->has_tls()) return scope_.spawn("raft.write", write_secure(peer, out));
  std::vector<boost::asio::const_buffer> buffers;
  buffers.reserve(out->chunks.size());
  for (const std::string& chunk : out->chunks) buffers.emplace_back(chunk.data(), chunk.size());
  boost::asio::async_write(out->stream->socket(), buffers, [this, peer, out](const boost::system::error_code& ec, std::size_t) { written(peer, *out, !ec); });
}

net::Task<void> Transport::write_secure(std::size_t peer, std::shared_ptr<Write> out) {
  std::string joined;  // so that short frames share a record
  joined.reserve(out->bytes);
  for (const std::string& chunk : out->chunks) joined += chunk;
  const auto wrote = co_await net::write_all(*out->stream, joined);
  written(peer, *out, wrote.has_value());
  co_return Result<>{};
}

void Transport::written(std::size_t peer, const Write& out, bool is_good) {
  Peer& after = *peers_[peer];
  if (after.stream != out.stream) return;  // of a connection that is gone
  after.queued -= std::min(after.queued, out.bytes);
  after.writing = false;
  counters().sent_bytes.add(static_cast<double>(out.bytes));
  if (!is_good) {
    boost::system::error_code ignored;
    out.stream->socket().close(ignored);  // the reading side ends and dials again
    return;
  }
  flush(peer);
}

}  // namespace kraken::group
