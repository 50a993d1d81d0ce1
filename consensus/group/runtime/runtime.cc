#include "consensus/group/runtime/runtime.h"

#include <algorithm>
#include <future>

namespace kraken::group {
namespace {

std::size_t own_index(const NodeOptions& options) {
  return static_cast<std::size_t>(std::ranges::find(options.members, options.label, &Member::label) -
                                  options.members.begin());
}

}  // namespace

Runtime::Runtime(const NodeOptions& options, StateMachine& machine, kv::Store& store, const LoadedIdentity& loaded)
    : clock_(options.clock ? *options.clock : system_clock()),
      machine_(machine, [this](SystemState state) { engine_.on_system_state(std::move(state)); }),
      disk_guard_({.folder = options.folder,
                   .reserve_bytes = options.limits.disk_reserve_bytes,
                   .ballast_bytes = options.limits.ballast_bytes}),
      snapshots_(store, {.folder = options.folder.empty() ? options.folder : options.folder / "snapshots",
                         .rate = options.limits.snapshot_rate,
                         .certificates = options.certificates}),
      writer_(store, clock_, [this](LogWriter::Durable durable) { engine_.on_persisted(std::move(durable)); }),
      applier_(store, machine_, options.shards,
               [this](std::vector<Applier::Done> done) { engine_.on_applied(std::move(done)); }),
      transport_(loop_, options.members, own_index(options), options.timings, options.limits.send_queue_bytes,
                 transport_callbacks(), options.certificates),
      engine_({.clock = clock_,
               .scheduler = *this,
               .store = store,
               .log = writer_,
               .applier = applier_,
               .network = transport_,
               .snapshots = snapshots_,
               .workers = *this},
              options, {}, loaded, random_seed()) {}

Transport::Callbacks Runtime::transport_callbacks() {
  return {
      .hello = [this](std::size_t peer, Hello::Purpose purpose) { return engine_.admission().hello(peer, purpose); },
      .greet = [this](Hello hello) { return greet(std::move(hello)); },
      .welcomed = [this](std::size_t peer, Welcome welcome) { return welcomed(peer, std::move(welcome)); },
      .frame = [this](std::size_t peer, FrameKind kind,
                      std::string_view payload) { return engine_.on_frame(peer, kind, payload); },
      .up = [this](std::size_t peer) { engine_.on_peer_up(peer); },
      .down = [this](std::size_t peer) { engine_.on_peer_down(peer); },
      .snapshot = [this](net::Stream stream,
                         std::string rest) { snapshots_.serve(std::move(stream), std::move(rest)); }};
}

net::Task<Welcome> Runtime::greet(Hello hello) {
  const auto response = std::make_shared<Welcome>();
  const auto begin = [&](const PendingPtr& pending) {
    engine_.admission().on_hello(hello, [pending, response](Welcome welcome) {
      *response = std::move(welcome);
      complete(pending, std::string());
    });
  };
  KR_CO_CHECK(co_await wait(MonotonicTime::max(), begin));
  co_return std::move(*response);
}

net::Task<void> Runtime::welcomed(std::size_t peer, Welcome welcome) {
  const auto begin = [&](const PendingPtr& pending) {
    engine_.admission().on_welcome(peer, welcome, [pending](const Result<>& checked) {
      complete(pending, checked ? Result<std::string>() : std::unexpected(checked.error()));
    });
  };
  KR_CO_CHECK(co_await wait(MonotonicTime::max(), begin));
  co_return Result<>{};
}

Result<> Runtime::start(net::Acceptor acceptor) {
  KR_CHECK(engine_.start());
  engine_.context().post([this, listener = std::move(acceptor)]() mutable { transport_.start(std::move(listener)); });
  return {};
}

void Runtime::wake() {
  loop_.post([this] { engine_.turn(); });
}

void Runtime::wake_after(Duration delay) {
  timer_.expires_after(delay);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error) engine_.on_timer();
  });
}

bool Runtime::on_loop(const std::function<void()>& work) {
  if (loop_.is_current()) {
    work();
    return true;
  }
  std::promise<void> ran;
  const bool queued = engine_.context().submit([&] {
    work();
    ran.set_value();
  });
  if (queued) ran.get_future().wait();
  return queued;
}

void Runtime::drain() {
  for (int poll = 0; poll < 100; ++poll) {
    std::size_t led = 0;
    on_loop([&] { led = engine_.health().drain(poll % 25 == 0); });
    if (led == 0) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  on_loop([this] { engine_.health().finish_drain(); });
}

void Runtime::stop(bool hand_off, bool drop) {
  if (stopped_.exchange(true)) return;
  if (drop) writer_.stop(true);
  if (hand_off) drain();
  on_loop([this] { engine_.stop(); });
  transport_.stop_and_wait();
  snapshots_.stop();
  engine_.context().close();
  loop_.stop();
  loop_.join();
  engine_.turn();  // for callers who submitted work just before close()
  repairer_.stop();
  readers_.stop();
  writer_.stop(drop);
  applier_.stop(drop);
}

}  // namespace kraken::group
