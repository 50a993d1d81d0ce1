// `kraken repair` and, as the operational guide writes it, `kraken -origin origin0 -repair`: blobs to where the ring
// wants them. It starts the job, follows it and prints each copy.

#include <unistd.h>

#include <cstdio>
#include <thread>

#include "tools/caller.h"
#include "tools/cluster/blob_repair.h"
#include "tools/output.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

constexpr Duration kPoll = std::chrono::milliseconds(300);
constexpr Duration kReplaceAgain = std::chrono::seconds(3);
constexpr std::size_t kErrorsMax = 20;

/// Any node answers for the whole ring. kNotFound: no node of the ring has that label, or is that host.
Result<> check_origin(StatusSession& cluster, const BlobRepairArguments& arguments) {
  const auto status = cluster.status();  // also leaves a node that has not joined
  if (arguments.origin.empty()) return {};
  if (!status)
    return std::unexpected(
        status.error().within(fmt::format("request to {}:{} (--host)", cluster.node.host, cluster.node.port)));
  std::string labels;
  for (const health::NodeStatus& node : status->nodes) {
    const std::string label = node.label;
    if (label == arguments.origin || node.ring.changes.contains(arguments.origin)) return {};
    labels += (labels.empty() ? "" : ", ") + label;
  }
  return fail(Code::kNotFound, "no origin {} in the ring; there are {}", arguments.origin, labels);
}

void print_event(const admin::RepairEvent& event, Printer& out) {
  const std::string error = event.error;
  out.print("origin: {}, content: {}, {}: {}\n", event.origin, event.content, event.what, error.empty() ? "OK" : error);
}

std::string progress_text(const admin::RepairProgress& at) {
  std::string text =
      fmt::format("{} of {} shards satisfied; {} copies ({}) to make, {} to delete", at.shards.satisfied,
                  at.shards.total, at.copies_left, human_bytes(static_cast<double>(at.bytes_left)), at.let_go_left);
  if (at.bytes_per_second > 0) text += fmt::format(", {}/s", human_bytes(at.bytes_per_second));
  if (at.eta_s) text += fmt::format(", about {} left", human_duration(*at.eta_s));
  return text;
}

/// The guide replaces a failed node by repairing its label: a new, empty folder that waits under it is taken in. Where
/// nobody waits, or the old one is heard, there is nothing to replace.
void replace_if_waiting(StatusSession& cluster, const BlobRepairArguments& arguments) {
  const auto status = cluster.status();
  const auto is_member = [&](const health::NodeStatus& node) {
    return node.label == arguments.origin && node.ring.epoch > 0;
  };
  if (status && std::ranges::any_of(status->nodes, is_member)) return;
  const auto replaced = cluster.call(api::kRing.replace({arguments.origin}));
  if (replaced) fmt::print(stderr, "kraken: {}", *replaced);
}

/// Until it is done, or nothing has moved for as long as --patience allows.
Outcome follow_repair(StatusSession& cluster, const BlobRepairArguments& arguments, std::string cursor, Printer& out) {
  const bool terminal = ::isatty(STDERR_FILENO) == 1;
  std::size_t made = 0, deleted = 0, failed = 0;
  admin::RepairProgress last;
  MonotonicTime moved = system_clock().monotonic();
  MonotonicTime told = moved;
  MonotonicTime replaced = moved;
  for (;;) {
    const auto answer = cluster.call(api::kRepair.progress({arguments.origin, cursor}));
    const MonotonicTime now = system_clock().monotonic();
    if (answer) {
      const admin::RepairProgress& at = *answer;
      cursor = at.cursor;
      for (const admin::RepairEvent& event : at.events) {
        const bool bad = !event.error.empty();
        if (bad && ++failed > kErrorsMax) continue;
        if (terminal) erase_line();
        print_event(event, out);
        if (!bad) ++(event.what == "deleted" ? deleted : made);
      }
      flush_output();
      if (!arguments.origin.empty() && !at.satisfied && now - replaced > kReplaceAgain) {
        replaced = now;
        replace_if_waiting(cluster, arguments);  // the new node may have begun to wait only now
      }
      const std::string progress = progress_text(at);
      if (at.has_moved_since(last)) moved = now;
      last = at;
      if (at.satisfied && at.events.empty()) {
        if (terminal) erase_line();
        fmt::print(stderr, "kraken: all blobs{} are balanced for ring {}: {} copies made, {} deleted\n",
                   arguments.origin.empty() ? "" : " of " + arguments.origin, at.epoch, made, deleted);
        return kExitOk;
      }
      if (terminal) {
        erase_line();
        fmt::print(stderr, "{}", progress);
      } else if (now - told > std::chrono::seconds(10)) {
        told = now;
        fmt::print(stderr, "kraken: {}; {}\n", progress, at.why);
      }
      if (now - moved > arguments.patience) {
        if (terminal) erase_line();
        return failure(
            Error{Code::kUnavailable,
                  fmt::format("nothing moved for {} s: {}. The nodes go on by themselves; run it again to follow them",
                              arguments.patience.count(), at.why)});
      }
    } else if (answer.error().code == Code::kConflict) {
      return failure(answer.error());
    } else if (now - moved > arguments.patience) {
      return failure(answer.error(),
                     fmt::format("{}:{} does not answer any more", cluster.node.host, cluster.node.port));
    }
    std::this_thread::sleep_for(kPoll);
  }
}

Outcome plan_repair(StatusSession& cluster, const BlobRepairArguments& arguments, Printer& out) {
  cluster.timeout = std::chrono::minutes(2);
  const auto plan = cluster.call(api::kRepair.plan({arguments.origin}));
  if (!plan) return failure(plan.error());
  double bytes = 0;
  std::size_t copies = 0;
  for (const admin::RepairStep& step : plan->steps) {
    const bool copy = step.what == "copy";
    copies += copy ? 1 : 0;
    bytes += copy ? static_cast<double>(step.bytes) : 0;
    out.print("origin: {}, content: {}, would {}\n", step.origin, step.content, step.what);
  }
  fmt::print(stderr, "kraken: {}{} steps, {} of them copies of {}; nothing was changed\n",
             plan->more ? "more than " : "", plan->steps.size(), copies, human_bytes(bytes));
  return kExitOk;
}

}  // namespace

Outcome repair_online(const BlobRepairArguments& arguments, Printer& out) {
  StatusSession cluster(arguments.host);
  if (const auto connected = cluster.connect(); !connected) return failure(connected.error());
  if (const auto known = check_origin(cluster, arguments); !known) return failure(known.error());
  if (arguments.dry_run) return plan_repair(cluster, arguments, out);
  if (!arguments.origin.empty()) replace_if_waiting(cluster, arguments);
  const auto begun =
      cluster.call(api::kRepair.start({arguments.origin, static_cast<std::uint32_t>(arguments.patience.count())}));
  if (!begun) return failure(begun.error(), fmt::format("request to {}:{}", cluster.node.host, cluster.node.port));
  for (const auto& [label, why] : begun->unreachable)
    fmt::print(stderr, "kraken: {} does not answer: {}\n", label, why);
  return follow_repair(cluster, arguments, begun->cursor, out);
}

}  // namespace kraken::tools
