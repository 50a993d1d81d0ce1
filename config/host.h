#pragma once
// Names and addresses of hosts, as people write them: whether two mean the same host, and whether one means this
// machine. Names know no case and may end in a dot; an IPv6 address has many spellings, and may stand in brackets.
// Nothing is looked up.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kraken::config {

/// "[::1]" is "::1".
std::string_view without_brackets(std::string_view host);
/// "host:port", "[::1]:port".
std::string host_with_port(std::string_view host, std::uint16_t port);
/// One spelling for comparing: lower case, without brackets and final dot, addresses as the C library writes them.
std::string plain_host(std::string_view host);
bool is_address(std::string_view host);
/// 0.0.0.0 or ::.
bool is_every_address(std::string_view host);
/// Whether `host` names only this machine: localhost, 127.0.0.0/8 or ::1.
bool is_loopback(std::string_view host);

/// Why `host` is no name or address alone, to follow a key's name in a sentence; empty if it is one.
std::string wrong_host(const std::string& host);

enum class Likeness {
  kNone,
  kShort,  // one is the other's first word: "node1" and "node1.example.com"
  kSame,
};
Likeness likeness(std::string_view one, std::string_view other);

/// What this machine answers to. `addresses` are those of its interfaces, in text.
struct HostIdentity {
  std::string hostname;
  std::vector<std::string> addresses;
};
HostIdentity host_identity();
/// A name by its text alone: one that only DNS knows as this machine's is not.
bool is_this_host(std::string_view host, const HostIdentity& identity);

}  // namespace kraken::config
