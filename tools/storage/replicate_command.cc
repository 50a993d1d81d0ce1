// kraken replicate: what another cluster or registry lacks of what it ought to have, and has it sent.

#include "src/base/json_fields.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

struct ReplicateArguments {
  api::Upkeep::Remote request;

  void declare(Options& options) {
    options
        .add("--remote", request.remote, arg::text("REMOTE"),
             "Select the target by its name under `remotes` in the node configuration")
        .required();
    options.add("--dry-run", request.dry_run, "List the differences without replicating");
  }
};

struct RemoteDifference {
  std::string value{}, here{}, there{};
  void fields(this auto& s, auto each) { KR_REQUIRED(value) KR_SPARSE(here, there) }
};

struct ComparisonTotals {
  std::uint64_t compared = 0, different = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(compared) KR_SPARSE(different) }
};

struct ComparisonError {
  std::string error{};
  void fields(this auto& s, auto each) { KR_REQUIRED(error) }
};

std::string difference_text(const RemoteDifference& one) {
  return fmt::format("{}: local {}, remote {}\n", one.value, one.here, one.there.empty() ? "missing" : one.there);
}

Result<Value> compare_with_remote(const api::Upkeep::Remote& request, const AdminSession& cluster, Printer& out) {
  const auto print_difference = [&out](const std::string& line) {
    out.emit(job_line(line, difference_text));
    flush_output();
  };
  KR_TRY(const std::string last, follow_job(cluster, api::kUpkeep.replicate(request), "compared", print_difference));
  KR_TRY(const auto totals, parse_message<ComparisonTotals>(last));
  const bool is_queued = !request.dry_run && totals.different != 0;
  return Value{fmt::format("{} compared, {} differ{}\n", totals.compared, totals.different,
                           is_queued ? "; replication is queued, follow it with `kraken status`" : ""),
               last};
}

Outcome replicate_now(const ReplicateArguments& arguments, const AdminSession& cluster, Printer& out) {
  const auto totals = compare_with_remote(arguments.request, cluster, out);
  if (totals) return *totals;
  return failure(totals.error(), "replicate").after({"", message_text(ComparisonError{totals.error().detail})});
}

}  // namespace

Commands replicate_commands() {
  return {command<replicate_now, ReplicateArguments>(
      "replicate", "Replicate missing content to another cluster or registry",
      "Example:\n  kraken replicate --remote tokyo --dry-run\n\n"
      "Nodes also do this automatically every six hours. See docs/guides/replication.md.")};
}

}  // namespace kraken::tools
