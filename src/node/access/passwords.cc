#include "src/node/access/passwords.h"

#include <array>
#include <span>
#include <utility>

#include "src/base/rng.h"
#include "src/core/digest.h"

namespace kraken::access {
namespace {

constexpr std::size_t kThreads = 2;
constexpr std::size_t kWaitingMax = 1024;  // each address has at most one in the queue
constexpr std::size_t kMarkLetters = 16;
constexpr std::chrono::minutes kRemember{5};

std::string random_secret() {
  std::array<std::byte, 32> bytes{};
  random_bytes(bytes);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

}  // namespace

Passwords::Passwords()
    : secret_(random_secret()),
      users_(std::make_shared<const Htpasswd>()),
      hashing_(kThreads, kWaitingMax, "passwords") {}

void Passwords::set(Htpasswd users) {
  std::map<std::string, std::string> marks;
  for (const std::string& user : users.names())
    marks[user] = Digest::of(users.hash_of(user)).hex().substr(0, kMarkLetters);
  auto next = std::make_shared<const Htpasswd>(std::move(users));
  const std::scoped_lock lock(mutex_);
  users_ = std::move(next);
  marks_ = std::move(marks);
}

std::string Passwords::mark_of(const std::string& user) const {
  const std::scoped_lock lock(mutex_);
  const auto found = marks_.find(user);
  return found == marks_.end() ? std::string() : found->second;
}

/// A hash that has changed makes another key, so that what was right before is forgotten by itself.
std::string Passwords::key_of(const std::string& user, const std::string& hash, const std::string& password) const {
  return hmac_sha256(secret_, fmt::format("{}:{}:{}", user, hash, password));
}

bool Passwords::remembers(const std::string& user, const std::string& password) const {
  const std::scoped_lock lock(mutex_);
  const std::string hash = users_->hash_of(user);
  return !hash.empty() && right_.find(key_of(user, hash, password), system_clock().wall()).has_value();
}

net::Task<bool> Passwords::compare(std::string key, std::string hash, std::string password, bool is_known) {
  if (right_.find(key, system_clock().wall())) co_return true;
  KR_CO_TRY(const bool matches,
            co_await hashing_.run([&]() -> Result<bool> { return is_password_of(hash, password); }));
  const WallTime now = system_clock().wall();
  if (matches && is_known) right_.add(key, true, now + kRemember, now);
  co_return matches&& is_known;
}

net::Task<bool> Passwords::check(std::string user, std::string password) {
  std::unique_lock lock(mutex_);
  const auto users = users_;
  lock.unlock();
  std::string hash = users->hash_of(user);
  const bool is_known = !hash.empty();
  const std::string key = key_of(user, hash, password);
  if (!is_known) hash = users->any_hash();
  if (hash.empty()) co_return false;
  co_return co_await comparisons_.run(key, compare(key, std::move(hash), std::move(password), is_known));
}

}  // namespace kraken::access
