#include "src/registry/auth/guesses.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "src/base/backoff.h"
#include "src/core/digest.h"

namespace kraken::access {
namespace {

using std::chrono::seconds;

constexpr unsigned kFree = 5;    // wrong passwords of one user before the address waits
constexpr seconds kLongest{60};  // and at most this long, after a second at first
constexpr Duration kTurnWaitMax = seconds(10);
constexpr Duration kMinute = std::chrono::minutes(1);
constexpr Duration kForget = std::chrono::minutes(10);
constexpr std::size_t kMost = 10'000;

/// Whoever has an IPv6 address has 2^64 of them.
std::string network_of(const std::string& address) {
  const std::size_t start = address.rfind(' ') + 1;  // the name of a relaying agent may precede it
  std::array<char, 16> bytes{};
  if (::inet_pton(AF_INET6, address.c_str() + start, bytes.data()) != 1) return address;
  return address.substr(0, start).append(bytes.data(), bytes.size() / 2);
}

/// A name may be long, and may be a password that was typed in the wrong field.
std::string key_of(const std::string& address, const std::string& user) {
  return std::string(Digest::of(network_of(address) + "\n" + user).raw());
}

seconds until(MonotonicTime then, MonotonicTime now) {
  return then > now ? std::chrono::ceil<seconds>(then - now) : seconds::zero();
}

}  // namespace

Guesses::Tries& Guesses::entry(Table& table, const std::string& key, MonotonicTime now) {
  if (table.size() >= kMost && !table.contains(key)) {
    std::erase_if(table, [now](const auto& one) { return now - one.second.last > kForget; });
    if (table.size() >= kMost)
      table.erase(std::ranges::min_element(table, {}, [](const auto& one) { return one.second.last; }));
  }
  return table[key];
}

net::Task<Guesses::Turn> Guesses::take_turn(std::string address) {
  const std::string network = network_of(address);
  const MonotonicTime deadline = system_clock().monotonic() + kTurnWaitMax;
  const auto own = std::make_shared<net::Event>();
  const std::uint64_t unnotified = own->version();
  for (;;) {
    const auto current = [&] {
      const std::scoped_lock lock(mutex_);
      return turns_.try_emplace(network, own).first->second;
    }();
    if (current == own) break;
    const Duration left = deadline - system_clock().monotonic();
    if (left <= Duration::zero()) co_return fail(Code::kOverloaded, "too many simultaneous logins from this address");
    const auto ended = co_await current->wait(unnotified, left);
    if (!ended && ended.error().code == Code::kCancelled) co_return std::unexpected(ended.error());
  }
  co_return Turn(nullptr, [this, network, own](void*) {
    {
      const std::scoped_lock lock(mutex_);
      turns_.erase(network);
    }
    own->notify();
  });
}

bool Guesses::is_clear(const std::string& address, const std::string& user, MonotonicTime now) const {
  {
    const std::scoped_lock lock(mutex_);
    if (turns_.contains(network_of(address))) return false;
    if (addresses_.empty()) return true;
  }
  return wait(address, user, now) == seconds::zero();
}

seconds Guesses::wait(const std::string& address, const std::string& user, MonotonicTime now) const {
  const std::scoped_lock lock(mutex_);
  const auto left = [now](const Table& table, const std::string& key) {
    const auto found = table.find(key);
    return found == table.end() ? seconds::zero() : until(found->second.next, now);
  };
  return std::max(left(pairs_, key_of(address, user)), left(addresses_, network_of(address)));
}

void Guesses::was_wrong(const std::string& address, const std::string& user, MonotonicTime now) {
  const std::scoped_lock lock(mutex_);
  Tries& pair = entry(pairs_, key_of(address, user), now);
  if (now - pair.last > kForget) pair = {};
  pair.last = now;
  ++pair.wrong;
  if (pair.wrong >= kFree) pair.next = now + Backoff{seconds(1), kLongest}.after(pair.wrong - kFree + 1);

  Tries& all = entry(addresses_, network_of(address), now);
  if (now - all.last > kMinute) all = {.wrong = 0, .last = now, .next = {}};
  if (++all.wrong >= per_minute_) all.next = all.last + kMinute;
}

void Guesses::was_right(const std::string& address, const std::string& user) {
  const std::scoped_lock lock(mutex_);
  pairs_.erase(key_of(address, user));
}

}  // namespace kraken::access
