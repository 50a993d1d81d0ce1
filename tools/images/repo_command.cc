// kraken repo: a repository as a whole, and what was deleted from it by mistake.

#include "src/api/teams.h"
#include "src/base/json_fields.h"
#include "src/core/names.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/image_names.h"
#include "tools/job_follower.h"

namespace kraken::tools {
namespace {

constexpr Duration kRepositoryTimeout = std::chrono::minutes(5);

struct RepositoryArguments {
  std::string name;

  void declare(Options& options) {
    options.add("name", name, arg::kImage, "Repository name, such as team/app").required();
  }
};

struct RemoveRepositoryArguments : RepositoryArguments {
  bool yes = false;

  void declare(Options& options) {
    RepositoryArguments::declare(options);
    options.add("--yes", yes, "Skip the confirmation prompt");
  }
};

struct UndeleteArguments {
  std::string name;

  void declare(Options& options) {
    options
        .add("name", name, arg::kImage, "Tag (team/app:v1), or manifest (team/app@sha256:...) to restore with its tags")
        .required();
  }
};

struct RemovedCounts {
  std::uint64_t manifests = 0, tags = 0, left = 0;
  void fields(this auto& s, auto each) { KR_ADDED(manifests, tags, left) }
};

Result<RemovedCounts> remove_all_images(const AdminSession& cluster, const std::string& name) {
  KR_TRY(const std::string totals,
         follow_job(cluster, api::kRepositories.remove({name}), "more", [](const std::string&) {}));
  return parse_message<RemovedCounts>(totals);
}

Outcome remove_repository(const RemoveRepositoryArguments& arguments, AdminSession& cluster) {
  cluster.timeout = kRepositoryTimeout;
  const std::string what = "repo rm " + arguments.name;
  if (const auto name = Repository::parse(arguments.name); !name) return failure(name.error(), what);
  if (!arguments.yes) {
    const auto content = cluster.call(api::kRepositories.show({arguments.name}));
    if (!content) return failure(content.error(), what);
    const auto answer = confirm(fmt::format("{} has {} tags and {} untagged manifests. Delete all?",
                                            pod_name(arguments.name), content->tags, content->untagged));
    if (!answer) return failure(answer.error(), what);
    if (!*answer) return failure({Code::kConflict, "nothing was deleted"});
  }
  const auto removed = remove_all_images(cluster, arguments.name);
  if (!removed) return failure(removed.error(), what);
  Value counts = value_of(*removed, fmt::format("{}: {} manifests deleted, with {} tags. Garbage collection frees the "
                                                "space later; `kraken gc free` does so now.\n",
                                                pod_name(arguments.name), removed->manifests, removed->tags));
  if (removed->left == 0) return counts;
  const std::string kept = fmt::format(
      "{} manifests were kept because they, or an index that references them, have protected tags", removed->left);
  return failure({Code::kDenied, kept}, what).after(counts);
}

Outcome show_deleted(const RepositoryArguments& arguments, AdminSession& cluster) {
  cluster.timeout = kRepositoryTimeout;
  const auto deleted = cluster.call(api::kRepositories.deleted({arguments.name}));
  if (!deleted) return failure(deleted.error(), "repo deleted " + arguments.name);
  const std::string name = pod_name(arguments.name);
  std::string text = deleted->tags.empty() ? name + " has no recently deleted tags.\n" : "";
  for (const auto& one : deleted->tags)
    append_to(text, "{}:{} ({}), deleted {} ago\n", name, one.tag, one.manifest, human_duration(one.deleted_s));
  return value_of(*deleted, text);
}

Outcome undelete_image(const UndeleteArguments& arguments, AdminSession& cluster) {
  cluster.timeout = kRepositoryTimeout;
  const auto back = cluster.call(api::kRepositories.undelete({arguments.name}));
  if (!back) return failure(back.error(), "repo undelete " + arguments.name);
  return value_of(*back, fmt::format("Restored {}: {}{}{}\n", pod_name(arguments.name), back->manifest,
                                     back->tags.empty() ? "" : ", tagged ", fmt::join(back->tags, ", ")));
}

}  // namespace

Commands repository_commands() {
  return {command<remove_repository, RemoveRepositoryArguments>(
              "repo rm", "Delete all tags and manifests of a repository",
              "Example:\n  kraken repo rm team/app\n\n"
              "Images pushed during the deletion are kept. If interrupted, run the command again to resume."),
          command<show_deleted, RepositoryArguments>("repo deleted", "List deleted tags that can be restored",
                                                     "Example:\n  kraken repo deleted team/app"),
          command<undelete_image, UndeleteArguments>(
              "repo undelete", "Restore a deleted tag or manifest",
              "Examples:\n  kraken repo undelete team/app:v1\n"
              "  kraken repo undelete team/app@sha256:4a3f...\n\n"
              "An image can be restored until its blobs are garbage-collected: at least `gc.hold` plus `gc.grace`.")};
}

}  // namespace kraken::tools
