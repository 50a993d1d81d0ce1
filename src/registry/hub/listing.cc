#include "src/registry/hub/listing.h"

#include <algorithm>

#include "src/base/number.h"
#include "src/base/text.h"
#include "src/registry/hub/names.h"

namespace kraken::hub {
namespace {

constexpr std::string_view kGroupPrefix = "small";
constexpr std::size_t kGroupLines = 128;
constexpr std::uint64_t kGroupedBytesMax = 64 << 10;

}  // namespace

std::string group_around(std::size_t index) { return fmt::format("{}{}", kGroupPrefix, index / kGroupLines); }

bool is_grouped(const artifact::File& file) { return !file.git_hash.empty() && file.bytes <= kGroupedBytesMax; }

std::vector<artifact::File> files_of_part(const artifact::Files& listing, std::string_view name) {
  const bool is_group = name.starts_with(kGroupPrefix);
  const auto number = parse_number<std::size_t>(name.substr(is_group ? kGroupPrefix.size() : 0));
  if (!number || *number >= listing.files.size()) return {};
  if (!is_group)
    return std::to_string(*number) == name ? std::vector{listing.files[*number]} : std::vector<artifact::File>();
  const std::size_t first = *number * kGroupLines;
  if (first >= listing.files.size() || group_around(first) != name) return {};
  std::vector<artifact::File> files;
  const auto lines = std::span(listing.files).subspan(first, std::min(kGroupLines, listing.files.size() - first));
  std::ranges::copy_if(lines, std::back_inserter(files), is_grouped);
  return files;
}

Result<std::string> format_listing(std::vector<artifact::File> files) {
  std::ranges::sort(files, {}, &artifact::File::path);
  std::string text;
  for (const artifact::File& file : files)
    text += fmt::format("{} {} {}\n", file.git_hash.empty() ? file.digest.hex() : file.git_hash, file.bytes, file.path);
  if (files.size() > kListedFilesMax || text.size() > kListingBytesMax)
    return fail(Code::kTooLarge, "too many files: a revision has at most {}, and their list at most 64 MiB",
                kListedFilesMax);
  return text;
}

Result<std::vector<artifact::File>> parse_listing(std::string_view text) {
  const auto take = [&text](char separator) {
    const std::string_view field = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(field.size() + 1, text.size()));
    return field;
  };
  std::vector<artifact::File> files;
  while (!text.empty()) {
    const std::string_view hash = take(' ');
    const auto size = parse_number<std::uint64_t>(leading_digits(take(' ')));
    artifact::File file{std::string(take('\n'))};
    KR_CHECK(artifact::check_path(file.path));
    if (!size || (!files.empty() && files.back().path >= file.path))
      return fail(Code::kInvalidArgument, "line {} of the list of files is invalid", files.size() + 1);
    file.bytes = *size;
    if (is_commit(hash)) {
      file.git_hash = hash;
    } else {
      KR_TRY(file.digest, Digest::from_hex(hash));
    }
    files.push_back(std::move(file));
  }
  return files;
}

net::Task<FilesPtr> Listings::expand(artifact::Files manifest, Read read) {
  const std::string key = manifest.files.at(0).digest.hex() + manifest.revision + manifest.hub_id;
  return loads_.run(key, load(key, std::move(manifest), std::move(read)));
}

net::Task<FilesPtr> Listings::load(std::string key, artifact::Files manifest, Read read) {
  if (auto known = recent_.find(key, system_clock().wall())) co_return *std::move(known);
  KR_CO_TRY(const std::string text, co_await read(manifest.files.front().digest));
  KR_CO_TRY(manifest.files, co_await pool_.run([&text] { return parse_listing(text); }));
  auto files = std::make_shared<const artifact::Files>(std::move(manifest));
  recent_.add(std::move(key), files, WallTime::max(), system_clock().wall());
  co_return files;
}

}  // namespace kraken::hub
