#include "src/node/backup/backend_images.h"
#include "src/node/backup/content.h"
#include "src/node/backup/damage.h"
#include "src/node/backup/operations.h"
#include "src/node/backup/pins.h"
#include "src/node/backup/state.h"
#include "src/node/metadata/state/shards.h"

namespace kraken::backup {
namespace {

constexpr int kRoundsMax = 4;
constexpr int kFirstPausedRound = 3;
constexpr std::size_t kRecentMax = 10;

class Creation {
 public:
  Creation(Job& job, const Location& location) : job_(job), location_(location) {}

  net::Task<Summary> run() {
    const MonotonicTime began = system_clock().monotonic();
    summary_.id = new_set_id();
    KR_CO_TRY(corrupt_, co_await location_.damaged_blobs());
    if (writes()) KR_CO_CHECK(unless_full(co_await location_.begin_set(summary_.id), 0));
    KR_CO_CHECK(co_await for_each_index(job_.metadata.shards().count(), kRecordsAtOnce,
                                        [this](std::size_t i) { return advance_time(i); }));
    KR_CO_TRY(survey_, co_await survey_backends(job_, reads_backends_ && !job_.request.dry_run, gaps_));
    if (!job_.request.dry_run) {
      KR_CO_TRY(set_.incomplete_pins, co_await complete_pins(job_));
    }
    KR_CO_CHECK(co_await list_stored());
    KR_CO_CHECK(co_await save_content());
    summary_.knows_backends = true;
    summary_.depends_on.assign(gaps_.depends_on.begin(), gaps_.depends_on.end());
    summary_.misses_backend = gaps_.misses_images;
    if (gaps_.misses_images)
      losses_ +=
          fmt::format("{}images in {} cannot be read", losses_.empty() ? "" : "; ", fmt::join(gaps_.depends_on, ", "));
    summary_.misses_pins = !set_.incomplete_pins.empty();
    if (summary_.misses_pins)
      losses_ += fmt::format("{}pinned images such as {} lack parts; unpin those that their upstream has withdrawn",
                             losses_.empty() ? "" : "; ", set_.incomplete_pins.front());
    KR_CO_CHECK(co_await save_parts());
    summary_.finished_at = unix_now();
    summary_.took_ms = static_cast<std::uint64_t>((system_clock().monotonic() - began) / std::chrono::milliseconds(1));
    KR_CO_CHECK(co_await job_.compute([this] { return describe_cluster(); }));
    if (writes())
      KR_CO_CHECK(unless_full(co_await location_.complete_set(set_), json_text(encode_json(set_), 1).size()));
    if (full_)
      co_return fail(Code::kDiskFull, "{} is full ({}); backup {} needs {} more bytes. Earlier backups are intact",
                     location_.name(), full_->detail, summary_.id, unwritten_bytes_);
    if (writes() && settings_.registry_links && losses_.empty())
      KR_CO_CHECK(co_await write_registry_links(job_, location_, repositories_));
    co_return summary_;
  }

  /// Names the blobs and images that a partial backup lacks.
  const std::string& losses() const { return losses_; }

 private:
  struct ShardCounts {
    std::set<std::string> repositories;
    std::uint64_t tags = 0;
    bool has_adopted = false;
  };

  /// A full location turns the rest into a dry run, which finds out how much space is needed.
  bool writes() const { return !job_.request.dry_run && !full_; }
  Result<> unless_full(Result<> written, std::uint64_t bytes) {
    if (written || written.error().code != Code::kDiskFull) return written;
    full_ = written.error();
    unwritten_bytes_ += bytes;
    return {};
  }

  /// Dates a quiet shard's rows that have no push time. Failure only makes them seem younger.
  net::Task<> advance_time(std::size_t index) {
    std::ignore = co_await job_.metadata.tick(job_.metadata.shards().at(static_cast<std::uint32_t>(index)));
    co_return Result<>();
  }

  static Digest listing_entry(std::string_view key, std::uint64_t bytes) {
    return Digest::of(fmt::format("{} {}", key, bytes));
  }

  /// A listing proves as much as a request for each blob's size.
  net::Task<> list_stored() {
    job_.progress = {.phase = "listing the location"};
    KR_CO_CHECK(co_await location_.store().list_sizes(kBlobsPrefix, [this](std::string_view key, std::uint64_t bytes) {
      listed_.insert(listing_entry(key, bytes));
      ++job_.progress.items;
    }));
    co_return co_await job_.compute([this] {
      listed_.seal();
      return Result<>();
    });
  }

  /// A snapshot's blob can be missing only if its manifest has been deleted since, so that shard is read again.
  net::Task<> save_content() {
    for (int round = 1;; ++round) {
      if (round == kFirstPausedRound && writes()) KR_CO_CHECK(co_await job_.pause_deletion());
      auto exporting = with_cached_ ? export_shards(job_, Rows::kRepositoriesWithCached, repositories_)
                                    : export_with_pins(job_, repositories_);
      KR_CO_TRY(repositories_, co_await std::move(exporting));
      repositories_.push_back(survey_.tags);
      KR_CO_CHECK(co_await find_needed());
      Parts complete = repositories_;
      KR_CO_TRY(const Part adopted_layers, co_await resolve_adopted());
      KR_CO_TRY(blob_rows_, co_await export_shards(job_, Rows::kBlobs));
      job_.progress = {.phase = "copying blobs"};
      damage_ = Damage();
      unreadable_.clear();
      needed_left_ = needed_.size();
      KR_CO_CHECK(co_await job_.scan(blob_rows_, [this](Records& records) { return save_blobs(records.blobs); }));
      saved_.seal();
      KR_CO_CHECK(
          co_await job_.scan({adopted_layers}, [this](Records& records) { return save_unlisted(records.blobs); }));

      if (needed_left_ > 0) KR_CO_CHECK(co_await drop_incomplete(complete));
      if (damage_.blobs() == 0) co_return Result<>();
      if (round == kRoundsMax) break;
      repositories_ = std::move(complete);
    }
    KR_CO_TRY(losses_, co_await damage_.report(job_, repositories_));
    if (unreadable_.size() == kUnreadableMax)
      co_return fail(Code::kIo, "backup {} was abandoned: {}. Run `kraken status`", summary_.id, losses_);
    // With a record for each, verification and restore treat them like blobs that the location has lost.
    summary_.missing_blobs = unreadable_.size();
    co_return co_await job_.compute([this]() -> Result<> {
      for (const auto& [digest, blob] : unreadable_) KR_CHECK(blobs_.add(blob));
      return {};
    });
  }

  net::Task<> find_needed() {
    needed_ = DigestSet();
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      shards_[i] = {};
      KR_CO_CHECK(
          co_await job_.visit({repositories_[i]}, [&](Records& records) { return add_needed(records, shards_[i]); }));
    }
    needed_.seal();
    co_return Result<>();
  }

  Result<> add_needed(const Records& records, ShardCounts& counts) {
    counts.tags += static_cast<std::uint64_t>(std::ranges::count(records.tags, false, &TagRecord::deleted));
    for (const ManifestRecord& manifest : records.manifests) {
      if (!manifest.deleted) counts.repositories.insert(manifest.repository.str());
      if (manifest.is_adopted()) counts.has_adopted = true;
      for (const Digest& digest : manifest.blobs()) needed_.insert(digest);
    }
    return {};
  }

  /// Returns the blobs of adopted images.
  net::Task<Part> resolve_adopted() {
    job_.progress = {.phase = "finding layers in backends"};
    PartWriter layers(job_.spool_directory());
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      if (!shards_[i].has_adopted) continue;
      KR_CO_TRY(repositories_[i], co_await adopted_.resolve(repositories_[i], layers));
    }
    co_return co_await job_.finish(layers);
  }

  /// Clears the entries of `parts` whose shard needs a blob that was not saved.
  net::Task<> drop_incomplete(Parts& parts) {
    for (std::size_t i = 0; i < parts.size(); ++i) {
      KR_CO_CHECK(co_await job_.visit({repositories_[i]}, [&](const Records& records) {
        for (const ManifestRecord& manifest : records.manifests) {
          for (const Digest& digest : manifest.blobs()) {
            if (saved_.contains(digest) || adopted_.is_left_out(manifest)) continue;
            parts[i] = nullptr;
            if (unreadable_.size() < kUnreadableMax &&
                unreadable_.emplace(digest, BlobRecord{.digest = digest, .repositories = {manifest.repository}}).second)
              damage_.add(digest,
                          shards_[i].has_adopted ? "is on no node and in no reachable backend" : "has no record");
          }
        }
        return Result<>();
      }));
    }
    co_return Result<>();
  }

  /// Saves those that have no row in the cluster, each once.
  net::Task<> save_unlisted(std::vector<BlobRecord>& blobs) {
    std::set<Digest> in_batch;
    std::erase_if(blobs, [&](const BlobRecord& blob) {
      return saved_.contains(blob.digest) || unreadable_.contains(blob.digest) || !in_batch.insert(blob.digest).second;
    });
    KR_CO_CHECK(co_await save_blobs(blobs));
    co_return co_await job_.compute([this] {
      saved_.seal();
      return Result<>();
    });
  }

  net::Task<> save_blobs(std::vector<BlobRecord>& blobs) {
    std::vector<BlobRecord> saved;
    KR_CO_CHECK(co_await for_each_item(blobs, kBlobsAtOnce, [&](BlobRecord& blob) { return save_blob(blob, saved); }));
    co_return co_await job_.compute([&]() -> Result<> {
      for (const BlobRecord& blob : saved) {
        saved_.insert(blob.digest);
        KR_CHECK(blobs_.add(blob));
      }
      return {};
    });
  }

  net::Task<> save_blob(BlobRecord& blob, std::vector<BlobRecord>& saved) {
    const bool is_needed = needed_.contains(blob.digest);
    if (!is_needed && (!blob.kept || (blob.cached && !with_cached_))) co_return Result<>();
    if (!saved_.contains(blob.digest)) {
      const std::string key = blob_key(blob.digest);
      Result<std::uint64_t> size = blob.size;
      if (!listed_.contains(listing_entry(key, blob.size))) size = co_await location_.store().size(key);
      if (!size && size.error().code != Code::kNotFound) co_return std::unexpected(size.error());
      if (!size || *size != blob.size || corrupt_.contains(blob.digest)) {
        KR_CO_TRY(const bool is_copied, co_await copy(blob));
        if (!is_copied) co_return Result<>();
        ++summary_.new_blobs;
        summary_.new_bytes += blob.size;
      }
      ++summary_.blobs;
      summary_.total_bytes += blob.size;
      ++job_.progress.items;
      saved.push_back(std::move(blob));
    }
    if (is_needed) --needed_left_;
    co_return Result<>();
  }

  /// Opens the blob only when the store is ready for it, and tells the cluster's errors from the store's.
  struct BlobSource {
    Creation& creation;
    const BlobRecord& blob;
    http::BodyReader reader = {};
    std::optional<Error> error = {};

    net::Task<std::size_t> open_and_read(std::span<char> into) {
      if (!reader) {
        KR_CO_TRY(auto opened, co_await read_blob(creation.job_, blob));
        reader = verified(creation.job_, std::move(opened), blob.digest, blob.size, &creation.pace_);
      }
      co_return co_await reader(into);
    }
    net::Task<std::size_t> read(std::span<char> into) {
      auto bytes = co_await open_and_read(into);
      if (!bytes && bytes.error().code != Code::kCancelled) error = bytes.error();
      co_return bytes;
    }
  };

  /// False: the cluster could not supply it.
  net::Task<bool> copy(const BlobRecord& blob) {
    if (!writes()) {
      unwritten_bytes_ += blob.size;
      co_return true;
    }
    BlobSource source{.creation = *this, .blob = blob};
    const auto written = co_await location_.store().write(
        blob_key(blob.digest), [&source](std::span<char> into) { return source.read(into); }, blob.digest, blob.size);
    if (source.error) {
      if (source.error->code == Code::kNotFound) co_return false;
      if (unreadable_.size() < kUnreadableMax) unreadable_.emplace(blob.digest, blob);
      damage_.add(blob.digest, fmt::format("cannot be read ({})", source.error->detail));
      co_return false;
    }
    KR_CO_CHECK(unless_full(written, blob.size));
    if (written && corrupt_.contains(blob.digest)) {
      KR_CO_CHECK(co_await location_.store().flush());
      KR_CO_CHECK(co_await location_.remove_stamps(blob.digest.hex()));
    }
    co_return true;
  }

  net::Task<> save_parts() {
    job_.progress = {.phase = "writing metadata"};
    PartWriter aliases(job_.spool_directory());
    DigestSet named;
    for (const Parts& parts : {blob_rows_, Parts{survey_.aliases}}) {
      KR_CO_CHECK(co_await job_.visit(parts, [&](const Records& records) -> Result<> {
        for (const AliasRecord& alias : records.aliases) {
          if (saved_.contains(alias.content) && !named.contains(alias.key)) KR_CHECK(aliases.add(alias));
          named.insert(alias.key);
        }
        return {};
      }));
      named.seal();
    }
    KR_CO_TRY(const Part alias_part, co_await job_.finish(aliases));
    KR_CO_TRY(const Part blob_part, co_await job_.finish(blobs_));
    KR_CO_TRY(const Part settings, co_await export_local(job_, metadata::kSystemShard, Rows::kSettings));
    KR_CO_CHECK(co_await save_part("aliases", alias_part, ShardCounts()));
    KR_CO_CHECK(co_await save_part("blobs", blob_part, ShardCounts()));
    KR_CO_CHECK(co_await save_part("settings", settings, ShardCounts()));
    KR_CO_CHECK(co_await for_each_index(shards_.size(), kBlobsAtOnce, [this](std::size_t i) {
      return save_part(fmt::format("repos-{:03}", i), repositories_[i], std::move(shards_[i]));
    }));
    std::ranges::sort(set_.parts, {}, &PartInfo::name);
    co_return Result<>();
  }

  net::Task<> save_part(std::string name, Part part, ShardCounts counts) {
    summary_.repositories += counts.repositories.size();
    summary_.tags += counts.tags;
    if (!writes()) unwritten_bytes_ += part->size();
    if (!writes() || part->size() == 0) co_return Result<>();
    auto info = co_await location_.write_part(fmt::format("{}{}/{}.ndjson.zst", kSetsPrefix, summary_.id, name), part);
    if (!info) co_return unless_full(std::unexpected(info.error()), part->size());
    info->repositories = counts.repositories.size();
    std::copy_n(counts.repositories.begin(), std::min<std::size_t>(info->repositories, 5),
                std::back_inserter(info->first_repositories));
    set_.parts.push_back(*std::move(info));
    co_return Result<>();
  }

  Result<> describe_cluster() {
    set_.source = own_marker(job_.cluster);
    set_.ca_sha256 = ca_sha256(job_.cluster);
    set_.raft_port = job_.cluster.config.raft.port;
    set_.has_access_control = job_.cluster.config.access.is_on();
    set_.has_configured_rules = !job_.cluster.config.access.rules.empty();
    const auto ring = job_.cluster.blobs.ring();
    for (const auto& member : ring->members())
      set_.hashstate.push_back(fmt::format("{} {} {}", member.label, member.host, member.weight));
    return {};
  }

  static constexpr std::size_t kUnreadableMax = 100'000;

  Job& job_;
  const Location& location_;
  const config::Backup& settings_ = job_.cluster.config.backup;
  const bool with_cached_ = settings_.with_cached || job_.request.with_cached;
  const bool reads_backends_ = !settings_.without_backends && !job_.request.without_backends;
  net::Pace pace_{settings_.bytes_per_second};

  Set set_;
  Summary& summary_ = set_.summary;
  BackendGaps gaps_;
  Survey survey_;
  BackendImages adopted_{job_, reads_backends_, gaps_};
  Parts repositories_, blob_rows_;  // by shard; the survey's tags count as a last one
  std::vector<ShardCounts> shards_ = std::vector<ShardCounts>(job_.metadata.shards().count() + 1);
  PartWriter blobs_{job_.spool_directory()};
  DigestSet needed_, saved_, listed_;
  std::size_t needed_left_ = 0;
  std::set<Digest> corrupt_;                 // in the location, according to `verify`
  std::map<Digest, BlobRecord> unreadable_;  // in the cluster, during this round
  Damage damage_;
  std::string losses_;
  std::optional<Error> full_;
  std::uint64_t unwritten_bytes_ = 0;
};

/// Backups that are written to an empty mount point must not end the problem, so only the vanished one's return does.
net::Task<> check_earlier_backups(Job& job, const Location& location, const State& before) {
  KR_CO_TRY(const auto names, co_await location.store().names(kSetsPrefix));
  const auto is_there = [&](const std::string& id) { return std::ranges::contains(names, id); };
  const bool has_moved = !before.location.empty() && before.location != location.name();
  std::optional<Vanished> vanished = before.vanished;
  if (has_moved || job.request.take_over || (vanished && is_there(vanished->id))) {
    vanished.reset();
  } else if (!vanished && !before.recent.empty() && !is_there(before.recent.front().summary.id)) {
    vanished = Vanished{.id = before.recent.front().summary.id, .node = job.cluster.label, .at = unix_now()};
  }
  if (vanished) KR_CO_CHECK(co_await job.note(vanished->text(location.name())));
  if (job.request.dry_run || vanished.has_value() == before.vanished.has_value()) co_return Result<>();
  KR_CO_CHECK(co_await update_state(job.metadata, [&](State& state) {
    state.vanished = vanished;
    std::erase_if(state.recent, [&](const Recent& one) { return !is_there(one.summary.id); });
    return true;
  }));
  co_return Result<>();
}

}  // namespace

net::Task<CreateResult> create(Job& job) {
  KR_CO_TRY(const State before, co_await read_state(job.metadata));
  if (before.restoring && !before.restoring->complete)
    co_return fail(Code::kConflict, "the restore of {0} is unfinished; run `kraken backup restore {0}` again",
                   before.restoring->id);
  KR_CO_TRY(const Location location, co_await Location::open(job, Location::Access::kCreate));
  if (!job.request.dry_run) KR_CO_CHECK(co_await location.store().make_private());
  if (location.is_configured()) KR_CO_CHECK(co_await check_earlier_backups(job, location, before));
  Creation creation(job, location);
  KR_CO_TRY(const Summary summary, co_await creation.run());
  if (!job.request.dry_run) {
    KR_CO_CHECK(co_await update_state(job.metadata, [&](State& state) {
      if (!summary.is_partial()) state.succeeded_at = summary.finished_at;
      if (!location.is_configured()) return true;
      state.location = location.name();
      state.scheduled_at = summary.finished_at;
      state.recent.insert(state.recent.begin(), {.summary = summary});
      state.recent.resize(std::min(state.recent.size(), kRecentMax));
      return true;
    }));
  }
  if (!job.request.dry_run) {
    KR_CO_CHECK(co_await report_dependencies(job, summary, Contents()));
  } else if (!summary.depends_on.empty()) {
    KR_CO_CHECK(co_await job.note("a dry run does not count images that the cluster has never read from its backends"));
  }
  if (summary.is_partial())
    co_return fail(Code::kIo, "backup {} is incomplete: {}. {}Run `kraken status` and `kraken repair images`",
                   summary.id, creation.losses(), job.request.dry_run ? "" : "All other images were saved. ");
  co_return CreateResult{overview_of(summary, job.request.dry_run ? "planned" : "complete", 0), location.name()};
}

}  // namespace kraken::backup
