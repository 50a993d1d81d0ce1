#include "tools/doctor/doctor.h"

#include <linux/magic.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <sstream>

#include "config/host.h"
#include "src/base/build_info.h"
#include "src/base/log.h"
#include "src/base/printable.h"
#include "src/net/certificates.h"
#include "src/net/listen.h"
#include "src/net/loop.h"

namespace kraken::doctor {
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

std::string usual_id(const std::string& what) {
  static const std::map<std::string, std::string> ids{
      {"access", "D01"},  {"p2p.access", "D01"},    {"configuration", "D02"}, {"hashstate", "D03"},
      {"label", "D03"},   {"store", "D05"},         {"node.host", "D10"},     {"agent.host", "D10"},
      {"ports", "D11"},   {"cluster.hosts", "D12"}, {"tls", "D21"},           {"descriptors", "D33"},
      {"runtime", "D40"}, {"binary", "D50"},        {"node", "D60"},          {"agent", "D60"},
      {"cluster", "D60"}};
  if (const auto found = ids.find(what); found != ids.end()) return found->second;
  return what.starts_with("node ") ? "D12" : "D30";  // the rest are directories
}

void check_file_system(const std::string& key, const fs::path& path, Findings& findings) {
  struct statfs system{};
  if (::statfs(path.c_str(), &system) != 0) return;
  if (system.f_type == TMPFS_MAGIC)
    findings.note(key, path.string() + " is on tmpfs, so a reboot empties it; use a disk");
  if (system.f_ffree < system.f_files / 20)
    findings.note(key, fmt::format("only {} of {} inodes are free at {}; delete files or grow the file system",
                                   system.f_ffree, system.f_files, path.string()));
}

}  // namespace

void Findings::add(Finding finding) {
  if (finding.id.empty()) finding.id = usual_id(finding.what);
  all_.push_back(std::move(finding));
}

void Findings::skipped(std::string what, const std::string& why) {
  add({.kind = Finding::Kind::kNote,
       .what = std::move(what),
       .text = "not checked: " + why + (::geteuid() == 0 ? "" : "; run `sudo kraken doctor`"),
       .is_skipped = true});
}

const char* kind_word(Finding::Kind kind) {
  return kind == Finding::Kind::kGood ? "good" : kind == Finding::Kind::kNote ? "note" : "BAD";
}

std::string format_findings(const Findings& findings) {
  const std::vector<Finding>& all = findings.all();
  std::string text;
  for (const Finding& one : all) {
    text += fmt::format("{:<5} {:<18} {} [{}]\n", kind_word(one.kind), one.what, printable(one.text), one.id);
    if (!one.next.empty()) text += fmt::format("{:25}next: {}\n", "", one.next);
  }
  const auto skipped = std::ranges::count_if(all, &Finding::is_skipped);
  return text + fmt::format("{} checks: {} bad, {} to note, {} skipped\n", all.size(),
                            std::ranges::count(all, Finding::Kind::kBad, &Finding::kind),
                            std::ranges::count(all, Finding::Kind::kNote, &Finding::kind) - skipped, skipped);
}

fs::path visible(fs::path path) {
  struct stat there{};
  while (::stat(path.c_str(), &there) != 0 && path.has_parent_path() && path != path.parent_path())
    path = path.parent_path();
  return path;
}

void check_folder(const std::string& key, const std::string& path, Findings& findings) {
  const fs::path there = visible(path);
  check_file_system(key, there, findings);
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

std::optional<double> metric_sum(const std::string& metrics, std::string_view name) {
  std::optional<double> sum;
  std::istringstream lines(metrics);
  for (std::string line; std::getline(lines, line);)
    if (line.substr(0, line.find_first_of("{ ")) == name)
      sum = sum.value_or(0) + std::strtod(line.substr(line.rfind(' ') + 1).c_str(), nullptr);
  return sum;
}

void check_process(const std::string& metrics, Findings& findings) {
  if (!metrics.empty() && !metrics.contains(fmt::format("commit=\"{}\"", build_commit())))
    findings.note("binary", "the service runs a different build than this command; restart it to finish an upgrade");
  rlimit own{};
  if (::getrlimit(RLIMIT_NOFILE, &own) != 0) return;
  const auto of_service = metric_sum(metrics, "process_max_fds");
  const double limit = of_service.value_or(static_cast<double>(own.rlim_max));
  if (limit >= kDescriptorsWanted) return findings.good("descriptors", fmt::format("up to {:.0f} open files", limit));
  findings.note("descriptors", fmt::format("{} is limited to {:.0f} open files; raise the limit to {} (systemd: "
                                           "LimitNOFILE) to serve thousands of clients",
                                           of_service ? "the service" : "this user", limit, kDescriptorsWanted));
}

void check_certificates(const config::Tls& tls, const std::string& role, Findings& findings) {
  if (!tls.has_certificate()) return;
  const std::string key = tls.with_files_of(role).server.key.path;
  if (::access(key.c_str(), R_OK) != 0 && errno == EACCES)
    return findings.skipped("tls", "this user cannot read " + key);
  if (tls.is_generated && ::access(key.c_str(), F_OK) != 0)
    return findings.skipped("tls", "the node has not generated its certificate yet");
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

}  // namespace kraken::doctor
