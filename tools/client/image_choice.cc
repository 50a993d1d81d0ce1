#include "tools/client/image_choice.h"

#include <algorithm>
#include <filesystem>
#include <set>

#include "tools/client/transfer.h"

namespace kraken::client {
namespace {

std::string name_of(const ImageCandidate& image) {
  return image.repository + (image.repository.empty() || image.tag.empty() ? "" : ":") + image.tag;
}

bool is_end_of(const std::string& name, const std::string& end) { return ("/" + name).ends_with("/" + end); }

/// 0 if `selected` does not name it.
std::size_t fit(const ImageCandidate& image, const std::string& selected) {
  const std::string name = name_of(image);
  if (selected == name || selected == image.tag || selected == image.repository || selected == image.id) return 2;
  return is_end_of(name, selected) || is_end_of(image.repository, selected) ? 1 : 0;
}

/// 0 if taking it would be a guess.
std::size_t likeness(const ImageCandidate& image, const ImageCandidate& destination) {
  using std::filesystem::path;
  if (image.id == destination.id) return SIZE_MAX;
  if (image.tag.empty() || image.tag != destination.tag) return 0;
  if (image.repository.empty()) return 1;
  std::string name = image.repository;
  std::ranges::replace(name, ':', '-');  // as a destination has a port
  if (is_end_of(destination.repository, name)) return 2 + name.size();
  if (begins_with_host(image.repository)) name.erase(0, name.find('/') + 1);
  if (is_end_of(destination.repository, name)) return 2 + name.size();
  return path(image.repository).filename() == path(destination.repository).filename() ? 2 : 0;
}

}  // namespace

bool begins_with_host(const std::string& name) {
  const std::size_t slash = name.find('/');
  return slash != std::string::npos && (name.find_first_of(".:") < slash || name.starts_with("localhost/"));
}

std::string whole_name(std::string repository) {
  constexpr std::string_view kHub = "docker.io/";
  if (!begins_with_host(repository)) repository.insert(0, kHub);
  if (repository.starts_with(kHub) && repository.find('/', kHub.size()) == std::string::npos)
    repository.insert(kHub.size(), "library/");
  return repository;
}

Result<std::size_t> choose_image(const std::vector<ImageCandidate>& images, const ImageCandidate& destination,
                                 const std::string& selected) {
  std::set<std::string> all, best;
  std::vector<std::string> lines;
  std::size_t chosen = 0, best_rank = 0;
  for (std::size_t i = 0; i < images.size(); ++i) {
    const ImageCandidate& image = images[i];
    const std::string name = name_of(image);
    all.insert(image.id);
    lines.push_back(name.empty() ? image.id : fmt::format("{} ({})", name, image.id));
    const std::size_t rank = selected.empty() ? likeness(image, destination) : fit(image, selected);
    if (rank == 0 || rank < best_rank) continue;
    if (rank > best_rank) best.clear();
    best.insert(image.id);
    best_rank = rank;
    chosen = i;
  }
  // A signature whose image is absent must not get an image's tag.
  const bool is_only = all.size() == 1 && selected.empty() && !images.front().tag.starts_with("sha256-");
  if (best.size() == 1 || is_only) return chosen;
  return fail(Code::kInvalidArgument, "the source has {} image{}, and {} is named {}; choose one with --select:{}",
              all.size(), all.size() == 1 ? "" : "s", best.empty() ? "none" : "more than one",
              selected.empty() ? name_of(destination) : selected, as_lines(lines));
}

}  // namespace kraken::client
