#include "src/node/teams/cached_repositories.h"

#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/settings.h"

namespace kraken::teams {

using metadata::kCachedFrom;

void CachedRepositories::set(const std::string& repository, std::optional<CachedFrom> record) {
  const std::scoped_lock lock(mutex_);
  if (const auto old = records_.extract(repository); old && old.mapped().is_private) --private_count_;
  if (!record) return;
  if (record->is_private) ++private_count_;
  records_.emplace(repository, *std::move(record));
}

std::optional<CachedFrom> CachedRepositories::find(std::string_view repository) const {
  const std::scoped_lock lock(mutex_);
  const auto found = records_.find(repository);
  return found == records_.end() ? std::nullopt : std::optional(found->second);
}

std::map<std::string, CachedFrom, std::less<>> CachedRepositories::all() const {
  const std::scoped_lock lock(mutex_);
  return records_;
}

bool CachedRepositories::has_private() const {
  const std::scoped_lock lock(mutex_);
  return private_count_ > 0;
}

net::Task<> CachedRepositories::record(Repository repository, CachedFrom record) {
  const auto known = find(repository.str());
  if (known && known->upstream == record.upstream && known->is_private == record.is_private) co_return Result<>();
  KR_CO_CHECK(co_await metadata_.settings().put(kCachedFrom.of(repository.str()), record));
  co_return Result<>();
}

net::Task<std::optional<Digest>> CachedRepositories::any_manifest(Repository repository) const {
  const metadata::state::SeekManifest query{{repository, Digest()}};
  KR_CO_TRY(const auto found,
            co_await ask(metadata_, metadata_.shards().of(repository), query, metadata::Read::kLocal));
  if (found.manifests.empty()) co_return std::nullopt;
  co_return found.manifests.front().name.manifest;
}

net::Task<> CachedRepositories::forget_empty(std::set<std::string> filled) const {
  // Layers outlast their manifests, on nodes and in the agents' caches.
  const Duration kept = std::max<Duration>(std::chrono::days(30), 2 * metadata_.remembers());
  const WallTime now = system_clock().wall();
  const auto records = all();
  for (const auto& [repository, known] : records) {
    const bool is_empty = !filled.contains(repository);
    const auto change = [&](std::optional<CachedFrom>& record) {
      if (record) record->empty_since = is_empty ? std::optional(record->empty_since.value_or(now)) : std::nullopt;
      if (record && record->empty_since && *record->empty_since + kept < now) record.reset();
      return Result<>();
    };
    if (known.empty_since ? !is_empty || *known.empty_since + kept < now : is_empty)
      KR_CO_CHECK(co_await metadata_.settings().update(kCachedFrom.of(repository), change));
  }
  co_return Result<>();
}

}  // namespace kraken::teams
