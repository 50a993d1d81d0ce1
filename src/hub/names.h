#pragma once
// A hub's IDs and revisions as repositories and tags (docs/formats/files.md). Threads: pure functions.

#include "src/core/names.h"

namespace kraken::hub {

/// Of a path such as "hf/Owner/Name".
Result<Repository> repository_of(std::string_view path);
/// The reverse, in lower case, for a repository without its prefix. kNotFound if no ID has that name.
Result<std::string> id_of(std::string_view repository);
/// "name" or "owner/name", optionally after "datasets/".
bool is_id(std::string_view text);

Result<TagName> tag_of(std::string_view revision);
/// kNotFound if no revision has that tag.
Result<std::string> revision_of(const TagName& tag);
/// 40 lower-case hexadecimal digits.
bool is_commit(std::string_view text);

}  // namespace kraken::hub
