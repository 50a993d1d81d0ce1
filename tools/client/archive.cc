#include "tools/client/archive.h"

#include <fcntl.h>

#include "src/base/json_fields.h"
#include "src/core/manifest.h"
#include "src/net/program.h"
#include "tools/client/image_choice.h"
#include "tools/client/layout.h"
#include "tools/client/selection.h"
#include "tools/client/work_directory.h"

namespace kraken::client {
namespace {

struct SavedImage {
  std::string config{};
  std::vector<std::string> names{}, layers{};
  void fields(this auto& s, auto each) {
    each("Config", s.config, Presence::kRequired);
    each("RepoTags", s.names, Presence::kNullable);
    each("Layers", s.layers, Presence::kNullable);
  }
};

/// This is the manifest.json of `docker save`.
struct SavedImages {
  std::vector<SavedImage> all{};
  std::vector<SavedImage> wire() const { return all; }
  static Result<SavedImages> from_wire(std::vector<SavedImage> images) { return SavedImages{std::move(images)}; }
};

/// The paths of the chosen image's config and layers.
Result<std::vector<artifact::File>> saved_files(const std::string& text, const ImageCandidate& destination,
                                                const std::string& selected) {
  const auto saved = parse_message<SavedImages>(text);
  if (!saved) return fail(Code::kInvalidArgument, "the archive's manifest.json is not from `docker save`");
  const std::vector<SavedImage>& images = saved->all;
  std::vector<ImageCandidate> candidates;
  std::vector<std::size_t> positions;  // of each candidate in `images`
  for (std::size_t i = 0; i < images.size(); ++i) {
    const std::string id = fmt::format("#{}", i + 1);
    if (images[i].names.empty()) candidates.push_back({id, "", ""});
    for (const std::string& name : images[i].names)
      candidates.push_back({id, name.substr(0, name.rfind(':')), name.substr(name.rfind(':') + 1)});
    positions.resize(candidates.size(), i);
  }
  KR_TRY(const std::size_t chosen, choose_image(candidates, destination, selected));
  const SavedImage& image = images[positions[chosen]];
  std::vector<artifact::File> files{{image.config}};
  for (const std::string& layer : image.layers) files.push_back({layer});
  for (const artifact::File& file : files) KR_CHECK(artifact::check_path(file.path));
  return files;
}

Result<std::string> layer_type(const std::filesystem::path& path) {
  KR_TRY(const UniqueFd fd, file::open(path, O_RDONLY));
  std::string magic(4, '\0');
  KR_CHECK(file::read_at(fd.get(), magic, 0));
  const char* const compression = magic.starts_with("\x1f\x8b") ? "+gzip" : magic == "\x28\xb5\x2f\xfd" ? "+zstd" : "";
  return fmt::format("application/vnd.oci.image.layer.v1.tar{}", compression);
}

Result<Digest> push_saved(const Transfer& transfer, const std::string& images, const std::string& reference,
                          const std::string& selected) {
  Registry& registry = transfer.registry;
  const ImageCandidate destination{reference, registry.repository().str(), reference};
  KR_TRY(auto files, saved_files(images, destination, selected));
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

Result<Digest> unpack_and_push(const Transfer& transfer, const std::string& archive, const std::string& reference,
                               const std::string& selected) {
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
    return push_saved(transfer, *images, reference, selected);
  if (is_layout(transfer.root)) return push_layout(transfer, reference, selected);
  return fail(Code::kInvalidArgument, "{} is not from `docker save`; to push its files, unpack it first", archive);
}

}  // namespace

Result<Digest> push_archive(Transfer transfer, const std::string& reference, const std::string& selected) {
  KR_TRY(const auto work, WorkDirectory::open(transfer.registry.name() + ":" + reference));
  // tar takes a name with a colon before the first slash for a remote host.
  const std::string archive = "." / std::exchange(transfer.root, work.path() / "archive");
  const auto pushed = unpack_and_push(transfer, archive, reference, selected);
  work.remove();
  return pushed;
}

}  // namespace kraken::client
