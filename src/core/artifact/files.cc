#include "src/core/artifact/files.h"

#include <fnmatch.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "src/base/printable.h"
#include "src/base/text.h"
#include "src/core/manifest.h"
#include "src/core/manifest_labels.h"

namespace kraken::artifact {
namespace {

using nlohmann::json;

constexpr const char* kTitle = "org.opencontainers.image.title";
constexpr const char* kRevision = "org.opencontainers.image.revision";
constexpr const char* kModelPath = "org.cncf.model.filepath";
constexpr const char* kExecutable = "vnd.kraken.file.executable";
constexpr const char* kHubId = "vnd.kraken.hub.id";
constexpr const char* kHubPart = "vnd.kraken.hub.part";
constexpr const char* kOrasArchive = "io.deis.oras.content.unpack";
constexpr std::size_t kPathBytesMax = 1024;

bool has_suffix(std::string_view path, std::initializer_list<std::string_view> suffixes) {
  return std::ranges::any_of(suffixes, [&](std::string_view suffix) { return path.ends_with(suffix); });
}

/// Part of the manifest, so every release must classify a name in the same way.
std::string model_layer_type(std::string_view path) {
  const char* kind = "weight.config";
  if (has_suffix(path, {".py", ".sh", ".ipynb"})) kind = "code";
  if (has_suffix(path, {".md", ".pdf", ".png", ".jpg", "LICENSE", "LICENSE.txt", "NOTICE"})) kind = "doc";
  if (is_weight(path)) kind = "weight";
  return fmt::format("application/vnd.cncf.model.{}.v1.raw", kind);
}

Result<> sort_and_check(Files& content) {
  std::ranges::sort(content.files, {}, &File::path);
  for (const File& file : content.files) {
    const std::string& path = file.path;
    KR_CHECK(check_path(path));
    if (content.find(path) != &file) return fail(Code::kInvalidArgument, "the path \"{}\" occurs twice", path);
    for (auto slash = path.find('/'); slash != std::string::npos; slash = path.find('/', slash + 1))
      if (const File* above = content.find(path.substr(0, slash)))
        return fail(Code::kInvalidArgument, "the path \"{}\" is both a file and a directory", above->path);
  }
  return {};
}

json descriptor(std::string_view type, const Digest& digest, std::uint64_t bytes) {
  return {{"mediaType", type}, {"digest", digest.str()}, {"size", bytes}};
}

std::string model_config(const Files& content, std::string_view name) {
  json config{{"config", json::object()}, {"modelfs", {{"type", "layers"}, {"diffIds", json::array()}}}};
  config["descriptor"]["name"] = name;
  if (!content.revision.empty()) config["descriptor"]["revision"] = content.revision;
  for (const File& file : content.files) config["modelfs"]["diffIds"].push_back(file.digest.str());
  return config.dump();
}

}  // namespace

const File* Files::find(std::string_view path) const {
  const auto found = std::ranges::lower_bound(files, path, std::less<>(), &File::path);
  return found != files.end() && found->path == path ? &*found : nullptr;
}

Result<> check_path(const std::string& path) {
  const auto invalid = [&](std::string_view why) {
    return fail(Code::kInvalidArgument, "the path \"{}\" {}", printable(path.substr(0, 200)), why);
  };
  if (path.empty() || path.size() > kPathBytesMax) return invalid("must have 1 to 1024 bytes");
  if (std::ranges::any_of(path, [](unsigned char c) { return c < ' ' || c == '\\'; }))
    return invalid("contains a control character or a backslash");
  for (const std::string_view name : split(path, '/')) {
    if (name == ".." || path.starts_with('/')) return invalid("leaves the directory");
    if (name.empty() || name == ".") return invalid("has an empty component");
  }
  const auto text = [&](json::error_handler_t handler) { return json(path).dump(-1, ' ', false, handler); };
  if (text(json::error_handler_t::ignore) != text(json::error_handler_t::replace)) return invalid("is not UTF-8");
  return {};
}

Result<> check_file_count(std::size_t count) {
  if (count < kManifestReferencesMax) return {};  // the config is a reference too
  return fail(Code::kTooLarge, "too many files: an artifact holds at most {}; split or archive them",
              kManifestReferencesMax - 1);
}

Result<Packed> pack(Files content, std::string_view model) {
  KR_CHECK(check_file_count(content.files.size()));
  KR_CHECK(sort_and_check(content));
  const bool is_model = !model.empty();
  const std::string config = is_model ? model_config(content, model) : "{}";
  json manifest{{"schemaVersion", 2}, {"mediaType", media_type::kOciManifest}, {"layers", json::array()}};
  manifest["artifactType"] =
      is_model ? "application/vnd.cncf.model.manifest.v1+json" : "application/vnd.kraken.directory.v1";
  manifest["config"] =
      descriptor(is_model ? "application/vnd.cncf.model.config.v1+json" : "application/vnd.oci.empty.v1+json",
                 Digest::of(config), config.size());
  if (!content.revision.empty()) manifest["annotations"][kRevision] = content.revision;
  if (!content.hub_id.empty()) manifest["annotations"][kHubId] = content.hub_id;
  if (!content.hub_part.empty()) manifest["annotations"][kHubPart] = content.hub_part;
  for (const File& file : content.files) {
    json layer =
        descriptor(is_model ? model_layer_type(file.path) : "application/octet-stream", file.digest, file.bytes);
    layer["annotations"][kTitle] = file.path;
    if (is_model) layer["annotations"][kModelPath] = file.path;
    if (file.is_executable) layer["annotations"][kExecutable] = "true";
    manifest["layers"].push_back(std::move(layer));
  }
  Packed packed{manifest.dump(), config};
  if (packed.manifest.size() > kManifestBytesMax)
    return fail(Code::kTooLarge, "too many files: their manifest has {} bytes (limit {}); split or archive them",
                packed.manifest.size(), kManifestBytesMax);
  return packed;
}

Result<Files> parse(std::string_view manifest) {
  KR_TRY(const Manifest parsed, Manifest::parse(manifest, ""));
  if (parsed.is_index) return fail(Code::kUnsupported, "the manifest is an image index, which has no files");
  KR_TRY(const auto labels, ManifestLabels::read(manifest));
  // A push proves only that the repository has these blobs. A foreign layer may name any digest.
  std::set<Digest> stored;
  for (const Descriptor& reference : parsed.references)
    if (!reference.sha512) stored.insert(reference.digest);

  const Annotations& about = labels.annotations.value;
  Files content{.revision = about.at(kRevision), .hub_id = about.at(kHubId), .hub_part = about.at(kHubPart)};
  for (const auto& [layer] : labels.layers.value) {
    const Annotations& annotations = layer.annotations.value;
    std::string path = annotations.at(kTitle);
    if (path.empty()) path = annotations.at(kModelPath);
    if (path.empty()) continue;
    if (path.starts_with("./")) path.erase(0, 2);
    const std::string& type = layer.media_type.value;
    if (annotations.at(kOrasArchive) == "true" || (type.contains(".cncf.model.") && !type.ends_with(".raw")))
      return fail(Code::kUnsupported, "\"{}\" is stored as an archive; pull it with the tool that pushed it",
                  printable(path));
    const auto digest = Digest::parse(layer.digest.value);
    if (!digest || !stored.contains(*digest) || !layer.size.value)
      return fail(Code::kUnsupported, "\"{}\" is not stored in the registry under a SHA-256 digest", printable(path));
    content.files.push_back({std::move(path), *digest, *layer.size.value, annotations.at(kExecutable) == "true"});
  }
  if (content.files.empty())
    return fail(Code::kUnsupported, "no layer of the manifest has a file name; it may be a container image");
  KR_CHECK(sort_and_check(content));
  return content;
}

bool is_weight(std::string_view path) {
  return has_suffix(path, {".safetensors", ".gguf", ".onnx", ".pt", ".ckpt", ".tflite"}) ||
         (path.contains("model") && has_suffix(path, {".bin", ".pth", ".h5", ".msgpack", ".ot"}));
}

bool is_included(const std::string& path, const std::vector<std::string>& patterns) {
  return patterns.empty() || std::ranges::any_of(patterns, [&](const std::string& pattern) {
           return ::fnmatch(pattern.c_str(), path.c_str(), 0) == 0;
         });
}

}  // namespace kraken::artifact
