#include "src/node/backup/newer_value.h"

#include "src/node/metadata/tag_history.h"

namespace kraken::backup {
namespace {

/// For a value that was stored without a version, such as another program's or that of an interrupted write-back.
net::Task<bool> is_older(Job& job, const backend::Place& place, const TagValues& tag,
                         const metadata::TagHistory& history, bool was_pending) {
  const auto& [name, row, there] = tag;
  if (!row.tombstone && row.move.change.action == TagAction::kImport) co_return false;  // it followed the backend
  if (*there == row.digest || history.has(*there)) co_return true;
  if (place.layout.has_links()) {
    // The backend lists every value of the tag since its last delete.
    KR_CO_TRY(const bool has_arrived, co_await place.has(place.layout.tag_link(name.repository, name.tag, row.digest)));
    if (has_arrived) co_return false;
  }
  if (was_pending) co_return true;
  KR_CO_TRY(const auto image, co_await job.metadata.manifests.get(name.repository, *there));
  const auto& known = image.row ? image.row : image.tombstone;
  co_return known && known->provenance.origin == metadata::Origin::kRestored;
}

}  // namespace

std::optional<Newer> newer_by_version(const TagValues& tag, std::uint64_t own,
                                      const std::optional<catalog::BackendVersion>& version, bool backend_deletes) {
  const bool is_later = version && version->number > own;
  // A backend that takes no deletes keeps the tag.
  if (is_later && version->is_delete && (!tag.there || (!backend_deletes && tag.there == version->digest)))
    return tag.restored.tombstone ? Newer::kNeither : Newer::kBackendDelete;
  if (tag.are_equal()) return Newer::kNeither;
  if (!tag.there) return Newer::kBackup;
  if (version && !version->is_delete && version->digest == *tag.there)
    return is_later ? Newer::kBackendValue : Newer::kBackup;
  return std::nullopt;
}

net::Task<Newer> newer_value(Job& job, const backend::Place& place, TagValues tag, bool had_versions) {
  if (tag.are_equal() && (place.deletes || tag.restored.tombstone)) co_return Newer::kNeither;

  const catalog::BackendVersions versions(*job.cluster.backends, job.cluster.catalog);
  KR_CO_TRY(const auto version, co_await versions.read(tag.name.repository, tag.name.tag));
  KR_CO_TRY(const auto history, co_await metadata::recorded_history(job.metadata, tag.name));
  const std::uint64_t own = history.events.empty() ? tag.restored.provenance.time_ms : history.version();
  if (const auto newer = newer_by_version(tag, own, version, place.deletes)) co_return *newer;

  const bool was_pending = had_versions && versions.covers(tag.name.repository) && (!version || version->number < own);
  KR_CO_TRY(const bool is_stale, co_await is_older(job, place, tag, history, was_pending));
  co_return is_stale ? Newer::kBackup : Newer::kBackendValue;
}

}  // namespace kraken::backup
