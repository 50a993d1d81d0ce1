#include "src/client/directory.h"

#include <fcntl.h>

#include "src/base/file.h"
#include "src/core/manifest.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;

/// What git, the hub's client and `pull` keep beside the files.
bool is_bookkeeping(const std::string& path) {
  return path == ".git" || path == ".cache/huggingface" || path == kPartialDirectory;
}

Result<std::vector<artifact::File>> scan(const fs::path& directory, const std::vector<std::string>& include) try {
  const fs::path root = fs::canonical(directory);
  std::vector<artifact::File> files;
  for (fs::recursive_directory_iterator entry(root), end; entry != end; ++entry) {
    const std::string path = entry->path().lexically_relative(root);
    if (is_bookkeeping(path)) {
      entry.disable_recursion_pending();
      continue;
    }
    if ((!entry->is_symlink() && entry->is_directory()) || !artifact::is_included(path, include)) continue;
    if (entry->is_symlink() && *fs::canonical(*entry).lexically_relative(root).begin() == "..")
      return fail(Code::kInvalidArgument, "the link {} leaves the directory; replace it with a copy", path);
    if (!entry->is_regular_file())
      return fail(Code::kInvalidArgument, "{} is not a regular file; remove it, or select files with --include", path);
    const bool is_executable = (entry->status().permissions() & fs::perms::owner_exec) != fs::perms::none;
    files.push_back({.path = path, .bytes = entry->file_size(), .is_executable = is_executable});
    KR_CHECK(artifact::check_file_count(files.size()));
  }
  if (files.empty())
    return fail(Code::kNotFound, "{} has no files{}", directory.string(),
                include.empty() ? "" : " that match --include");
  return files;
} catch (const fs::filesystem_error& error) {
  return fail_errno(error.code().value(), "read " + (error.path1().empty() ? directory : error.path1()).string());
}

Result<> fill_digest(const fs::path& root, artifact::File& file) {
  KR_TRY(const UniqueFd fd, file::open(root / file.path, O_RDONLY));
  Sha256 hasher;
  KR_TRY(file.bytes, hash_file(fd.get(), hasher));
  file.digest = hasher.finish();
  return {};
}

net::Task<> read_manifest(Registry& registry, std::string reference, std::string& manifest) {
  KR_CO_TRY(manifest, co_await registry.get_manifest(std::move(reference)));
  co_return Result<>();
}

}  // namespace

Result<Digest> push_directory(const Transfer& transfer, const std::string& reference,
                              const std::vector<std::string>& include) {
  Registry& registry = transfer.registry;
  transfer.observer.step("the files to be hashed");
  KR_TRY(auto files, scan(transfer.root, include));
  const bool is_model = std::ranges::any_of(files, artifact::is_weight, &artifact::File::path);
  const std::string model = is_model ? fs::path(registry.repository().str()).filename() : "";
  KR_CHECK(artifact::pack({files}, model));
  KR_CHECK(for_each_file(registry, files, [&](artifact::File& file) {
    return registry.pool().run([&transfer, &file] { return fill_digest(transfer.root, file); });
  }));
  KR_TRY(const auto packed, artifact::pack({files}, model));
  KR_CHECK(transfer.upload(std::move(files)));
  transfer.observer.step("the manifest to be committed");
  KR_CHECK(registry.run(registry.put_blob(packed.config)));
  KR_CHECK(registry.run(registry.put_manifest(reference, std::string(media_type::kOciManifest), packed.manifest)));
  return Digest::of(packed.manifest);
}

Result<Digest> pull_directory(const Transfer& transfer, const std::string& reference,
                              const std::vector<std::string>& include) {
  transfer.observer.step("the manifest");
  // A hub's revision may still be being imported.
  std::string manifest;
  const std::uint64_t no_progress = 0;
  KR_CHECK(transfer.registry.run(
      with_retries(no_progress, [&] { return read_manifest(transfer.registry, reference, manifest); })));
  KR_TRY(auto content, artifact::parse(manifest));
  std::erase_if(content.files, [&](const artifact::File& file) { return !artifact::is_included(file.path, include); });
  if (content.files.empty()) return fail(Code::kNotFound, "no file of the artifact matches --include");
  KR_CHECK(transfer.download(std::move(content.files)));
  return Digest::of(manifest);
}

}  // namespace kraken::client
