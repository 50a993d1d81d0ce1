#include <algorithm>

#include "src/base/printable.h"
#include "src/node/health/problems.h"

namespace kraken::admin {

std::span<const ProblemKind> problem_kinds() {
  static constexpr ProblemKind kAll[] = {
      {"no_leader", "page", "kraken status --watch", "Some metadata shards cannot accept writes.",
       "Start the stopped nodes. If most disks are permanently lost, stop the surviving nodes and run `kraken repair "
       "--offline recover`, which previews the recovery, or restore a backup. See docs/operations/quorum-loss.md."},
      {"no_pushes", "page", "kraken doctor",
       "All disks are full, too few nodes are reachable to store a blob, or an upgrade waits for a node.",
       "Free disk space, or start the stopped nodes."},
      {"pulls_failing", "page", "kraken doctor", "Pulls keep failing on the side of the nodes or agents.",
       "Resolve any other problem first. Otherwise follow the error in the message; it often names an upstream or a "
       "backend. See docs/operations/troubleshooting.md."},
      {"pushes_failing", "page", "kraken doctor", "Pushes keep failing on the side of the nodes.",
       "Resolve any other problem first. Otherwise follow the error in the message. See "
       "docs/operations/troubleshooting.md."},
      {"no_copy", "page", "kraken repair images --dry-run", "Every copy of some blobs is corrupt or missing.",
       "`kraken repair images` lists the affected images and refills them from a backup, a backend or agents. Push the "
       "rest again."},
      {"audit_log", "page", "kraken doctor", "The audit log cannot be written.",
       "Free space for access.audit.file, or make it writable by the service user."},
      {"agents_refused", "ticket", "kraken doctor", "A node cannot verify the certificates of some agents.",
       "Compare the clocks of the node and the hosts. Otherwise run `kraken doctor` on the host that the message "
       "names."},
      {"host_failing", "ticket", "kraken doctor", "Pulls keep failing on a few hosts, and work on the others.",
       "Run `kraken doctor` on the hosts that the message names."},
      {"peers_failing", "ticket", "kraken help peers_failing",
       "Agents get nothing from their peers, so the nodes send every copy.",
       "Allow agent.peer_port (16001) between the hosts, and check that their p2p settings and CAs match."},
      {"down", "ticket", "kraken heal", "A node is unreachable.",
       "Run `kraken heal` on its host. If the host is permanently lost, replace it; see docs/operations/nodes.md."},
      {"not_ready", "ticket", "kraken doctor", "A node is catching up, or one of its disks is full or has failed.",
       "Wait for a node that has just started. Otherwise run `kraken doctor` on its host."},
      {"port_closed", "ticket", "kraken doctor",
       "A running node does not accept connections from another node on some ports.",
       "Allow these TCP ports between the nodes in both hosts' firewalls. See docs/operations/production.md."},
      {"link_cut", "ticket", "kraken doctor", "Two nodes communicate only through a third.",
       "Repair the network or the firewall between them."},
      {"refused", "ticket", "kraken doctor", "Two nodes reject each other.",
       "Correct the certificate, cluster token or data directory that the message names."},
      {"config_differs", "ticket", "kraken config print", "A setting that must match on all nodes differs on one.",
       "Compare `kraken config print` on the nodes, correct the file, and reload or restart that node."},
      {"inodes_low", "ticket", "df -i", "A node's file system has less than a tenth of its inodes left.",
       "Each blob needs one or two. Delete images, lower gc.cache_expiry, or grow the file system."},
      {"many_revocations", "ticket", "kraken cert revoke --list", "There are more than 100,000 revocations.",
       "Every agent holds them all. Set enrollment.certificate_lifetime_max so that old ones expire."},
      {"slow_disk", "ticket", "kraken top", "Syncs of a node's Raft log take more than half a second.",
       "Check the disk with `iostat -x` and `dmesg`, and move metadata.path to an SSD of its own."},
      {"clock_skew", "ticket", "timedatectl set-ntp true", "A node's clock is more than 30 seconds off.",
       "Synchronize it. Certificates, tokens and conflicts between clusters depend on the time."},
      {"fenced", "ticket", "kraken doctor", "A replica has diverged from the others and no longer serves its shard.",
       "Follow the message. See docs/design/consensus.md."},
      {"backend", "ticket", "kraken backend check",
       "An upstream cannot be used, or a storage backend cannot be set up or written, or lacks its ownership marker.",
       "Restore the service or its credentials. Pending writes stay on the nodes and are retried."},
      {"remote", "ticket", "kraken task ls", "A replication target is unreachable or rejects an image.",
       "Restore the target or its credentials. Pending changes are retried."},
      {"conflict", "ticket", "kraken help conflict", "Two clusters accepted different pushes of the same tag.",
       "The later push won. Push the other image again if it is the right one."},
      {"content", "ticket", "kraken task ls", "A background task or a webhook keeps failing.",
       "Remove the cause that the message names. The task is retried."},
      {"certificate", "ticket", "kraken cert issue --help", "A certificate or CA is expiring, expired or unreadable.",
       "Renew it; nodes reload the files within ten seconds. See docs/guides/tls.md."},
      {"users_file", "ticket", "kraken config check",
       "access.htpasswd is invalid, and the previous users stay in effect.",
       "Correct the line that the message names."},
      {"open_peers", "ticket", "kraken help open_peers", "Peers download private images without authorization.",
       "Once no agent of Uber Kraken is left, set `p2p.access: on` and reload the nodes."},
      {"backup", "ticket", "kraken backup ls", "A scheduled backup failed or is overdue.",
       "Check the backup target, then run `kraken backup create`."},
      {"restore_paused", "ticket", "kraken backup resume", "Background work is paused after a restore.",
       "Check the restored images, then run `kraken backup resume`. On other hosts, add `--take-over` unless it is a "
       "rehearsal."},
      {"gc_suspended", "ticket", "kraken repair images",
       "Garbage collection and retention are off after a quorum recovery.",
       "Finish the recovery; see docs/operations/quorum-loss.md."},
  };
  return kAll;
}

std::string problem_text(const Problem& problem) {
  const std::string& node = problem.node;
  return printable((node.empty() ? "" : node + ": ") + problem.text);
}

std::string problem_next(const Problem& problem) {
  const std::string& node = problem.node;
  return printable(problem.next + (node.empty() ? "" : "  # on " + node));
}

const ProblemKind& problem_kind(std::string_view code) {
  static constexpr ProblemKind kOfNewerNode{"", "ticket", "kraken doctor", "", ""};
  const auto kinds = problem_kinds();
  const auto found = std::ranges::find(kinds, code, &ProblemKind::code);
  return found == kinds.end() ? kOfNewerNode : *found;
}

}  // namespace kraken::admin
