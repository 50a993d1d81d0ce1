#include "src/client/archive.h"

#include <fcntl.h>

#include <nlohmann/json.hpp>

#include "src/client/layout.h"
#include "src/client/selection.h"
#include "src/client/work_directory.h"
#include "src/core/manifest.h"
#include "src/net/program.h"

namespace kraken::client {
namespace {

/// The paths of the config and the layers: of the only image, or of the one whose tag ends the destination's name.
Result<std::vector<artifact::File>> saved_files(const std::string& text, const std::string& destination) try {
  const auto images = nlohmann::json::parse(text);
  const auto is_destination = [&](const nlohmann::json& tag) {
    return destination.ends_with("/" + std::filesystem::path(tag.get<std::string>()).filename().string());
  };
  std::vector<nlohmann::json> chosen;
  for (const auto& image : images)
    if (images.size() == 1 || std::ranges::any_of(image.value("RepoTags", nlohmann::json()), is_destination))
      chosen.push_back(image);
  if (chosen.size() != 1)
    return fail(Code::kInvalidArgument, "the archive has {} images; save one, or push it under its saved name and tag",
                images.size());
  std::vector<artifact::File> files{{chosen[0].at("Config").get<std::string>()}};
  for (const auto& layer : chosen[0].at("Layers")) files.push_back({layer.get<std::string>()});
  for (const artifact::File& file : files) KR_CHECK(artifact::check_path(file.path));
  return files;
} catch (const nlohmann::json::exception&) {
  return fail(Code::kInvalidArgument, "the archive's manifest.json is not from `docker save`");
}

Result<std::string> layer_type(const std::filesystem::path& path) {
  KR_TRY(const UniqueFd fd, file::open(path, O_RDONLY));
  std::string magic(4, '\0');
  KR_CHECK(file::read_at(fd.get(), magic, 0));
  const char* const compression = magic.starts_with("\x1f\x8b") ? "+gzip" : magic == "\x28\xb5\x2f\xfd" ? "+zstd" : "";
  return fmt::format("application/vnd.oci.image.layer.v1.tar{}", compression);
}

Result<Digest> push_saved(const Transfer& transfer, const std::string& images, const std::string& reference) {
  Registry& registry = transfer.registry;
  KR_TRY(auto files, saved_files(images, registry.name() + ":" + reference));
  transfer.observer.step("the layers to be hashed");
  nlohmann::json manifest{
      {"schemaVersion", 2}, {"mediaType", media_type::kOciManifest}, {"layers", nlohmann::json::array()}};
  for (artifact::File& file : files) {
    KR_CHECK(measure(transfer.root, file));
    KR_TRY(const std::string type, layer_type(transfer.root / file.path));
    manifest["layers"].push_back({{"mediaType", type}, {"digest", file.digest.str()}, {"size", file.bytes}});
  }
  manifest["config"] = manifest["layers"][0];
  manifest["config"]["mediaType"] = "application/vnd.oci.image.config.v1+json";
  manifest["layers"].erase(0);
  KR_CHECK(transfer.upload(std::move(files)));
  transfer.observer.step("the manifest to be committed");
  KR_CHECK(registry.run(registry.put_manifest(reference, std::string(media_type::kOciManifest), manifest.dump())));
  return Digest::of(manifest.dump());
}

Result<Digest> unpack_and_push(const Transfer& transfer, const std::string& archive, const std::string& reference) {
  transfer.observer.step("the archive to be unpacked");
  std::error_code absent;
  std::filesystem::remove_all(transfer.root, absent);
  KR_CHECK(file::make_folders(transfer.root));
  KR_TRY(const auto tar, transfer.registry.run(net::run_program({"tar", "-xof", archive, "-C", transfer.root})));
  if (tar.code != 0)
    return fail(Code::kInvalidArgument, "cannot unpack {} as an image archive: {}", archive, tar.output);
  KR_CHECK(scan(transfer.root, {}));  // no link may lead to this host's files
  // Docker's index.json also lists the platforms that it did not save.
  if (const auto images = file::read_all(transfer.root / "manifest.json", kManifestBytesMax))
    return push_saved(transfer, *images, reference);
  if (is_layout(transfer.root)) return push_layout(transfer, reference);
  return fail(Code::kInvalidArgument, "{} is not from `docker save`; to push its files, unpack it first", archive);
}

}  // namespace

Result<Digest> push_archive(Transfer transfer, const std::string& reference) {
  KR_TRY(const auto work, WorkDirectory::open(transfer.registry.name() + ":" + reference));
  // tar takes a name with a colon before the first slash for a remote host.
  const std::string archive = "." / std::exchange(transfer.root, work.path() / "archive");
  const auto pushed = unpack_and_push(transfer, archive, reference);
  work.remove();
  return pushed;
}

}  // namespace kraken::client
