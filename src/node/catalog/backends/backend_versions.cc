#include "src/node/catalog/backends/backend_versions.h"

#include <algorithm>
#include <sstream>

#include "src/node/catalog/lookup.h"

namespace kraken::catalog {
namespace {

constexpr std::size_t kVersionBytesMax = 256;

bool is_absent_or_invalid(const Error& error) {
  return error.code == Code::kNotFound || error.code == Code::kCorrupt || error.code == Code::kTooLarge;
}

}  // namespace

const backend::Place* BackendVersions::place_of(const Repository& repository) const {
  const backend::Place* const place = backends_.for_blobs(repository.str());
  return place != nullptr && place->is_written ? place : nullptr;
}

net::Task<std::optional<BackendVersion>> BackendVersions::read(Repository repository, TagName tag,
                                                               Digest manifest) const {
  const backend::Place* const place = place_of(repository);
  if (place == nullptr) co_return std::nullopt;
  const auto text =
      co_await place->backend->read_small(place->layout.version(repository, tag, manifest), kVersionBytesMax);
  if (!text && !is_absent_or_invalid(text.error())) co_return std::unexpected(text.error().within(place->title()));
  std::uint64_t number = 0;
  std::string change, name;
  std::istringstream(text.value_or("")) >> number >> change >> name;
  const auto digest = Digest::parse(name);
  if (!digest || (change != "set" && change != "deleted")) co_return std::nullopt;
  co_return BackendVersion{number, *digest, change == "deleted"};
}

net::Task<std::optional<BackendVersion>> BackendVersions::current(Repository repository, TagName tag,
                                                                  Digest manifest) const {
  if (tag.str().empty()) {
    KR_CO_TRY(const auto found, co_await metadata_.manifests.get(repository, manifest));
    if (!found.tombstone) co_return std::nullopt;
    co_return BackendVersion{found.tombstone->provenance.time_ms, manifest, true};
  }
  KR_CO_TRY(const auto history, co_await metadata::recorded_history(metadata_, {repository, tag}));
  for (const metadata::TagEvent& event : history.events)
    if (event.digest) co_return BackendVersion{history.version(), *event.digest, !history.current};
  co_return std::nullopt;
}

net::Task<> BackendVersions::write(Repository repository, TagName tag, Digest manifest) const {
  if (!tag.str().empty()) KR_CO_CHECK(co_await import_history({repository, tag}));  // before it is overwritten
  const backend::Place* const place = place_of(repository);
  if (place == nullptr) co_return Result<>();
  KR_CO_TRY(const auto version, co_await current(repository, tag, manifest));
  if (!version) co_return Result<>();
  co_return co_await place->backend->put(
      place->layout.version(repository, tag, manifest),
      fmt::format("{} {} {}", version->number, version->is_delete ? "deleted" : "set", version->digest));
}

net::Task<> BackendVersions::import_history(QualifiedTag name) const {
  const backend::Place* const place = backends_.for_tag(name.repository, name.tag);
  // After a restore, the backend's value may be the later one.
  if (place == nullptr || !place->is_written || metadata_.pauses().outbound) co_return Result<>();
  // In this order, the history includes any value that this cluster has written there.
  const auto there = co_await place->tag(name.repository, name.tag);
  if (!there) co_return is_absent_or_invalid(there.error()) ? Result<>() : std::unexpected(there.error());
  KR_CO_TRY(const auto history, co_await metadata::recorded_history(metadata_, name));
  const auto is_import = [](const metadata::TagEvent& event) { return event.change.action == TagAction::kImport; };
  if (history.events.empty() || history.has(*there) || std::ranges::any_of(history.events, is_import))
    co_return Result<>();
  const metadata::TagEvent& first = history.events.back();
  KR_CO_TRY(const auto version, co_await read(name.repository, name.tag));
  if (first.change.time_ms <= (version ? version->number : 0))
    co_return Result<>();  // written by another program since

  // Without the manifest, the history only shows the value as unavailable.
  std::ignore = co_await find_manifest(catalog_, name.repository, *there, Intent::kChange, true);
  state::TagHistoryRow value;
  value.digest = *there;
  value.revision = first.revision - 1;
  value.change = {.action = TagAction::kImport, .time_ms = first.change.time_ms - 1};
  KR_CO_CHECK(co_await metadata_.propose(state::PrependHistory{name.repository, name.tag, {value}}));
  co_return Result<>();
}

}  // namespace kraken::catalog
