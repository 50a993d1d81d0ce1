#include "src/node/policy/export.h"

namespace kraken::policy {
namespace {

ListedEntry listed(const Snapshot& snapshot, const Kind& kind, const Entry& entry) {
  const bool is_readable = entry.is_readable();
  return {std::string(kind.facts.noun),
          is_readable ? kind.name(entry.value) : entry.row.substr(kind.facts.prefix.size()),
          is_readable ? kind.show(entry.value) : "", entry.source.str(), snapshot.problem_of(entry)};
}

/// The name of the exported document that has this entry, or an empty one.
std::string document_for(const Kind& kind, const Entry& entry, const ExportQuery& query, const Author& caller) {
  const std::string& own = entry.source.document;
  if (query.commands)
    return own.empty() && entry.is_readable() && kind.check_author(entry.value, caller) ? query.name : "";
  return !own.empty() && (query.name.empty() || query.name == own) && caller.administers(own + "/**") ? own : "";
}

}  // namespace

Result<Export> make_export(const Snapshot& snapshot, const ExportQuery& query, const Author& caller) {
  if (query.commands || !query.name.empty()) KR_CHECK(config::check_document_name(query.name));
  Export out;
  std::map<std::string, config::Policy> documents;
  std::set<std::string> withheld;
  if (query.commands) documents[query.name];
  for (std::size_t index = 0; index < kKindCount; ++index) {
    const Kind& kind = *kinds()[index];
    const Table& table = snapshot.table(index);
    for (const EntryPtr& entry : table.in_force)
      if (entry->source.is_file && query.name.empty() && kind.is_visible(*entry, caller))
        out.entries.push_back(listed(snapshot, kind, *entry));
    for (const EntryPtr& entry : table.stored) {
      const bool is_visible = kind.is_visible(*entry, caller);
      const std::string name = document_for(kind, *entry, query, caller);
      if (is_visible && (query.name.empty() || !name.empty())) out.entries.push_back(listed(snapshot, kind, *entry));
      if (name.empty()) continue;
      if (is_visible && entry->is_readable()) {
        kind.join(entry->value, documents[name]);
      } else {
        withheld.insert(name);  // Without this entry, the document would remove it.
      }
    }
  }
  if (!query.name.empty() && documents.empty() && withheld.empty())
    return fail(Code::kNotFound, "you have no document {}; `kraken export` prints all of yours", query.name);
  for (auto& [name, policy] : documents)
    if (!withheld.contains(name))
      out.documents.push_back({name, config::to_yaml(config::print(config::Document{name, std::move(policy)}))});
  out.withheld.assign(withheld.begin(), withheld.end());
  return out;
}

}  // namespace kraken::policy
