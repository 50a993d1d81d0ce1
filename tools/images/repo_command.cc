// kraken repo: a repository as a whole, and what was deleted from it by mistake.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "src/api/teams.h"
#include "src/core/names.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/image_names.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct Words {
  std::string name;
  bool yes = false;
};

Result<json> remove_all(const AdminSession& cluster, const std::string& name) {
  json counts;
  const auto take = [&counts](const json& line) {
    for (const char* key : {"manifests", "tags", "left"}) counts[key] = line.value(key, 0);
  };
  KR_CHECK(follow_job(cluster, api::kRepositories.remove({name}), "more", take));
  return counts;
}

int remove(const Words& words, const AdminSession& cluster) {
  const std::string what = "repo rm " + words.name;
  if (const auto name = Repository::parse(words.name); !name) return report(name.error(), what);
  if (!words.yes) {
    const auto content = cluster.call(api::kRepositories.show({words.name}));
    if (!content) return report(content.error(), what);
    const auto answer = confirm(fmt::format("{} has {} tags and {} untagged manifests. Delete all?",
                                            with_pod_names(words.name), content->tags, content->untagged));
    if (!answer) return report(answer.error(), what);
    if (!*answer) return report(Error{Code::kConflict, "nothing was deleted"});
  }
  const auto removed = remove_all(cluster, words.name);
  if (!removed) return report(removed.error(), what);
  if (cluster.output == Output::kJson) {
    fmt::print("{}\n", removed->dump(2));
  } else {
    fmt::print(
        "{}: {} manifests deleted, with {} tags. Garbage collection frees the space later; `kraken gc free` does "
        "so now.\n",
        with_pod_names(words.name), removed->value("manifests", 0), removed->value("tags", 0));
  }
  const int left = removed->value("left", 0);
  if (left == 0) return kExitOk;
  return report(
      Error{Code::kDenied,
            fmt::format("{} manifests were kept because they, or an index that references them, have protected tags",
                        left)},
      what);
}

int show_deleted(const Words& words, const AdminSession& cluster) {
  const auto deleted = cluster.call(api::kRepositories.deleted({words.name}));
  if (!deleted) return report(deleted.error(), "repo deleted " + words.name);
  if (cluster.output == Output::kJson) {
    fmt::print("{}\n", message_text(*deleted, 2));
    return kExitOk;
  }
  for (const auto& one : deleted->tags)
    fmt::print("{}:{} ({}), deleted {} ago\n", with_pod_names(words.name), one.tag, one.manifest,
               human_duration(one.deleted_s));
  if (deleted->tags.empty()) fmt::print("{} has no recently deleted tags.\n", with_pod_names(words.name));
  return kExitOk;
}

int undelete(const Words& words, const AdminSession& cluster) {
  const auto back = cluster.call(api::kRepositories.undelete({words.name}));
  if (!back) return report(back.error(), "repo undelete " + words.name);
  if (cluster.output == Output::kJson) {
    fmt::print("{}\n", message_text(*back, 2));
    return kExitOk;
  }
  fmt::print("Restored {}: {}{}{}\n", with_pod_names(words.name), back->manifest, back->tags.empty() ? "" : ", tagged ",
             fmt::join(back->tags, ", "));
  return kExitOk;
}

}  // namespace

void add_repo(CLI::App& app, Invocation& invocation) {
  CLI::App* repo = add_command(app, "repo", "List and delete repositories, and restore deleted images", kContentGroup);
  repo->require_subcommand(1);
  add_repo_list(*repo, invocation);
  auto words = std::make_shared<Words>();
  const auto add = [&](const char* verb, const char* help, auto run) {
    return add_admin_command(*repo, invocation, verb, help, [words, run](AdminSession& cluster) {
      cluster.timeout = std::chrono::minutes(5);
      return run(*words, cluster);
    });
  };
  CLI::App* rm = add("rm", "Delete all tags and manifests of a repository", remove);
  rm->add_option("name", words->name, "Repository name, such as team/app")->type_name(kImageName)->required();
  rm->add_flag("--yes", words->yes, "Skip the confirmation prompt");
  rm->footer(
      "Example:\n"
      "  kraken repo rm team/app\n\n"
      "Images pushed during the deletion are kept. If interrupted, run the command again to resume.");

  CLI::App* deleted = add("deleted", "List deleted tags that can be restored", show_deleted);
  deleted->add_option("name", words->name, "Repository name, such as team/app")->type_name(kImageName)->required();
  deleted->footer("Example:\n  kraken repo deleted team/app");

  CLI::App* back = add("undelete", "Restore a deleted tag or manifest", undelete);
  back->add_option("name", words->name, "Tag (team/app:v1), or manifest (team/app@sha256:...) to restore with its tags")
      ->type_name(kImageName)
      ->required();
  back->footer(
      "Examples:\n"
      "  kraken repo undelete team/app:v1\n"
      "  kraken repo undelete team/app@sha256:4a3f...\n\n"
      "An image can be restored until its blobs are garbage-collected: at least `gc.hold` plus `gc.grace`.");
}

}  // namespace kraken::tools
