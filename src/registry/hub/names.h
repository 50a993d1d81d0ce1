#pragma once
// A hub's IDs and revisions as repositories and tags (docs/formats/files.md). Threads: pure functions.

#include "src/core/names.h"

namespace kraken::hub {

/// Of a path such as "hf/Owner/Name".
Result<Repository> repository_of(std::string_view path);
/// An image name that may be spelled as at a hub, such as "hf/Qwen/Qwen3-8B:refs/pr/1". Any other is returned as it is.
std::string image_name_of(const std::string& name);
/// The reverse, in lower case, for a repository without its prefix. kNotFound if no ID has that name.
Result<std::string> id_of(std::string_view repository);
/// "name" or "owner/name", optionally after "datasets/" or "kernels/".
bool is_id(std::string_view text);

Result<TagName> tag_of(std::string_view revision);
/// kNotFound if no revision has that tag.
Result<std::string> revision_of(const TagName& tag);
/// 40 lower-case hexadecimal digits.
bool is_commit(std::string_view text);

/// An owner's overview is the description of the kernel OWNER/overview under this tag, so the rules for the owner's
/// kernels apply to it.
inline constexpr const char* kOverview = "overview";

/// A large revision is imported in parts: its listing, each file by its index in that, and groups (listing.h).
struct Part {
  static constexpr const char* kListing = "list";
  TagName revision;
  std::string name = {};  // empty: the whole revision
};
Result<TagName> tag_of_part(const Part& part);
Part part_of(const TagName& tag);

}  // namespace kraken::hub
