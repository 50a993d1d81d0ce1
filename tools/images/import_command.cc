// kraken import: makes the images of a mirrored registry the cluster's own.

#include <algorithm>

#include "src/base/human.h"
#include "src/base/json_fields.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/image_names.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

struct ImportArguments {
  std::vector<std::string> sources;
  api::Cache::Import request;

  void declare(Options& options) {
    options.add("source", sources, arg::kText, "HOST/NAME of a repository, a pattern of them, or one image").required();
    options.add("--to", request.to, arg::text("PREFIX"), "Replace each source's directory (default: keep the names)");
    options.add("--tags", request.tags, arg::text("REGEX"), "Import only these tags, with their signatures");
    options.add("--dry-run", request.dry_run, "List what would be imported");
  }
};

/// It is either a repository that has been copied, or an image that differs.
struct ImportLine {
  std::string repository{}, image{}, why{};
  std::uint64_t done = 0;
  void fields(this auto& s, auto each) { KR_SPARSE(repository, image, why, done) }
};

struct ImportTotals {
  std::uint64_t repositories = 0, tags = 0, signatures = 0, untagged = 0, bytes = 0, different = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(repositories, tags, signatures, untagged, bytes, different) }
};

/// Returns "1 tag" or "2,410 tags".
std::string grouped_count(std::uint64_t count, std::string_view one, std::string_view many) {
  return fmt::format("{} {}", fmt::group_digits(count), count == 1 ? one : many);
}

std::string import_summary(const ImportArguments& arguments, const ImportTotals& totals) {
  const std::string amounts = fmt::format(
      "{}, {}{} and {}", grouped_count(totals.repositories, "repository", "repositories"),
      grouped_count(totals.tags, "tag", "tags"),
      totals.untagged == 0 ? "" : ", " + grouped_count(totals.untagged, "untagged image", "untagged images"),
      grouped_count(totals.signatures, "signature", "signatures"));
  const std::string rest = grouped_count(totals.different, "name", "names");
  if (arguments.request.dry_run)
    return fmt::format("Would import {}.{}\n", amounts,
                       totals.different == 0 ? "" : " " + rest + " cannot be imported.");
  const std::string first = pod_name(arguments.sources.front());
  const std::string host = first.substr(0, first.find('/'));
  const auto is_there = [&](const std::string& source) { return pod_name(source).starts_with(host + "/"); };
  const std::string other =
      begins_with_host(first) && std::ranges::all_of(arguments.sources, is_there) ? host : "the upstream";
  const std::string verdict =
      totals.different == 0 ? "All match" : rest + (totals.different == 1 ? " differs from" : " differ from");
  return fmt::format("Imported {} ({}). {} {}.\n", amounts, human_bytes(static_cast<double>(totals.bytes)), verdict,
                     other);
}

Outcome import_images(const ImportArguments& arguments, const AdminSession& cluster, Printer& out) {
  api::Cache::Import request = arguments.request;
  for (const std::string& source : arguments.sources)
    request.from += (request.from.empty() ? "" : ",") + stored_name(cluster, source);
  const auto print_line = [&out](const std::string& text) {
    const ImportLine line = parse_message<ImportLine>(text).value_or(ImportLine());
    if (line.image.empty()) {
      out.progress(fmt::format("{}: {} done", line.repository, plural(line.done, "tag")));
    } else {
      out.emit({fmt::format("{}: {}\n", line.image, quote_node(line.why)), text});
      flush_output();
    }
  };
  KR_TRY(const std::string last, follow_job(cluster, api::kCache.import_images(request), "different", print_line));
  KR_TRY(const auto totals, parse_message<ImportTotals>(last));
  return {Value{import_summary(arguments, totals), last}, totals.different == 0 ? kExitOk : kExitPartial};
}

}  // namespace

Commands registry_import_commands() {
  return {command<import_images, ImportArguments>(
      "import", "Make the images of a mirrored registry the cluster's own",
      "Examples:\n  kraken import 'registry.example.com/team-a/**' --to team-a\n"
      "  kraken import registry.example.com/team-a/app --tags 'v.*' --dry-run\n\n"
      "It never overwrites a tag that was pushed here, and a second run copies only the difference. It ends with a\n"
      "comparison, and exits with code 8 if anything differs. See docs/guides/import.md.")};
}

}  // namespace kraken::tools
