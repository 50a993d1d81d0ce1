#include "storage/backend/redis/redis_nodes.h"

#include <algorithm>
#include <array>
#include <boost/asio/query.hpp>
#include <boost/asio/this_coro.hpp>

#include "config/host.h"
#include "src/net/pace.h"
#include "src/net/stream.h"
#include "storage/backend/backend.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/secret_file.h"

namespace kraken::backend {
namespace {

constexpr Duration kRedisDialTimeout = std::chrono::seconds(5);
// Times are for silence, never for length.
constexpr std::uint64_t kFlowBytes = 64 << 10;
constexpr Duration kFlowWithin = std::chrono::seconds(30);
constexpr Duration kReplyWithin = std::chrono::seconds(5);  // for commands that neither carry a file nor block
constexpr std::size_t kRedisBufferBytes = 64 << 10;
constexpr std::size_t kBusyMax = 64;  // connections of one loop to one node
constexpr std::size_t kIdleMax = 8;
constexpr std::size_t kPoolsMax = 10'000;
constexpr std::chrono::milliseconds kReplicaPatience{5000};

}  // namespace

struct RedisNodes::Connection {
  explicit Connection(net::Socket connected) : stream(std::move(connected)), watchdog(stream.socket()) {}

  net::Stream stream;
  net::Watchdog watchdog;
  std::uint64_t generation = 0;
};

/// One loop's connections to one node.
struct RedisNodes::Pool {
  std::vector<std::unique_ptr<Connection>> idle;  // the most recently used is last
  std::size_t busy = 0;
};

RedisNodes::RedisNodes(std::vector<net::HostPort> addresses, RedisLogin login, std::optional<RedisLogin> sentinel_login,
                       net::FilePool& files, std::shared_ptr<net::Pace> pace)
    : addresses_(std::move(addresses)),
      login_(std::move(login)),
      sentinel_login_(std::move(sentinel_login)),
      files_(files),
      pace_(std::move(pace)) {}
RedisNodes::~RedisNodes() = default;

RedisNodes::Pool* RedisNodes::pool_of(const net::Executor& executor, const net::HostPort& node) {
  const void* const loop = &boost::asio::query(executor, boost::asio::execution::context);
  const std::scoped_lock lock(mutex_);
  std::pair name(loop, fmt::format("{}:{}", node.host, node.port));
  if (pools_.size() == kPoolsMax && !pools_.contains(name)) return nullptr;
  auto& pool = pools_[std::move(name)];
  if (!pool) pool = std::make_unique<Pool>();
  return pool.get();
}

net::Task<resp::Reply> RedisNodes::ask(net::HostPort node, RedisCommand command, bool asking) {
  const net::Executor executor = co_await boost::asio::this_coro::executor;
  const std::string name = fmt::format("redis {}:{}", node.host, node.port);
  Pool* const found = pool_of(executor, node);
  if (found == nullptr) co_return fail(Code::kOverloaded, "{}: the Redis cluster has too many nodes", name);
  Pool& pool = *found;
  if (pool.busy == kBusyMax) co_return fail(Code::kOverloaded, "{}: all {} connections are busy", name, pool.busy);
  struct Busy {
    std::size_t& count;
    explicit Busy(std::size_t& counted) : count(counted) { ++count; }
    ~Busy() { --count; }
  } const busy(pool.busy);

  for (bool is_second = false;; is_second = true) {
    std::unique_ptr<Connection> connection;
    while (!is_second && connection == nullptr && !pool.idle.empty()) {
      if (pool.idle.back()->generation == generation_ &&
          pool.idle.back()->stream.pending() == net::Stream::Pending::kNothing)
        connection = std::move(pool.idle.back());
      pool.idle.pop_back();
    }
    const bool was_kept = connection != nullptr;
    if (!was_kept) {
      KR_CO_TRY(connection, co_await connect(node));
    }
    const MonotonicTime began = system_clock().monotonic();
    auto reply = co_await exchange(*connection, command, asking);
    // The address may lead to a new primary by now.
    if (reply ? reply->kind == resp::Reply::Kind::kError && reply->text.starts_with("READONLY")
              : was_silent(reply.error(), system_clock().monotonic() - began))
      ++generation_;
    if (reply && reply->kind != resp::Reply::Kind::kError && command.replicas != 0U) {
      if (auto waited = co_await wait_for_replicas(*connection, command.replicas); !waited)
        reply = std::unexpected(waited.error());
    }
    if (reply) {
      if (pool.idle.size() < kIdleMax) pool.idle.push_back(std::move(connection));
      co_return reply;
    }
    // A kept connection may have been closed a moment ago.
    if (!was_kept || reply.error().code != Code::kClosed)
      co_return std::unexpected(std::move(reply).error().within(name));
  }
}

/// WAIT is about what its own connection has written. Without it, a replica that takes over may lack that.
net::Task<void> RedisNodes::wait_for_replicas(Connection& connection, std::optional<std::uint32_t> count) {
  if (!count) {
    KR_CO_TRY(const auto info, co_await exchange(connection, {.words = {"INFO", "replication"}}, false));
    if (info.text.contains("connected_slaves:0")) co_return Result<>();
    count = 1;
  }
  RedisCommand wait{.words = {"WAIT", std::to_string(*count), std::to_string(kReplicaPatience.count())}};
  KR_CO_TRY(const auto replicas, co_await exchange(connection, std::move(wait), false));
  if (replicas.kind == resp::Reply::Kind::kError) co_return fail(Code::kDenied, "WAIT: {}", replicas.text);
  if (replicas.number >= *count) co_return Result<>();
  co_return fail(Code::kDeadlineExceeded, "{} acknowledged the write within {} ms",
                 replicas.number == 0 ? "no Redis replica" : "too few Redis replicas", kReplicaPatience.count());
}

net::Task<std::unique_ptr<RedisNodes::Connection>> RedisNodes::connect(net::HostPort node) {
  KR_CO_TRY(auto socket, co_await net::dial(node.host, node.port, kRedisDialTimeout));
  KR_CO_CHECK(check_place(node, socket));
  auto connection = std::make_unique<Connection>(std::move(socket));
  connection->generation = generation_;
  // A cluster has one login. It goes to nodes as well that only another node named, since that one has read it already.
  const RedisLogin& login = sentinel_login_ && is_configured(node) ? *sentinel_login_ : login_;
  if (login.tls != nullptr) {
    connection->watchdog.arm(kRedisDialTimeout);
    const auto secured = co_await connection->stream.secure(*login.tls, node.host, &connection->watchdog);
    if (!secured)
      co_return std::unexpected(secured.error().within(fmt::format("TLS to redis {}:{}", node.host, node.port)));
  }
  KR_CO_CHECK(co_await log_in(*connection, node, login));
  if (login.db != 0) {
    KR_CO_TRY(const auto reply, co_await exchange(*connection, {.words = {"SELECT", std::to_string(login.db)}}, false));
    if (reply.kind == resp::Reply::Kind::kError)
      co_return fail(Code::kDenied, "redis {}:{}: cannot select db {}: {:.200}", node.host, node.port, login.db,
                     reply.text);
  }
  co_return connection;
}

bool RedisNodes::is_configured(const net::HostPort& node) const {
  return std::ranges::any_of(addresses_,
                             [&](const net::HostPort& one) { return one.host == node.host && one.port == node.port; });
}

net::Task<void> RedisNodes::log_in(Connection& connection, net::HostPort node, RedisLogin login) {
  if (!login.password_file.empty()) {
    KR_CO_TRY(login.password, co_await read_secret(files_, login.password_file));
  }
  if (login.password.empty()) co_return Result<>();
  // A sentinel or a cluster on loopback may name a server elsewhere.
  if (login.tls == nullptr && !login.plaintext && !config::is_loopback(node.host))
    co_return fail(Code::kDenied,
                   "redis {}:{}: refusing to send the password without TLS; set `tls: true`, or add `plaintext: true` "
                   "to the entry",
                   node.host, node.port);
  RedisCommand auth{.words = {"AUTH"}};
  if (!login.username.empty()) auth.words.push_back(login.username);
  auth.words.push_back(login.password);
  KR_CO_TRY(const auto reply, co_await exchange(connection, std::move(auth), false));
  if (reply.kind != resp::Reply::Kind::kError) co_return Result<>();
  if (reply.text.starts_with("ERR max number of clients"))
    co_return fail(Code::kOverloaded, "redis {}:{} has reached its client limit (maxclients)", node.host, node.port);
  // Not in the server's own words: one that does not know AUTH repeats what it was sent.
  std::string detail = fmt::format("redis {}:{}: authentication failed ({}); check username and password", node.host,
                                   node.port, reply.text.substr(0, reply.text.find(' ')));
  co_return std::unexpected(Error{Code::kDenied, std::move(detail), Refused::kLogin});
}

Result<> RedisNodes::check_place(const net::HostPort& node, const net::Socket& socket) {
  boost::system::error_code ec;
  const auto remote = socket.remote_endpoint(ec);
  if (ec) return std::unexpected(net::error_of(ec, "connect"));
  if (!is_private(remote.address())) return {};
  if (is_configured(node)) are_inside_ = true;
  if (are_inside_) return {};
  return fail(Code::kDenied,
              "redis: refusing to use cluster node {}:{}: it is in a private network, unlike the configured addresses",
              node.host, node.port);
}

net::Task<resp::Reply> RedisNodes::exchange(Connection& connection, RedisCommand command, bool asking) {
  connection.watchdog.expect(kFlowBytes,
                             command.fd >= 0 || command.words.front() == "WAIT" ? kFlowWithin : kReplyWithin);
  std::string head;
  if (asking) head = resp::command(std::array<std::string, 1>{"ASKING"});
  if (command.fd < 0) {
    head += resp::command(command.words);
    KR_CO_CHECK(co_await net::write_all(connection.stream, head, &connection.watchdog));
  } else {
    head += resp::command_before(command.words, command.bytes);
    const net::Pieces before{.first = head, .more = true};
    KR_CO_CHECK(co_await net::write_all(connection.stream, before, &connection.watchdog));
    for (std::uint64_t sent = 0; sent < command.bytes;) {
      const std::uint64_t left = command.bytes - sent;
      const std::uint64_t step = pace_ ? std::min(left, net::Pace::kStepBytes) : left;
      if (pace_) KR_CO_CHECK(co_await pace_->take(step));
      KR_CO_CHECK(co_await net::send_file(connection.stream, files_, command.fd, command.offset + sent, step,
                                          &connection.watchdog));
      sent += step;
    }
    KR_CO_CHECK(co_await net::write_all(connection.stream, resp::kLineEnd, &connection.watchdog));
  }

  std::vector<char> buffer(kRedisBufferBytes);
  std::string_view unread;
  for (int before = asking ? 1 : 0;; --before) {  // ASKING has a reply of its own
    resp::Parser parser;
    while (!parser.is_done()) {
      if (unread.empty()) {
        KR_CO_TRY(const std::size_t got, co_await net::read_some(connection.stream, buffer, &connection.watchdog));
        unread = {buffer.data(), got};
      }
      KR_CO_TRY(const std::size_t used, parser.put(unread));
      unread.remove_prefix(used);
    }
    if (before > 0) continue;
    if (!unread.empty()) co_return fail(Code::kProtocol, "the server sent unexpected data after its reply");
    connection.watchdog.disarm();
    co_return parser.take();
  }
}

}  // namespace kraken::backend
