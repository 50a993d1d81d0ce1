#include "config/address.h"

#include <gtest/gtest.h>

namespace kraken::config {
namespace {

TEST(Address, AUserPartIsFoundWhateverThePassword) {
  for (const char* address : {"me@host", "me:word@host:5000", "https://me:word@host/v2", "https://me:wo/rd@host",
                              "https://me:wo?rd@host", "me:wo#rd@host", "redis://:word@host:6379", "me:a@b@[::1]:80"})
    EXPECT_TRUE(has_user_part(address)) << address;
  for (const char* address : {"", "host:5000", "[::1]:80/a@b", "https://host/hook/a@b", "https://host:8443/keys?of=a@b",
                              "/etc/a@b", "unix:///run/user@1000/docker.sock"})
    EXPECT_FALSE(has_user_part(address)) << address;
}

TEST(Address, PlaintextIsWhatLeavesTheHostWithoutTls) {
  for (const char* address : {"http://host", "HTTP://10.0.0.1:80/a", "http://127.example.com", "http://[fd00::1]"})
    EXPECT_TRUE(is_plaintext(address, true)) << address;
  for (const char* address : {"https://host", "localhost:6379", "http://127.0.0.2/a", "[::1]:6379"})
    EXPECT_FALSE(is_plaintext(address, false)) << address;
  EXPECT_TRUE(is_plaintext("host:6379", false));
  EXPECT_FALSE(is_plaintext("host:6379", true));
}

TEST(Address, ItsFormIsChecked) {
  for (const char* address : {"host", "host:5000/project", "http://[::1]:80"})
    EXPECT_TRUE(check_web_address(address)) << address;
  for (const char* address : {"", "ftp://host", "host:port", "host:65536", "a b", "https://"})
    EXPECT_FALSE(check_web_address(address)) << address;
  for (const char* address : {"host:1", "[::1]:6379"}) EXPECT_TRUE(check_host_and_port(address)) << address;
  for (const char* address : {"host", "::1", "redis://host:6379", "host:6379/0"})
    EXPECT_FALSE(check_host_and_port(address)) << address;
}

}  // namespace
}  // namespace kraken::config
