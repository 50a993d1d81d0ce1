#pragma once
// Divides a bounded pool among its users. A user gets more only while at least as much stays free as it then holds:
// one user reaches half of the pool, the next half of the rest, and a newcomer finds room. Threads: one owner.

#include <algorithm>
#include <map>
#include <string>

namespace kraken {

class Shares {
 public:
  explicit Shares(std::size_t capacity) : capacity_(capacity) {}

  /// A user's first allocation only has to fit. So do all of the empty name, which stands for a cluster without users.
  bool allows(const std::string& user, std::size_t amount = 1) const {
    const std::size_t own = user.empty() ? 0 : held(user);
    return (own == 0 ? amount : own + 2 * amount) <= capacity_ - std::min(total_, capacity_);
  }

  void add(const std::string& user, std::size_t amount = 1) {
    if (amount == 0) return;
    held_[user] += amount;
    total_ += amount;
  }

  void remove(const std::string& user, std::size_t amount = 1) {
    if ((held_[user] -= amount) == 0) held_.erase(user);
    total_ -= amount;
  }

  std::size_t held(const std::string& user) const {
    const auto found = held_.find(user);
    return found == held_.end() ? 0 : found->second;
  }

  std::size_t total() const { return total_; }

 private:
  std::size_t capacity_;
  std::size_t total_ = 0;
  std::map<std::string, std::size_t> held_;
};

}  // namespace kraken
