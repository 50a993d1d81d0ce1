#pragma once
// Which addresses of this host a process listens on, and which one it tells others. The two differ: docker asks
// localhost, and /etc/hosts of a Debian host gives its own name as 127.0.1.1, while neighbours need the address of its
// network card.
//
// Where the configuration does not name that address it is the one from which this host would speak to the cluster: a
// UDP socket is connected, which sends nothing, and asked for its local end. It may change while the process runs, and
// may be unknown at first.

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "src/net/listen.h"
#include "src/net/task.h"

namespace kraken::net {

struct Worker;

struct OwnAddressOptions {
  std::string host;                  // as configured: an address, a name, localhost, 0.0.0.0
  std::string told;                  // what others are told, where that is configured too
  std::vector<std::string> cluster;  // hosts, by whose way the address is found
  bool beyond_loopback = false;  // whether more may be bound than loopback and what `host` says (tls.server.disabled)
};

/// What was looked up; all in text.
struct HostView {
  std::vector<std::string> interfaces;  // this host's addresses
  std::vector<std::string> host;        // those of `host`, if that is a name
  std::vector<std::string> ways;        // this host's, towards each of the cluster's
  bool is_alone = false;                // the whole cluster is this host, by the name that is 127.0.1.1 here
};

/// What others are told.
struct ToldAddress {
  std::string text;       // empty: not known yet
  bool is_local = false;  // nobody elsewhere can dial it, and other hosts may tell the same
  friend bool operator==(const ToldAddress&, const ToldAddress&) = default;
};

struct OwnAddresses {
  ListenAddresses::Set listen;
  ToldAddress told;
  std::string problem{};  // why nobody can connect to `told`
  friend bool operator==(const OwnAddresses&, const OwnAddresses&) = default;
};

/// The rules, as a pure function. `last`: what was told before, which stays
/// while it can. kInvalidArgument: `host` is another host.
Result<OwnAddresses> own_addresses(const OwnAddressOptions& options, const HostView& view, const std::string& last);

class OwnAddress {
 public:
  explicit OwnAddress(OwnAddressOptions options);

  /// Looks, and lets the ports follow; at most some seconds, also while DNS is silent. The error is own_addresses' or a
  /// port's that is taken.
  Task<void> look();
  using Listener = std::function<Task<void>(ToldAddress told)>;
  /// A worker that looks again whenever this host's addresses change, soon while something is unknown, and each minute.
  /// `changed` hears of each address that is to be told instead of the present one.
  Worker watch(Listener changed = {});

  ListenAddresses& listen() { return listen_; }
  OwnAddresses now() const;
  ToldAddress told() const { return now().told; }

 private:
  struct Watch;
  Task<void> check(Watch& watch);
  Task<HostView> look_around() const;
  const OwnAddressOptions options_;
  ListenAddresses listen_;
  mutable std::mutex mutex_;
  OwnAddresses now_;
  HostView view_;         // of the last look
  bool is_sure_ = false;  // nothing was left unknown then
};

}  // namespace kraken::net
