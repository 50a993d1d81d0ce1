#include "storage/backend/redis/redis.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/number.h"

namespace kraken::backend {
namespace {

using resp::Reply;

constexpr std::size_t kReadBytesMax = 1 << 20;  // of one command; that much is kept in memory for each download
constexpr std::uint64_t kRedisPartsMax = 1'000'000;
constexpr int kScansMax = 10'000;
constexpr std::string_view kKeysAScan = "1000";

std::string part_key(std::string_view key, std::uint64_t part_bytes, std::uint64_t part) {
  return fmt::format("{}:{}:{}", key, part_bytes, part);
}

/// No object's own key ends in two numbers: a repository and a tag have no colon in them.
bool is_part(std::string_view key) {
  for (int i = 0; i < 2; ++i) {
    const std::size_t colon = key.rfind(':');
    if (colon == std::string_view::npos || !parse_number<std::uint64_t>(key.substr(colon + 1))) return false;
    key = key.substr(0, colon);
  }
  return true;
}

/// What MATCH takes for exactly this beginning.
std::string pattern_of(std::string_view prefix) {
  std::string pattern;
  for (const char c : prefix) {
    if (std::string_view("*?[]^\\").contains(c)) pattern += '\\';
    pattern += c;
  }
  return pattern + "*";
}

}  // namespace

/// Asks for as much as the reader has room for. Between two reads it holds no connection, however slow the reader is.
class Redis::Reading final : public Download {
 public:
  Reading(Redis& redis, std::string key, Stored stored, std::uint64_t offset)
      : redis_(redis), key_(std::move(key)), stored_(stored), offset_(offset) {}

  net::Task<std::size_t> read(std::span<char> into) override {
    std::string from = key_;
    std::uint64_t begin = offset_;
    std::uint64_t left = stored_.bytes - offset_;
    if (left == 0) co_return std::size_t{0};
    if (stored_.part_bytes > 0) {
      const std::uint64_t part = offset_ / stored_.part_bytes;
      from = part_key(key_, stored_.part_bytes, part);
      begin = offset_ % stored_.part_bytes;
      left = stored_.length_of(part) - begin;
    }
    const std::size_t wanted = std::min<std::uint64_t>({into.size(), left, kReadBytesMax});
    std::vector<std::string> command{"GETRANGE", from, std::to_string(begin), std::to_string(begin + wanted - 1)};
    KR_CO_TRY(const Reply reply, co_await redis_.ask(std::move(command)));
    if (reply.text.size() != wanted) {
      Error gone = co_await redis_.incomplete(key_, stored_);
      co_return std::unexpected(std::move(gone));
    }
    std::ranges::copy(reply.text, into.begin());
    offset_ += wanted;
    co_return wanted;
  }

 private:
  Redis& redis_;
  const std::string key_;
  const Stored stored_;
  std::uint64_t offset_;
};

net::Task<void> Redis::check_durable() {
  const auto refuse = [](std::string_view why) {
    return fail(Code::kDenied, "the backend has `durable: true`, but {}; change one of the two settings", why);
  };
  if (options_.ttl != Duration::zero()) co_return refuse("it also has a ttl");
  if (options_.assumed_replicas) co_return Result<>();
  const auto unverified = [](Error error) {
    if (error.detail.contains("NOPERM") || error.detail.contains("unknown command"))
      error = {Code::kDenied, error.detail + "; `durable: true` needs INFO and CONFIG GET, or `assume_durable: true`"};
    return std::unexpected(std::move(error));
  };
  KR_CO_TRY(const auto masters, co_await servers_.masters());
  for (const net::HostPort& master : masters) {
    const auto info = co_await servers_.ask_node(master, {.words = {"INFO"}});
    if (!info) co_return unverified(info.error());
    if (!info->text.contains("maxmemory_policy:noeviction"))
      co_return refuse(fmt::format("the maxmemory-policy of {}:{} is not noeviction", master.host, master.port));
    if (info->text.contains("aof_enabled:1")) continue;
    const auto save = co_await servers_.ask_node(master, {.words = {"CONFIG", "GET", "save"}});
    if (!save) co_return unverified(save.error());
    if (save->items.size() != 2 || save->items[1].text.empty())
      co_return refuse(fmt::format("{}:{} has neither appendonly nor save enabled", master.host, master.port));
  }
  co_return Result<>();
}

net::Task<Object> Redis::stat(std::string key) {
  if (options_.is_durable) KR_CO_CHECK(co_await check_durable());
  KR_CO_TRY(const Stored stored, co_await find(std::move(key)));
  co_return Object{.bytes = stored.bytes, .digest = stored.digest};
}

net::Task<std::unique_ptr<Download>> Redis::open(std::string key, std::uint64_t offset) {
  KR_CO_TRY(const Stored stored, co_await find(key));
  if (offset > stored.bytes)
    co_return fail(Code::kClosed, "the object ended {} bytes before the offset", offset - stored.bytes);
  co_return std::make_unique<Reading>(*this, std::move(key), stored, offset);
}

net::Task<Redis::Stored> Redis::look(std::string key) {
  auto bytes = co_await number({"STRLEN", key});
  if (!bytes && bytes.error().code == Code::kConflict) co_return co_await read_index(std::move(key));
  if (bytes && *bytes == 0) {  // an empty string, or none
    KR_CO_TRY(const std::uint64_t there, co_await number({"EXISTS", key}));
    if (there == 0) co_return fail(Code::kNotFound, "redis: key {} not found", key);
    bytes = co_await number({"STRLEN", key});  // it may have come between the two
  }
  if (!bytes) co_return std::unexpected(std::move(bytes).error());
  co_return Stored{.bytes = *bytes};
}

net::Task<Redis::Stored> Redis::read_index(std::string key) {
  KR_CO_TRY(const Reply reply, co_await ask({"HMGET", key, "size", "part_size", "sha256"}));
  if (reply.items.size() != 3) co_return fail(Code::kProtocol, "redis: HMGET of {} did not return three values", key);
  const auto bytes = parse_number<std::uint64_t>(reply.items[0].text);
  const auto part_bytes = parse_number<std::uint64_t>(reply.items[1].text);
  Stored stored{.bytes = bytes.value_or(0), .part_bytes = part_bytes.value_or(0)};
  const bool is_index = stored.bytes > 0 && stored.part_bytes > 0 && stored.part_bytes <= resp::kStringBytesMax &&
                        (stored.bytes - 1) / stored.part_bytes < kRedisPartsMax;
  if (!is_index) co_return fail(Code::kNotFound, "redis: the hash at {} is not a blob index", key);
  if (const auto digest = Digest::from_hex(reply.items[2].text)) stored.digest = *digest;
  co_return stored;
}

net::Task<Redis::Stored> Redis::find(std::string key) {
  KR_CO_TRY(const Stored stored, co_await look(key));
  for (std::uint64_t part = 0; part < stored.parts(); ++part) {
    KR_CO_TRY(const std::uint64_t bytes, co_await number({"STRLEN", part_key(key, stored.part_bytes, part)}));
    if (bytes != stored.length_of(part)) {
      Error gone = co_await incomplete(key, stored);
      co_return std::unexpected(std::move(gone));
    }
  }
  co_return stored;
}

boost::asio::awaitable<Error> Redis::incomplete(std::string key, Stored stored) {
  if (stored.parts() > 0) {
    // Where the index has gone meanwhile, somebody removes the parts already, or writes them anew.
    const auto removed = co_await number({"DEL", key});
    if (!removed) co_return removed.error();
    Result<> forgotten;
    if (*removed == 1) forgotten = co_await forget_parts(key, stored);
    if (!forgotten) co_return std::move(forgotten).error();
  }
  co_return Error{Code::kNotFound, fmt::format("redis: parts of {} are missing", key)};
}

net::Task<void> Redis::write(std::string key, File file) {
  Stored stored{.bytes = file.bytes};
  if (file.bytes > options_.part_bytes) stored.part_bytes = options_.part_bytes;
  if (stored.parts() > kRedisPartsMax)
    co_return fail(Code::kTooLarge, "{} is too large: it needs {} parts of {} bytes", key, stored.parts(),
                   stored.part_bytes);
  // An earlier value may be of another type, or have other parts. This also tells early whether we are let in.
  KR_CO_CHECK(co_await remove(key));
  auto written = co_await write_parts(key, file, stored);
  if (written) written = co_await check_stored(*this, key, file.bytes, file.digest);
  if (written && stored.parts() > 0) {
    stored.digest = file.digest;
    written = co_await write_index(key, stored);
  }
  if (written) co_return written;

  Error error = std::move(written).error();
  if (error.code == Code::kNotFound) {
    error.code = Code::kDenied;
    error.detail += "; they were just written, so check that Redis has enough memory (maxmemory)";
  }
  if (error.code == Code::kDigestMismatch || error.code == Code::kDenied) {
    // What is wrong or cut must not stay, nor take room. If this fails as well, the first error is what counts.
    const auto removed = co_await forget(std::move(key), stored);
    static_cast<void>(removed);
  }
  co_return std::unexpected(std::move(error));
}

net::Task<void> Redis::write_parts(std::string key, File file, Stored stored) {
  if (stored.parts() == 0)
    co_return co_await change({.words = set(std::move(key)), .fd = file.fd, .bytes = file.bytes});
  for (std::uint64_t part = 0; part < stored.parts(); ++part) {
    KR_CO_CHECK(co_await change({.words = set(part_key(key, stored.part_bytes, part)),
                                 .fd = file.fd,
                                 .offset = part * stored.part_bytes,
                                 .bytes = stored.length_of(part)}));
  }
  co_return co_await write_index(std::move(key), stored);
}

net::Task<void> Redis::write_index(std::string key, Stored stored) {
  std::vector<std::string> words{
      "HSET", key, "size", std::to_string(stored.bytes), "part_size", std::to_string(stored.part_bytes)};
  if (stored.digest) words.insert(words.end(), {"sha256", stored.digest->hex()});
  KR_CO_CHECK(co_await change({.words = std::move(words)}));
  if (options_.ttl == Duration::zero()) co_return Result<>();
  const auto ttl = std::chrono::duration_cast<std::chrono::milliseconds>(options_.ttl).count();
  co_return co_await change({.words = {"PEXPIRE", std::move(key), std::to_string(ttl)}});
}

net::Task<void> Redis::put(std::string key, std::string value) {
  RedisCommand command{.words = set(std::move(key))};
  command.words.push_back(std::move(value));
  return change(std::move(command));
}

net::Task<void> Redis::remove(std::string key) {
  const auto stored = co_await look(key);
  if (!stored && stored.error().code != Code::kNotFound) co_return std::unexpected(stored.error());
  co_return co_await forget(std::move(key), stored.value_or(Stored()));
}

net::Task<void> Redis::forget(std::string key, Stored stored) {
  KR_CO_CHECK(co_await change({.words = {"DEL", key}}));
  co_return co_await forget_parts(std::move(key), stored);
}

net::Task<void> Redis::forget_parts(std::string key, Stored stored) {
  for (std::uint64_t part = 0; part < stored.parts(); ++part)
    KR_CO_CHECK(co_await change({.words = {"DEL", part_key(key, stored.part_bytes, part)}}));
  co_return Result<>();
}

net::Task<std::vector<std::string>> Redis::list(std::string prefix, std::size_t limit) {
  const std::string pattern = pattern_of(prefix);
  KR_CO_TRY(const auto masters, co_await servers_.masters());
  std::set<std::string> keys;  // SCAN may give one twice
  int scans = 0;
  for (const net::HostPort& master : masters) {
    std::string cursor = "0";
    do {
      if (++scans > kScansMax)
        co_return fail(Code::kTooLarge, "redis: the list {} exceeds the limit of {} scans of {} keys", prefix,
                       kScansMax, kKeysAScan);
      RedisCommand scan{.words = {"SCAN", cursor, "MATCH", pattern, "COUNT", std::string(kKeysAScan)}};
      KR_CO_TRY(const Reply reply, co_await servers_.ask_node(master, std::move(scan)));
      if (reply.items.size() != 2) co_return fail(Code::kProtocol, "redis: malformed SCAN reply");
      cursor = reply.items[0].text;
      for (const Reply& key : reply.items[1].items) {
        if (keys.size() < limit && !is_part(key.text)) keys.insert(key.text);
      }
    } while (cursor != "0" && keys.size() < limit);
  }
  co_return std::vector<std::string>(keys.begin(), keys.end());
}

std::vector<std::string> Redis::set(std::string key) const {
  if (options_.ttl == Duration::zero()) return {"SET", std::move(key)};
  const auto ttl = std::chrono::duration_cast<std::chrono::milliseconds>(options_.ttl).count();
  return {"PSETEX", std::move(key), std::to_string(ttl)};
}

net::Task<Reply> Redis::ask(std::vector<std::string> words) {
  std::string key = words[1];
  return servers_.ask(std::move(key), {.words = std::move(words)});
}

net::Task<std::uint64_t> Redis::number(std::vector<std::string> words) {
  const std::string what = words[0];
  KR_CO_TRY(const Reply reply, co_await ask(std::move(words)));
  if (reply.kind != Reply::Kind::kNumber || reply.number < 0)
    co_return fail(Code::kProtocol, "redis: {} did not return a non-negative integer", what);
  co_return static_cast<std::uint64_t>(reply.number);
}

net::Task<void> Redis::change(RedisCommand command) {
  std::string key = command.words[1];
  if (options_.is_durable) command.replicas = options_.assumed_replicas;
  auto done = co_await servers_.ask(std::move(key), std::move(command));
  if (done) co_return Result<>();
  co_return std::unexpected(of_change(std::move(done).error()));
}

}  // namespace kraken::backend
