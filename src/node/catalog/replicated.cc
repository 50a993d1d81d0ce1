#include "src/node/catalog/replicated.h"

#include "src/base/log.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/protected_tags.h"
#include "src/node/metadata/client_ask.h"

namespace kraken::catalog {
namespace {

constexpr int kReplicatedTagTries = 5;  // while pushes come in between

void tell_conflict(const Catalog& catalog, const ReplicatedTag& told, const state::Outcome& outcome) {
  conflicts().add();
  const std::string name = fmt::format("{}:{}", told.repository, told.tag);
  const std::string kept = outcome.tag ? outcome.tag->digest.str() : "its delete";
  log::warn("replication.conflict", "tag={} kept=\"{}\" lost={} from={}", name, kept, outcome.detail, told.from);
  if (catalog.policy().conflict)
    catalog.policy().conflict(fmt::format(
        "{} was pushed to two clusters concurrently: {} won; {} was replaced, and can be pulled by its digest", name,
        kept, outcome.detail));
}

}  // namespace

metrics::Counter& conflicts() {
  static metrics::Counter& counter =
      metrics::counter("kraken_replication_conflicts_total",
                       "Concurrent pushes of the same tag to two clusters, resolved by keeping the later push");
  return counter;
}

net::Task<std::optional<TagRow>> take_tag(Catalog& catalog, ReplicatedTag told) {
  metadata::Client& client = catalog.metadata();
  const PushStamp here = client.here();
  const auto ahead_max = static_cast<std::uint64_t>(kClockAheadMax / std::chrono::milliseconds(1));
  if (told.version.push.time_ms > here.time_ms + ahead_max)
    co_return fail(Code::kInvalidArgument,
                   "the clock of cluster {} is {} s ahead of this cluster's; synchronize the clocks",
                   told.version.push.cluster, (told.version.push.time_ms - here.time_ms) / 1000);
  const bool is_delete = !told.manifest;
  state::TagTasks tasks = catalog.tasks_of(told.repository, {told.tag});
  tasks.replicate_to = catalog.remotes_of({.repository = told.repository,
                                           .reference = told.tag.str(),
                                           .has_subject = metadata::names_subject(told.tag.str()),
                                           .is_delete = is_delete,
                                           .from = told.from});
  const auto protection = catalog.protection(told.repository, told.tag);
  if (is_delete || protection.from_overwrite)
    KR_CO_CHECK(co_await prepare_tag_change(catalog, told.repository, told.tag));
  state::TakeTag command{.repository = told.repository,
                         .tag = told.tag,
                         .manifest = told.manifest,
                         .version = told.version,
                         .here = here,
                         .tombstone = is_delete && catalog.backing(told.repository, told.tag).hides,
                         .tasks = std::move(tasks),
                         .keep = is_delete ? protection.from_delete : protection.from_overwrite,
                         .provenance = client.replicated_change(told.version.push.time_ms),
                         .remember = is_delete ? client.remembers() : Duration::zero(),
                         .change = client.tag_change(TagAction::kReplication, {.actor = told.from})};
  KR_CO_TRY(auto outcome, co_await client.propose(command));
  if (outcome.refusal == state::Refusal::kExists)
    co_return std::unexpected(is_protected(told.repository, told.tag.str()));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "replicated tag"));
  if (!outcome.detail.empty()) tell_conflict(catalog, told, outcome);
  if (outcome.tag && outcome.tag->tombstone) outcome.tag.reset();
  co_return std::move(outcome.tag);
}

net::Task<> drop_untagged(Catalog& catalog, Repository repository, Digest manifest, std::string from,
                          std::optional<std::uint64_t> time_ms) {
  metadata::Client& client = catalog.metadata();
  KR_CO_CHECK(co_await prepare_manifest_delete(catalog, repository, manifest));
  const bool tombstone = catalog.backing(repository, std::nullopt).hides;
  state::ToldDelete told{.here = client.here(),
                         .remotes = catalog.remotes_of({.repository = repository,
                                                        .reference = manifest.str(),
                                                        .has_subject = true,
                                                        .is_delete = true,
                                                        .from = std::move(from)})};
  state::DeleteManifestTold command{{std::move(repository), manifest, true, tombstone}, std::move(told)};
  command.provenance = time_ms ? client.replicated_change(*time_ms) : client.local_change();
  KR_CO_TRY(const auto outcome, co_await client.propose(command));
  const bool has_reason = outcome.refusal == state::Refusal::kTagged ||
                          outcome.refusal == state::Refusal::kNoManifest || outcome.refusal == state::Refusal::kExists;
  if (!outcome.done() && !has_reason) co_return std::unexpected(state::error_of(outcome, "replicated delete"));
  co_return Result<>{};
}

net::Task<Versioned> versioned_tag(Catalog& catalog, Repository repository, TagName tag) {
  metadata::Client& client = catalog.metadata();
  for (int i = 0; i < kReplicatedTagTries; ++i) {
    state::GetTagVersion question{repository, tag};
    KR_CO_TRY(auto answer,
              co_await metadata::ask(client, client.shards().of(repository), std::move(question), Read::kLinearizable));
    if (answer.row && answer.row->provenance.is_cached()) co_return Versioned{};  // never replicated
    if (answer.row && answer.row->tombstone) answer.row.reset();
    const auto& known = answer.version;
    if (!answer.row) {
      if (!known || !known->deleted) co_return Versioned{};
      co_return Versioned{.row = std::nullopt, .version = known->version, .revision = known->revision};
    }
    const std::uint64_t revision = answer.row->revision;
    if (known && !known->deleted && known->revision == revision)
      co_return Versioned{.row = std::move(answer.row), .version = known->version, .revision = revision};
    state::StampTag command{.repository = repository, .tag = tag, .revision = revision, .here = client.here()};
    // Refused where the tag has moved meanwhile: read again, as after success.
    KR_CO_CHECK(co_await client.propose(command));
  }
  co_return fail(Code::kOverloaded, "tag {}:{} keeps changing; try again", repository, tag);
}

net::Task<bool> was_deleted_after(Catalog& catalog, Repository repository, std::variant<TagName, Digest> reference,
                                  PushStamp push) {
  metadata::Client& client = catalog.metadata();
  if (const auto* digest = std::get_if<Digest>(&reference)) {
    KR_CO_TRY(const auto found, co_await client.manifests.get(std::move(repository), *digest));
    co_return found.tombstone.has_value() && found.tombstone->provenance.time_ms >= push.time_ms;
  }
  const state::GetTagVersion question{repository, std::get<TagName>(reference)};
  KR_CO_TRY(const auto tag,
            co_await metadata::ask(client, client.shards().of(repository), question, Read::kLinearizable));
  const bool is_deleted_later = tag.version && tag.version->deleted && tag.version->version.push > push;
  co_return (!tag.row || tag.row->tombstone) && is_deleted_later;
}

}  // namespace kraken::catalog
