#pragma once
// One connection of a Server: reads requests, runs their handlers, is their Exchange. Private to http/.
// Threads: its loop only, but for Core's atomics.

#include <boost/intrusive/list.hpp>

#include <array>
#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "http/client_outcomes.h"
#include "http/seats.h"
#include "http/server.h"
#include "http/wire.h"
#include "http/work_queue.h"
#include "src/base/metrics.h"
#include "src/base/rng.h"

namespace kraken::http {

/// A server's counters. The lookup by name happens once for each method and status.
class Probe {
 public:
  explicit Probe(std::string server);
  void request_done(Method method, int status, Duration took);
  void connection_opened() { connections_.add(1); }
  void connection_closed() { connections_.add(-1); }
  void connection_refused() { refused_.add(); }
  void handshake_failed() { handshakes_failed_.add(); }
  void handshake_done(bool is_resumed) { (is_resumed ? resumed_ : full_).add(); }
  void queued(Duration waited) { queue_seconds_.add(std::chrono::duration<double>(waited).count()); }
  void came_plain() { plain_.add(); }
  void answer_aborted() { aborted_.add(); }

 private:
    static constexpr std::size_t kStatuses = 600;
  metrics::Counter& requests(Method method, int status);
  std::string server_;
  std::array<std::atomic<metrics::Counter*>, (kMethods.size() + 1) * kStatuses> requests_{};
  metrics::Histogram& seconds_;
  metrics::Gauge& connections_;
  metrics::Counter& refused_;
  metrics::Counter& aborted_;
  metrics::Counter& handshakes_failed_;
  metrics::Counter& plain_;
  metrics::Counter& full_;
  metrics::Counter& resumed_;
  metrics::Counter& queue_seconds_;
};

/// What all connections of a server share.
struct Core {
  Core(net::FilePool& p, Router r, Limits l, ErrorWriter w, const std::string& name, Security s);
  net::FilePool& pool;
  const Router router;
  const Limits limits;
  const ErrorWriter error_writer;
  const Security security;
  Rules rules;  // the security's, after admission and with a place to wait
  Probe probe;
  ClientOutcomes* outcomes = nullptr;
  std::atomic<bool> stopping{false};
  std::atomic<std::size_t> connections{0};
  std::atomic<std::size_t> refusals{0};  // connections beyond the limit that are being told so
};

class Connection final : public Exchange, public boost::intrusive::list_base_hook<> {
 public:
  /// The connections of one loop, least recently used first; a connection enters and leaves itself.
  using Set = boost::intrusive::list<Connection>;

  /// `refused`: there are too many already, and its first request is answered so.
  Connection(Core& core, Set& set, net::Socket socket, bool refused);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() override;

  /// Until the connection is over.
  net::Task<void> serve();
  /// It has served a request, and waits for the next.
  bool is_between_requests() const { return idle_ && !fresh_ && !close_; }
  /// Ends now if it is between requests, else after this one.
  void close_if_idle();

  const RequestHead& request() const override { return head_; }
  net::Task<std::size_t> read(std::span<char> into) override;
  net::Task<std::string> read_all(std::size_t bytes_max) override;
  using Exchange::reply;
  net::Task<void> reply(int status, Headers headers, std::string body) override;
  net::Task<void> reply_file(int status, Headers headers, int fd, std::uint64_t offset, std::uint64_t length) override;
  net::Task<void> start(int status, Headers headers, std::optional<std::uint64_t> content_length) override;
  net::Task<void> delay_start(int status, Headers headers, std::uint64_t content_length) override;
  net::Task<void> write(std::string_view bytes) override;
  net::Task<void> write_file(int fd, std::uint64_t offset, std::uint64_t length) override;
  net::Task<void> finish() override;
  bool started() const override { return answer_.started; }

 private:
  struct AnswerState {
    bool started = false;
    bool is_delayed = false;
    bool finished = false;
    bool no_body = false;  // HEAD, 204, 304: what is written is dropped
    Framing framing = Framing::kNone;
    std::uint64_t remaining = 0;  // of kLength
    int status = 0;
  };

  net::Task<void> find_out_language();
  Duration patience() const;
  net::Task<void> wait_for_turn();
  void claim_seat();
  bool has_seat(std::uint64_t bytes) { return !seat_ || seat_->try_take(bytes); }
  net::Task<void> wait_for_seat();
  Result<> end_wait(MonotonicTime began);
  net::Task<void> read_head();
  Result<> parse_buffered(std::size_t& header_bytes);
  Result<> check_head();
  void take_target();
  void take_trace_id();
  void take_certificate();
  net::Task<void> handle();
  Router::Match route();
  net::Task<void> respond(Router::Match match);
  net::Task<void> answer_outcome(Result<> outcome);
  net::Task<void> answer_error(const Error& error);
  net::Task<void> refuse(int status, std::string text);
  net::Task<void> refuse_connection();
  net::Task<void> drain();
  net::Task<void> linger();
  bool can_drain() const;
  void begin_answer(int status, Headers& headers, Framing framing, std::uint64_t length);
  void abort();
  Result<> sent(Result<> written);
  void count_outcome(int status);
  void expect_progress(std::uint64_t unread_bytes);

  Core& core_;
  Set& set_;
  Wire wire_;
  WorkQueue& queue_ = WorkQueue::of(wire_.socket.get_executor());
  RequestHead head_;
  std::optional<Seat> seat_;  // from the request's authorization to the end of its response
  std::optional<MessageParser<true>> parser_;
  Body body_;
  AnswerState answer_;
  RequestEnd end_;
  const bool refused_;
  std::string remote_address_;
  std::uint16_t local_port_ = 0;
  Way way_;
  BodyBudget::Lease buffered_{*core_.limits.bodies};
  std::optional<Error> body_error_;  // what reading the body failed with
  int head_status_ = 0;              // what a request that cannot be read is answered with
  bool idle_ = false;
  bool fresh_ = true;     // no request has come yet
  bool reading_ = false;  // the handler has begun with the body
  bool close_ = false;
  bool serves_once_ = false;
  bool expects_continue_ = false;  // and has not got it
};

}  // namespace kraken::http
