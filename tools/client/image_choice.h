#pragma once
// The names of images, and which image of a layout is pushed. Threads: pure functions.

#include <string>
#include <vector>

#include "src/base/error.h"

namespace kraken::client {

/// It follows Docker's rule.
bool begins_with_host(const std::string& name);
/// Adds what runtimes assume for a repository: `debian` is docker.io/library/debian.
std::string whole_name(std::string repository);

/// One name of an image. The repository and the tag may be empty.
struct ImageCandidate {
  std::string id;  // the same for all names of the image
  std::string repository, tag;
};

/// The index of the image that `selected` names, by tag, repository, both or id; a repository's first parts may be
/// left out. Without that, of the only image, or of the one with the destination's tag, unless it is named like another
/// repository. Otherwise fails, and lists them.
Result<std::size_t> choose_image(const std::vector<ImageCandidate>& images, const ImageCandidate& destination,
                                 const std::string& selected);

}  // namespace kraken::client
