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

/// 0 if taking it would be a guess.
std::size_t likeness(const ImageCandidate& image, const ImageCandidate& destination) {
  using std::filesystem::path;
  if (image.id == destination.id) return SIZE_MAX;
  if (image.tag.empty() || image.tag != destination.tag) return 0;
  if (image.repository.empty()) return 1;
  if (("/" + destination.repository).ends_with("/" + image.repository)) return 2 + image.repository.size();
  return path(image.repository).filename() == path(destination.repository).filename() ? 2 : 0;
}

}  // namespace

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
    const bool is_selected =
        selected == name || selected == image.tag || selected == image.repository || selected == image.id;
    const std::size_t rank = selected.empty() ? likeness(image, destination) : std::size_t{is_selected};
    if (rank == 0 || rank < best_rank) continue;
    if (rank > best_rank) best.clear();
    best.insert(image.id);
    best_rank = rank;
    chosen = i;
  }
  if (best.size() == 1 || (all.size() == 1 && selected.empty())) return chosen;
  return fail(Code::kInvalidArgument, "the source has {} image{}, and {} is named {}; choose one with --select:{}",
              all.size(), all.size() == 1 ? "" : "s", best.empty() ? "none" : "more than one",
              selected.empty() ? name_of(destination) : selected, as_lines(lines));
}

}  // namespace kraken::client
