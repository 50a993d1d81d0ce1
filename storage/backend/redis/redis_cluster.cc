#include "storage/backend/redis/redis_cluster.h"

#include <algorithm>
#include <utility>

#include "src/base/number.h"
#include "src/net/deadline.h"
#include "storage/backend/backend.h"

namespace kraken::backend {
namespace {

using resp::Reply;
constexpr std::size_t kNodesMax = 1000;  // what Redis Cluster is made for
// While a slot moves, a node starts or a replica takes over: about 3 s in all. Whoever wants more time asks again
// later.
constexpr Duration kWaitFirst = std::chrono::milliseconds(200);
constexpr Duration kWaitMax = std::chrono::milliseconds(1600);
constexpr Duration kSourceTimeout = std::chrono::seconds(2);  // before the next node is asked for the map
/// A primary that is cut off from the sentinels keeps answering, so only they can tell that it was replaced.
constexpr Duration kSentinelInterval = std::chrono::seconds(2);

bool same(const net::HostPort& a, const net::HostPort& b) { return a.port == b.port && a.host == b.host; }

bool among(const std::vector<net::HostPort>& nodes, const net::HostPort& node) {
  return std::ranges::any_of(nodes, [&](const net::HostPort& one) { return same(one, node); });
}

std::string_view first_word(std::string_view text) { return text.substr(0, text.find(' ')); }

/// What goes by, though not at once.
bool is_passing(std::string_view word) {
  constexpr std::string_view kPassing[] = {"TRYAGAIN", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "BUSY", "READONLY"};
  return std::ranges::contains(kPassing, word);
}

std::unexpected<Error> refused(const net::HostPort& node, std::string_view text) {
  struct Meaning {
    std::string_view begins;
    Code code;
  };
  constexpr Meaning kMeanings[] = {
      {"WRONGTYPE", Code::kConflict},
      {"NOAUTH", Code::kDenied},
      {"WRONGPASS", Code::kDenied},
      {"NOPERM", Code::kDenied},
      {"OOM", Code::kDenied},      // no room, and nothing may be evicted
      {"MISCONF", Code::kDenied},  // it cannot save to its disk
      {"ERR This instance has cluster support disabled", Code::kDenied},
      {"ERR max number of clients", Code::kOverloaded},
  };
  const auto* const known =
      std::ranges::find_if(kMeanings, [&](const Meaning& meaning) { return text.starts_with(meaning.begins); });
  constexpr std::size_t kShown = 200;
  return fail(known == std::end(kMeanings) ? Code::kUnavailable : known->code, "redis {}:{}: {}", node.host, node.port,
              text.substr(0, kShown));
}

}  // namespace

std::uint16_t redis_slot(std::string_view key) {
  const std::size_t open = key.find('{');
  if (open != std::string_view::npos) {
    const std::size_t close = key.find('}', open);
    if (close != std::string_view::npos && close > open + 1) key = key.substr(open + 1, close - open - 1);
  }
  std::uint32_t crc = 0;
  for (const char c : key) {
    crc ^= static_cast<std::uint32_t>(static_cast<unsigned char>(c)) << 8;
    for (int bit = 0; bit < 8; ++bit) crc = (crc << 1) ^ ((crc & 0x8000) != 0 ? 0x1021 : 0);
  }
  return static_cast<std::uint16_t>(crc % kRedisSlots);
}

Result<SlotMap> SlotMap::parse(const Reply& reply, const net::HostPort& asked) {
  const auto malformed = [&] {
    return fail(Code::kProtocol, "redis {}:{}: malformed CLUSTER SLOTS reply", asked.host, asked.port);
  };
  // Each range: first slot, last slot, its master, replicas. Each node: host, port, and what does not matter here.
  SlotMap map;
  if (reply.kind != Reply::Kind::kList) return malformed();
  for (const Reply& range : reply.items) {
    if (range.items.size() < 3 || range.items[2].items.size() < 2) return malformed();
    const std::int64_t first = range.items[0].number;
    const std::int64_t last = range.items[1].number;
    const Reply& host = range.items[2].items[0];
    const std::int64_t port = range.items[2].items[1].number;
    if (first < 0 || first > last || last >= kRedisSlots || port < 1 || port > 65535) return malformed();
    const net::HostPort node{host.text.empty() ? asked.host : host.text, static_cast<std::uint16_t>(port)};
    const std::uint16_t index = map.index_of(node);
    if (map.nodes_.size() > kNodesMax) return malformed();
    std::fill(map.owners_.begin() + first, map.owners_.begin() + last + 1, index);
  }
  return map;
}

Result<SlotMap> SlotMap::parse_primary(const Reply& reply, const net::HostPort& asked) {
  if (reply.items.size() != 2)
    return fail(Code::kUnavailable, "sentinel {}:{} does not know this `master_name`", asked.host, asked.port);
  KR_TRY(auto primary, net::parse_host_port(fmt::format("[{}]:{}", reply.items[0].text, reply.items[1].text)));
  SlotMap map;
  map.owners_.fill(map.index_of(std::move(primary)));
  return map;
}

std::uint16_t SlotMap::index_of(net::HostPort node) {
  const auto found = std::ranges::find_if(nodes_, [&](const net::HostPort& one) { return same(one, node); });
  const auto index = static_cast<std::uint16_t>(found - nodes_.begin() + 1);
  if (found == nodes_.end()) nodes_.push_back(std::move(node));
  return index;
}

const net::HostPort* SlotMap::owner(std::uint16_t slot) const {
  const std::uint16_t index = owners_[slot % kRedisSlots];
  return index == 0 ? nullptr : &nodes_[index - 1];
}

void SlotMap::move(std::uint16_t slot, net::HostPort to) {
  if (nodes_.size() > kNodesMax) return;  // then it is told again, until the next map
  owners_[slot % kRedisSlots] = index_of(std::move(to));
}

Result<Redirect> Redirect::parse(std::string_view text, const net::HostPort& asked) {
  const std::string_view rest = text.substr(std::min(text.size(), first_word(text).size() + 1));
  const std::string_view digits = first_word(rest);
  const std::string_view where = rest.substr(std::min(rest.size(), digits.size() + 1));
  const std::size_t colon = where.rfind(':');  // an IPv6 address stands there without brackets
  Redirect out;
  out.slot = parse_number<std::uint16_t>(digits).value_or(UINT16_MAX);
  out.to.port = parse_number<std::uint16_t>(where.substr(colon + 1)).value_or(0);
  if (colon == std::string_view::npos || out.slot >= kRedisSlots || out.to.port == 0)
    return fail(Code::kProtocol, "redis {}:{}: malformed redirect \"{}\"", asked.host, asked.port, text);
  out.to.host = colon == 0 ? asked.host : std::string(where.substr(0, colon));
  return out;
}

RedisCluster::RedisCluster(Options options)
    : options_(std::move(options)),
      nodes_(options_.addresses, options_.login, options_.sentinel_login, options_.files, options_.pace),
      sources_(options_.addresses) {}

net::Task<Reply> RedisCluster::send(net::HostPort node, RedisCommand command, bool asking) {
  const MonotonicTime began = system_clock().monotonic();
  auto reply = co_await nodes_.ask(node, std::move(command), asking);
  if (!reply && was_silent(reply.error(), system_clock().monotonic() - began)) {
    const std::scoped_lock lock(mutex_);
    if (map_ && among(map_->nodes(), node)) refresh_at_ = {};
    const auto source = std::ranges::find_if(sources_, [&](const net::HostPort& one) { return same(one, node); });
    if (source != sources_.end()) std::rotate(source, source + 1, sources_.end());
  }
  co_return reply;
}

net::Task<Reply> RedisCluster::ask(std::string key, RedisCommand command) {
  const std::uint16_t slot = redis_slot(key);
  KR_CO_TRY(net::HostPort node, co_await owner_of(slot));
  bool asking = false;
  std::uint32_t redirects = 0;
  for (Duration wait = kWaitFirst;;) {
    auto reply = co_await send(node, command, asking);
    asking = false;
    if (!reply) {
      // A replica may have taken over already.
      if (!has_map() || !was_silent(reply.error(), Duration::zero()) || ++redirects > options_.redirects_max)
        co_return reply;
      const auto owner = co_await owner_of(slot);
      if (!owner || same(*owner, node)) co_return reply;
      node = *owner;
      continue;
    }
    if (reply->kind != Reply::Kind::kError) co_return reply;

    const std::string_view word = first_word(reply->text);
    if (word == "MOVED" || word == "ASK") {
      if (!options_.is_cluster)
        co_return fail(Code::kDenied, "redis {}:{} is a Redis Cluster node; configure it under `redis_cluster`",
                       node.host, node.port);
      if (++redirects > options_.redirects_max)
        co_return fail(Code::kUnavailable, "redis {}:{}: too many redirects ({})", node.host, node.port, redirects);
      KR_CO_TRY(const Redirect redirect, Redirect::parse(reply->text, node));
      asking = word == "ASK";  // for this once: the slot is still on its way
      if (!asking) {
        const std::scoped_lock lock(mutex_);
        if (map_) map_->move(redirect.slot, redirect.to);
        refresh_at_ = {};  // others have moved as well, most likely
      }
      node = redirect.to;
    } else if (is_passing(word) && wait <= kWaitMax) {
      KR_CO_CHECK(co_await net::sleep_for(wait));
      wait *= 2;
      if (has_map()) KR_CO_CHECK(co_await refresh());
      KR_CO_TRY(node, co_await owner_of(slot));
    } else {
      co_return refused(node, reply->text);
    }
  }
}

net::Task<Reply> RedisCluster::ask_node(net::HostPort node, RedisCommand command) {
  KR_CO_TRY(auto reply, co_await send(node, std::move(command), false));
  if (reply.kind == Reply::Kind::kError) co_return refused(node, reply.text);
  co_return reply;
}

net::Task<std::vector<net::HostPort>> RedisCluster::masters() {
  if (!options_.is_cluster) {
    KR_CO_TRY(auto only, co_await owner_of(0));
    co_return std::vector{std::move(only)};
  }
  KR_CO_CHECK(co_await refresh());
  const std::scoped_lock lock(mutex_);
  co_return map_->nodes();
}

net::Task<net::HostPort> RedisCluster::owner_of(std::uint16_t slot) {
  if (!has_map()) co_return options_.addresses.front();
  bool is_old = false;
  {
    const MonotonicTime now = system_clock().monotonic();
    const std::scoped_lock lock(mutex_);
    is_old = !map_ || now >= refresh_at_;
    if (is_old && options_.sentinel_login) refresh_at_ = now + kSentinelInterval;  // the others need not wait
  }
  Result<> refreshed;
  if (is_old) refreshed = co_await refresh();
  const std::scoped_lock lock(mutex_);
  // Without an answer, the last known owner is the best guess.
  if (!refreshed && (!map_ || refreshed.error().code == Code::kCancelled)) co_return std::unexpected(refreshed.error());
  const net::HostPort* const owner = map_->owner(slot);
  // Where nobody has it, any node says so, and it may pass.
  co_return owner == nullptr ? sources_.front() : *owner;
}

net::Task<void> RedisCluster::refresh() {
  KR_CO_TRY(SlotMap map, co_await ask_for_map());
  const std::scoped_lock lock(mutex_);
  map_ = std::move(map);
  refresh_at_ = options_.is_cluster ? MonotonicTime::max() : system_clock().monotonic() + kSentinelInterval;
  if (!options_.is_cluster) co_return Result<>();
  std::erase_if(sources_, [&](const net::HostPort& one) {
    return !among(options_.addresses, one) && !among(map_->nodes(), one);
  });
  for (const net::HostPort& node : map_->nodes())
    if (!among(sources_, node)) sources_.push_back(node);
  co_return Result<>();
}

net::Task<SlotMap> RedisCluster::ask_for_map() {
  std::vector<net::HostPort> sources;
  {
    const std::scoped_lock lock(mutex_);
    sources = sources_;
  }
  RedisCommand command{.words = {"CLUSTER", "SLOTS"}};
  if (!options_.is_cluster) command.words = {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", options_.master_name};
  const auto parse = options_.is_cluster ? &SlotMap::parse : &SlotMap::parse_primary;
  Error last;
  for (const net::HostPort& node : sources) {
    const auto reply = co_await net::with_deadline(kSourceTimeout, ask_node(node, command), "redis " + node.host);
    auto map = reply ? parse(*reply, node) : std::unexpected(reply.error());
    if (map) co_return map;
    last = std::move(map).error();
    if (last.code == Code::kDenied || last.code == Code::kCancelled) break;
  }
  co_return std::unexpected(std::move(last));
}

}  // namespace kraken::backend
