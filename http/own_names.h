#pragma once
// The names by which clients may address this process. A web page's own name is never among them, even if it resolves
// to this host. Threads: any.

#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace kraken::net {
class Certificates;
}

namespace kraken::http {

/// The host name, without its domain, and with those that the texts of /etc/hosts and /etc/resolv.conf give it.
std::set<std::string> qualified_names(const std::string& hostname, const std::string& hosts, const std::string& resolv);

class OwnNames {
 public:
  /// Has every IP address, localhost and the names below it, the host's names, those in `certificates`, and
  /// `configured`. `certificates` outlives it. Blocks.
  explicit OwnNames(const net::Certificates& certificates, const std::vector<std::string>& configured = {});

  /// Replaces the cluster's names. Each is HOST or HOST:PORT.
  void set_listed(const std::vector<std::string>& names);
  /// Without ports and addresses.
  std::vector<std::string> listed() const;
  /// `authority` is a Host header. Its port does not count, since ports are often forwarded.
  bool has(std::string_view authority) const;

 private:
  const net::Certificates& certificates_;
  std::set<std::string> fixed_;
  mutable std::mutex mutex_;
  std::set<std::string> listed_;  // guarded by mutex_
};

}  // namespace kraken::http
