#include "tools/doctor.h"

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "config/host.h"
#include "src/base/log.h"
#include "src/net/certificates.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "tools/command.h"

namespace kraken::tools::doctor {
namespace {

namespace fs = std::filesystem;

constexpr rlim_t kDescriptorsWanted = 16'384;

void check_ports(net::ListenAddresses& addresses, const std::vector<std::uint16_t>& ports, const std::string& names,
                 Findings& findings) {
  bool all = true;
  for (const std::uint16_t port : ports) {
    if (port == 0) continue;
    if (const auto bound = net::listen(addresses, port); !bound) {
      findings.bad("ports", bound.error().detail);
      all = false;
    }
  }
  if (all) findings.good("ports", fmt::format("all are free on {}", names));
}

}  // namespace

fs::path visible(fs::path path) {
  struct stat there{};
  while (::stat(path.c_str(), &there) != 0 && path.has_parent_path() && path != path.parent_path())
    path = path.parent_path();
  return path;
}

void check_folder(const std::string& key, const std::string& path, Findings& findings) {
  const fs::path there = visible(path);
  if (::access(there.c_str(), W_OK | X_OK) == 0) return findings.good(key, path + " is writable");
  struct stat folder{};
  if (there == path && ::stat(there.c_str(), &folder) == 0 && folder.st_uid == ::geteuid())
    return findings.bad(key, fmt::format("{0} is owned by this user but not writable; run chmod u+rwx {0}", path));
  findings.note(key, fmt::format("{} is not writable by this user, which is expected if the service runs as another "
                                 "user. Otherwise chown it or choose another directory",
                                 there.string()));
}

void check_room(const Room& room, Findings& findings) {
  const auto& space = room.space;
  if (!space) return findings.bad(room.key, space.error().detail);
  const auto text = [](std::uint64_t bytes) { return human_bytes(static_cast<double>(bytes)); };
  const std::string free =
      fmt::format("{}: {} free of {}", room.path, text(space->available_bytes), text(space->total_bytes));
  if (space->available_bytes >= room.needed) return findings.good(room.key, free);
  findings.bad(room.key, fmt::format("{}, but {} must be free: the disk is full. Free {} or lower {}", free,
                                     text(room.needed), text(room.needed - space->available_bytes), room.reserve));
}

void check_descriptors(Findings& findings) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  if (limit.rlim_max >= kDescriptorsWanted)
    return findings.good("descriptors", fmt::format("up to {} open files", limit.rlim_max));
  findings.note("descriptors", fmt::format("this user is limited to {} open files; raise the limit to {} (systemd: "
                                           "LimitNOFILE) to serve thousands of clients",
                                           limit.rlim_max, kDescriptorsWanted));
}

void check_certificates(const config::Tls& tls, const std::string& role, Findings& findings) {
  if (!tls.has_certificate()) return;
  const std::string key = tls.with_files_of(role).server.key.path;
  if (::access(key.c_str(), R_OK) != 0 && errno == EACCES)
    return findings.note("tls", fmt::format("not checked: this user cannot read {}; run `sudo kraken doctor`", key));
  log::configure(log::Level::kError, log::Format::kConsole, "doctor");
  config::Tls needed = tls;
  needed.server.disabled = false;  // or a certificate that cannot be used would do
  const auto certificates = net::Certificates::open(needed, role);
  if (!certificates) return findings.bad("tls", certificates.error().detail);
  const std::string problem = (*certificates)->problem();
  problem.empty() ? findings.good("tls", "the certificate is valid") : findings.bad("tls", problem);
}

void check_addresses(const Bind& bind, Findings& findings) {
  log::configure(log::Level::kError, log::Format::kConsole, "doctor");  // what was found is told below
  net::Loop loop("doctor");
  net::OwnAddress own(bind.addresses);
  if (const auto looked = net::block_on(loop.executor(), own.look()); !looked)
    return findings.bad(bind.key, looked.error().detail);
  const std::vector<std::string> listen = own.now().listen.own;
  const std::string names = fmt::format("{}", fmt::join(listen, ", "));
  const std::string& host = bind.addresses.host;
  const auto other = std::ranges::find_if_not(bind.others, config::is_loopback);
  if (listen.empty()) {
    findings.note(
        bind.key,
        fmt::format("{} does not resolve to a local address, so other hosts cannot connect; check DNS", host));
  } else if (std::ranges::all_of(listen, config::is_loopback) && other != bind.others.end()) {
    findings.bad(
        bind.key,
        fmt::format("{}: the ports bind only {}, which {} cannot reach, but the cluster includes {}. Set {} to this "
                    "host's address on that network, and set either tls.dir or tls.server.disabled: true",
                    host, names, bind.who, *other, bind.key));
  } else {
    findings.good(bind.key, fmt::format("{}: the ports bind {}", host, names));
  }
  if (!bind.running && !listen.empty()) check_ports(own.listen(), bind.ports, names, findings);
}

}  // namespace kraken::tools::doctor
