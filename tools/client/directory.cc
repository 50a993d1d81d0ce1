#include "tools/client/directory.h"

#include <fmt/ranges.h>

#include "src/base/file.h"
#include "src/core/manifest.h"
#include "tools/client/leftovers.h"
#include "tools/client/secrets.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;

net::Task<> read_manifest(Registry& registry, std::string reference, std::string& manifest) {
  KR_CO_TRY(manifest, co_await registry.get_manifest(std::move(reference)));
  co_return Result<>();
}

Result<> refuse_foreign(const Transfer& transfer, const Survey& survey) {
  std::vector<std::string> foreign;
  for (const auto& [path, present] : survey.present)
    if (present == Present::kForeign) foreign.push_back(path);
  if (foreign.empty()) return {};
  return fail(Code::kAlreadyExists,
              "nothing was written, because these files in {} differ, and are not known to be from an earlier pull:{}\n"
              "replace them with --overwrite, or keep them with --exclude",
              transfer.root.string(), as_lines(foreign));
}

}  // namespace

Result<Digest> push_directory(const Transfer& transfer, const std::string& reference, const Selection& selection) {
  Registry& registry = transfer.registry;
  transfer.observer.step("the files to be hashed");
  KR_TRY(auto files, scan(transfer.root, selection));
  const bool is_model = std::ranges::any_of(files, artifact::is_weight, &artifact::File::path);
  const std::string model = is_model ? fs::path(registry.repository().str()).filename() : "";
  KR_CHECK(artifact::pack({files}, model));
  KR_CHECK(refuse_secrets(transfer.root, files, selection));
  KR_CHECK(for_each_file(registry, files, [&](artifact::File& file) {
    return registry.pool().run([&transfer, &file] { return measure(transfer.root, file); });
  }));
  KR_TRY(const auto packed, artifact::pack({files}, model));
  KR_CHECK(transfer.upload(std::move(files)));
  transfer.observer.step("the manifest to be committed");
  KR_CHECK(registry.run(registry.put_blob(packed.config)));
  KR_CHECK(registry.run(registry.put_manifest(reference, std::string(media_type::kOciManifest), packed.manifest)));
  return Digest::of(packed.manifest);
}

Result<Digest> pull_directory(const Transfer& transfer, const std::string& reference, const Selection& selection,
                              bool overwrites) {
  transfer.observer.step("the manifest");
  // A hub's revision may still be being imported.
  std::string manifest;
  const std::uint64_t no_progress = 0;
  KR_CHECK(transfer.registry.run(
      with_retries(no_progress, [&] { return read_manifest(transfer.registry, reference, manifest); })));
  KR_TRY(const auto version, artifact::parse(manifest));
  std::vector<artifact::File> wanted = version.files;
  std::erase_if(wanted, [&](const artifact::File& file) { return !selection.has(file.path); });
  if (wanted.empty()) return fail(Code::kNotFound, "no file of the artifact matches --include and --exclude");

  KR_TRY(const UniqueFd lock, transfer.lock());
  KR_TRY(Survey survey, transfer.survey(std::move(wanted)));
  if (!overwrites) KR_CHECK(refuse_foreign(transfer, survey));
  KR_TRY(auto leftovers, find_leftovers(transfer, version, selection));
  if (!leftovers.obstacles.empty())
    return fail(Code::kAlreadyExists,
                "nothing was written; move these files away, which are where the artifact has a directory, or below "
                "one of its files:{}",
                as_lines(leftovers.obstacles));
  KR_CHECK(remove_leftovers(transfer, leftovers.in_the_way));
  KR_CHECK(transfer.download(std::move(survey)));
  KR_TRY(leftovers, find_leftovers(transfer, version, selection));  // a file may have been edited meanwhile
  KR_CHECK(remove_leftovers(transfer, leftovers.outdated));
  if (leftovers.unknown_count > 0)
    transfer.observer.note(fmt::format("warning: kept files that are not from this version ({} in all): {:?}",
                                       leftovers.unknown_count, fmt::join(leftovers.unknown, ", ")));
  return Digest::of(manifest);
}

}  // namespace kraken::client
