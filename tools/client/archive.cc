#include "tools/client/archive.h"

#include <fcntl.h>

#include "src/base/json_fields.h"
#include "tools/client/image_choice.h"
#include "tools/client/tar.h"
#include "tools/client/transfer.h"
#include "tools/client/work_directory.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;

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

/// None unless the directory has such a file.
std::vector<SavedImage> saved_images(const fs::path& root) {
  const std::string text = file::read_all(root / "manifest.json", kManifestBytesMax).value_or("");
  return parse_message<SavedImages>(text).value_or(SavedImages()).all;
}

bool is_oci_layout(const fs::path& root) {
  std::error_code absent;
  return fs::exists(root / "oci-layout", absent) ||
         (fs::exists(root / "index.json", absent) && fs::exists(root / kBlobDirectory, absent));
}

bool is_skopeo_directory(const fs::path& root) {
  return file::read_all(root / "version", 100).value_or("").starts_with("Directory Transport Version:");
}

/// Files that came from elsewhere must not make a push read this host's.
Result<> check_confined(const fs::path& directory) {
  const fs::path root = fs::canonical(directory);
  for (const fs::directory_entry& entry : fs::recursive_directory_iterator(root)) {
    const bool leaves = entry.is_symlink() && *fs::weakly_canonical(entry).lexically_relative(root).begin() == "..";
    if (leaves || entry.is_other())
      return fail(Code::kInvalidArgument, "{} is a special file, or a link that leaves the directory; save it again",
                  entry.path().lexically_relative(root).string());
  }
  return {};
}

Result<std::string> layer_type(const fs::path& path) {
  KR_TRY(const UniqueFd fd, file::open(path, O_RDONLY));
  std::string magic(4, '\0');
  KR_CHECK(file::read_at(fd.get(), magic, 0));
  const char* const compression = magic.starts_with("\x1f\x8b") ? "+gzip" : magic == "\x28\xb5\x2f\xfd" ? "+zstd" : "";
  return fmt::format("application/vnd.oci.image.layer.v1.tar{}", compression);
}

/// `known` has the descriptors by path, since images share layers.
Result<nlohmann::json> describe_saved(Layout& layout, nlohmann::json& known, const std::string& path) {
  if (known.contains(path)) return known[path];
  KR_CHECK(artifact::check_path(path));
  artifact::File file{path};
  KR_CHECK(measure(layout.root, file));
  KR_TRY(const std::string type, layer_type(layout.root / path));
  layout.paths.emplace(file.digest, path);
  known[path] = {{"mediaType", type}, {"digest", file.digest.str()}, {"size", file.bytes}};
  return known[path];
}

/// This form has no manifests, so they are built here.
Result<Layout> read_saved(const fs::path& root) {
  KR_CHECK(check_confined(root));
  Layout layout{root};
  nlohmann::json known = nlohmann::json::object();
  for (const SavedImage& image : saved_images(root)) {
    nlohmann::json manifest{
        {"schemaVersion", 2}, {"mediaType", media_type::kOciManifest}, {"layers", nlohmann::json::array()}};
    KR_TRY(nlohmann::json config, describe_saved(layout, known, image.config));
    config["mediaType"] = "application/vnd.oci.image.config.v1+json";
    manifest["config"] = std::move(config);
    for (const std::string& path : image.layers) {
      KR_TRY(nlohmann::json layer, describe_saved(layout, known, path));
      manifest["layers"].push_back(std::move(layer));
    }
    const Digest digest = Digest::of(manifest.dump());
    layout.bodies.emplace(digest, manifest.dump());
    if (image.names.empty()) layout.images.push_back({digest});
    for (const std::string& text : image.names) {
      LayoutName name = LayoutName::of(text);
      name.repository = whole_name(name.repository);
      layout.images.push_back({digest, std::move(name)});
    }
  }
  return layout;
}

/// It has one image, and names the other files HEX and HEX.manifest.json.
Result<Layout> read_skopeo_directory(const fs::path& root) {
  KR_TRY(const std::string body, file::read_all(root / "manifest.json", kManifestBytesMax));
  Layout layout{root};
  layout.images.push_back({Digest::of(body)});
  layout.bodies.emplace(Digest::of(body), body);
  for (const fs::directory_entry& entry : fs::directory_iterator(root)) {
    const std::string name = entry.path().filename().string();
    if (name.contains("signature-"))
      return fail(Code::kUnsupported, "{} is a signature in skopeo's own format; push the image with `skopeo copy`",
                  name);
    if (const auto digest = Digest::from_hex(name.substr(0, name.find('.')))) layout.paths.emplace(*digest, name);
  }
  return layout;
}

Result<Layout> read_directory(const fs::path& root) {
  if (is_skopeo_directory(root)) return read_skopeo_directory(root);
  // Beside index.json, manifest.json has one platform for older readers. Docker lists an untagged image only there.
  if (is_oci_layout(root)) {
    KR_TRY(Layout layout, read_layout(root));
    if (!layout.images.empty()) return layout;
  }
  return read_saved(root);
}

Result<Layout> read_archive(const fs::path& archive, const fs::path& root) {
  fs::remove_all(root);
  KR_CHECK(file::make_folders(root));
  if (const auto unpacked = unpack_tar(archive, root); !unpacked) {
    const Error& error = unpacked.error();
    return fail(Code::kInvalidArgument, "cannot unpack {} as an image archive: {}{}", archive.string(), error.detail,
                error.code == Code::kInvalidArgument ? "; save or copy it again as a tar archive" : "");
  }
  KR_CHECK(check_confined(root));
  const std::vector<fs::path> entries(fs::directory_iterator(root), fs::directory_iterator{});
  return read_directory(entries.size() == 1 && has_images(entries.front()) ? entries.front() : root);
}

Result<Layout> read_images(const fs::path& path, const std::optional<WorkDirectory>& work) try {
  KR_TRY(Layout layout, work ? read_archive(path, work->path() / "archive") : read_directory(path));
  if (!layout.images.empty()) return layout;
  return fail(Code::kInvalidArgument, "{} has no image, neither in an OCI layout nor from `docker save`{}",
              path.string(), work ? "; to push its files, unpack it first" : "");
} catch (const fs::filesystem_error& error) {
  return fail_errno(error.code().value(), "read " + (error.path1().empty() ? path : error.path1()).string());
}

}  // namespace

bool has_images(const fs::path& directory) {
  return is_oci_layout(directory) || is_skopeo_directory(directory) || !saved_images(directory).empty();
}

Result<> with_images(const fs::path& path, std::string_view purpose,
                     const std::function<Result<>(const Layout&)>& use) {
  std::optional<WorkDirectory> work;
  if (std::error_code absent; !fs::is_directory(path, absent)) {
    KR_TRY(work, WorkDirectory::open(purpose));
  }
  const auto layout = read_images(path, work);
  Result<> used = layout ? use(*layout) : std::unexpected(layout.error());
  if (work) work->remove();
  return used;
}

}  // namespace kraken::client
