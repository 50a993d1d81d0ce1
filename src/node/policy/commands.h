#pragma once
// How a command changes one entry. None changes an entry of a document. Threads: any loop.

#include "src/node/metadata/settings.h"
#include "src/node/policy/kind.h"

namespace kraken::policy {

/// Whether the author may add or change this entry.
Result<> check_new(const Value& value, const Author& author);

/// kConflict if the source is a document.
Result<> check_not_documented(const Source& source);
/// As Settings::update_text. kConflict if the row belongs to a document.
net::Task<> edit_row(metadata::Settings settings, std::string row, metadata::Settings::Change<std::string> change);
/// Likewise. Returns whether the row existed.
net::Task<bool> erase_row(metadata::Settings settings, std::string row);

/// Erases the rules and memberships that commands gave the subject, so that nobody gets them with its name. Returns the
/// documents that still name it.
net::Task<std::set<std::string>> forget_subject(metadata::Settings settings, std::string subject);

}  // namespace kraken::policy
