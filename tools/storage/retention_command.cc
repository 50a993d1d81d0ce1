// kraken retention: what the rules of the configuration let go.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct Words {
  bool dry_run = false;
  bool yes = false;
};

struct Sum {
  std::uint64_t tags = 0;
  std::uint64_t manifests = 0;
  bool more = false;
  std::string str() const {
    const auto count = [](std::uint64_t number, std::string_view what) {
      return fmt::format("{} {}{}", number, what, number == 1 ? "" : "s");
    };
    return count(tags, "tag") + " and " + count(manifests, "manifest");
  }
};

void show(const json& gone, Output output) {
  if (output == Output::kJson) {
    fmt::print("{}\n", gone.dump());
  } else {
    const std::string repository = gone.value("repository", "");
    const std::string manifest = gone.value("manifest", "");
    const std::string name = gone.contains("tag")
                                 ? fmt::format("{}:{} ({})", repository, gone.value("tag", ""), manifest)
                                 : fmt::format("{}@{}", repository, manifest);
    const std::string pulled =
        gone.contains("pulled_s") ? fmt::format(", pulled {} ago", human_duration(gone.value("pulled_s", 0.0))) : "";
    fmt::print("{}, {} {} ago{}\n", name, gone.contains("cached") ? "cached" : "pushed",
               human_duration(gone.value("pushed_s", 0.0)), pulled);
  }
  flush_output();
}

Result<Sum> ask_node(const AdminSession& cluster, bool dry_run, Output output, bool shows) {
  Sum sum;
  const auto take = [&](const json& said) {
    if (said.contains("tags"))
      sum = {said.value("tags", sum.tags), said.value("manifests", sum.manifests), said.value("more", false)};
    else if (shows)
      show(said, output);
  };
  KR_CHECK(follow_job(cluster, api::kUpkeep.retention({dry_run}), "tags", take));
  return sum;
}

int run(const Words& words, const AdminSession& cluster) {
  const Output output = cluster.output;
  const bool asks = !words.dry_run && !words.yes;
  auto sum = ask_node(cluster, words.dry_run || asks, output, true);
  if (!sum) return report(sum.error(), "retention run");
  if (asks && sum->tags + sum->manifests > 0) {
    const auto answer = confirm("Delete " + sum->str() + "?");
    if (!answer) return report(answer.error(), "retention run");
    if (!*answer) return report(Error{Code::kConflict, "nothing was deleted"});
    sum = ask_node(cluster, false, output, false);
    if (!sum) return report(sum.error(), "retention run");
  }
  if (output != Output::kJson) fmt::print("{} {}\n", sum->str(), words.dry_run ? "would be deleted" : "deleted");
  if (sum->more) fmt::print(stderr, "kraken: more remain; run the command again\n");
  return sum->more && !words.dry_run ? kExitPartial : kExitOk;
}

}  // namespace

void add_retention(CLI::App& app, Invocation& invocation) {
  CLI::App* retention = add_command(app, "retention", "Apply retention rules to old tags and manifests", kStorageGroup);
  retention->require_subcommand(1);
  auto words = std::make_shared<Words>();
  CLI::App* command = add_admin_command(*retention, invocation, "run",
                                        "Delete expired tags and manifests now; nodes also do this every six hours",
                                        [words](AdminSession& cluster) { return run(*words, cluster); });
  command->add_flag("--dry-run", words->dry_run, "List what would be deleted without deleting it");
  command->add_flag("--yes", words->yes, "Skip the confirmation prompt");
  command->footer("Examples:\n  kraken retention run --dry-run\n  kraken retention run --yes");
}

}  // namespace kraken::tools
