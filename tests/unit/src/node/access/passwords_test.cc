#include "src/node/access/passwords.h"

#include <gtest/gtest.h>

#include <atomic>

#include "src/net/loop.h"
#include "src/net/scope.h"

namespace kraken::access {
namespace {

constexpr const char* kUsers = "alice:$2b$04$abcdefghijklmnopqrstuuPWRtT5yx7FBi4dcf6ROhboeNunUrLQ.\n";  // "geheim"
constexpr const char* kSlow = "alice:$2b$10$abcdefghijklmnopqrstuu4T826PRnz0Hu6YlprUuxkZxOOj5Fw5S\n";   // "x"

class PasswordsTest : public ::testing::Test {
 protected:
  bool check(const std::string& user, const std::string& password) {
    return net::block_on(loop_.executor(), passwords_.check(user, password)).value();
  }
  net::Loop loop_;
  Passwords passwords_;
};

TEST_F(PasswordsTest, AreRightForTheirUserAlone) {
  EXPECT_FALSE(check("alice", "geheim"));  // nobody is known yet
  passwords_.set(Htpasswd::parse(kUsers, "users").value());
  for (int again = 0; again < 2; ++again) {
    EXPECT_TRUE(check("alice", "geheim"));
    EXPECT_FALSE(check("alice", "other"));
    EXPECT_FALSE(check("bob", "geheim"));
  }
}

TEST_F(PasswordsTest, WhatWasRightIsNotOnceTheHashHasChanged) {
  passwords_.set(Htpasswd::parse(kUsers, "users").value());
  EXPECT_TRUE(check("alice", "geheim"));
  const std::string before = passwords_.mark_of("alice");
  passwords_.set(Htpasswd::parse(kSlow, "users").value());
  EXPECT_FALSE(check("alice", "geheim"));
  EXPECT_NE(passwords_.mark_of("alice"), before);
  passwords_.set(Htpasswd::parse(std::string("bob") + std::string(kUsers).substr(5), "users").value());
  EXPECT_FALSE(check("alice", "geheim"));  // though bob has the hash that was hers
  passwords_.set({});
  EXPECT_FALSE(check("alice", "x"));
  EXPECT_EQ(passwords_.mark_of("alice"), "");
}

net::Task<void> count_right(Passwords& passwords, std::atomic<int>& right, net::Latch& done) {
  const auto found = co_await passwords.check("alice", "x");
  if (found && *found) ++right;
  done.count_down();
  co_return Result<>{};
}

// More than may wait for a hash.
TEST_F(PasswordsTest, ThousandHostsWithOneSecretWaitForOneHash) {
  passwords_.set(Htpasswd::parse(kSlow, "users").value());
  std::atomic<int> right{0};
  net::Loops loops(2);
  net::Latch done(1000);
  net::Scope one(loops.at(0).executor());
  net::Scope other(loops.at(1).executor());
  for (int i = 0; i < 500; ++i)
    for (net::Scope* scope : {&one, &other}) scope->spawn("check", count_right(passwords_, right, done));
  EXPECT_TRUE(net::block_on(loop_.executor(), done.wait(std::chrono::minutes(1))));
  one.stop_and_wait();
  other.stop_and_wait();
  EXPECT_EQ(right, 1000);
}

}  // namespace
}  // namespace kraken::access
