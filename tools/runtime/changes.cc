#include "tools/runtime/changes.h"

#include <algorithm>

#include "tools/runtime/snapshotters.h"

namespace kraken::tools::runtime {

bool needs_activation(const std::string& path) {
  return !path.ends_with("/hosts.toml") && !snapshotter_activation(path);
}

Result<Changes> plan_changes(const HostFiles& files, const std::vector<std::string>& names, const Mirror* mirror) {
  Changes changes;
  bool found_any = false;
  for (const Runtime& runtime : runtimes()) {
    const bool is_installed =
        std::ranges::any_of(runtime.signs, [&](const std::string& path) { return files.exists(path); });
    if (names.empty() ? mirror != nullptr && !is_installed : std::ranges::count(names, runtime.name) == 0) continue;
    found_any = true;
    const std::size_t earlier = changes.files.size();
    KR_TRY(const Edits edits, mirror != nullptr ? runtime.edit(files, runtime.main_file, *mirror) : Result<Edits>());
    for (const auto& [path, content] : edits.files) {
      KR_TRY(const Content current, files.read(path));
      if (current != content) changes.files.push_back({&runtime, path, current, content, false});
    }
    for (const std::string& path : files.written(runtime.name)) {
      if (edits.files.contains(path)) continue;
      KR_TRY(const Content current, files.read(path));
      if (const auto original = files.original(path)) {
        changes.files.push_back({&runtime, path, current, *original, true});
      } else {
        changes.conflicts.push_back(original.error());
      }
    }
    if (!edits.files.empty() && changes.files.size() == earlier) changes.notes.push_back(runtime.name + ": configured");
    for (const std::string& note : edits.notes) changes.notes.push_back(runtime.name + ": " + note);
  }
  if (!found_any)
    changes.notes.emplace_back("No container runtime found; after installing one, run `kraken runtime configure`");
  return changes;
}

Result<> apply_changes(HostFiles& files, const std::vector<FileChange>& changes) {
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const FileChange& change = changes[i];
    auto done =
        change.restores ? files.restore(change.path) : files.write(change.runtime->name, change.path, *change.after);
    if (done) continue;
    for (std::size_t left = i + 1; left-- > 0;) {
      const FileChange& made = changes[left];
      const auto original = files.original(made.path);
      const bool was_original = !made.restores && original && *original == made.before;
      if (!was_original && !made.before) continue;
      const auto undone =
          was_original ? files.restore(made.path) : files.write(made.runtime->name, made.path, *made.before);
      if (!undone && left < i) done.error().detail += fmt::format("; {} stays changed", made.path);
    }
    return done;
  }
  return {};
}

}  // namespace kraken::tools::runtime
