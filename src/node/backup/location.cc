#include "src/node/backup/location.h"

#include <re2/re2.h>

#include "config/tree.h"
#include "src/base/build_info.h"
#include "src/base/rng.h"
#include "src/base/time_text.h"
#include "src/node/backup/state.h"

namespace kraken::backup {
namespace {

constexpr const char* kMarkerKey = "kraken-backup/marker.json";

std::string set_key(std::string_view id, std::string_view name) {
  return fmt::format("{}{}/{}", kSetsPrefix, id, name);
}

std::optional<std::uint64_t> parse_unix(const std::string& text, TimeForm form) {
  const auto time = parse_time(text, form);
  if (!time) return std::nullopt;
  return static_cast<std::uint64_t>(std::chrono::system_clock::to_time_t(*time));
}

Result<> check_format(const Marker& marker, std::string_view what) {
  if (marker.format <= kFormat) return {};
  return fail(Code::kUnsupported, "{} was written by Kraken {} in format {}; this is {}, which reads up to format {}",
              what, marker.release, marker.format, build_version(), kFormat);
}

}  // namespace

std::string blob_key(const Digest& digest) { return fmt::format("{0}{1:.2}/{1}/data", kBlobsPrefix, digest.hex()); }

std::string new_set_id() {
  const std::int64_t now_ms = system_clock().wall().time_since_epoch() / std::chrono::milliseconds(1);
  return fmt::format("{}-{:03x}{:03x}", format_time(from_unix_seconds(now_ms / 1000), TimeForm::kCompact),
                     now_ms % 1000, random_seed() % 4096);
}

Marker own_marker(const Cluster& cluster) {
  return {.format = kFormat,
          .release = std::string(build_version()),
          .cluster_id = cluster.metadata.here().cluster,
          .cluster_name = cluster.name};
}

std::string ca_sha256(const Cluster& cluster) {
  if (cluster.config.tls.dir.empty()) return {};
  const auto ca = file::read_all(cluster.config.tls.dir + "/ca.crt", 1 << 20);
  return ca ? Digest::of(*ca).hex() : "";
}

std::string_view Listed::state() const {
  if (is_incomplete()) return "incomplete";
  if (!set && set.error().code == Code::kUnsupported) return "newer format";
  return set && !damaged ? "complete" : "damaged";
}

net::Task<Location> Location::open(Job& job, Access access) {
  config::BackupLocation place = job.cluster.config.backup.to;
  if (!job.request.location.empty()) {
    KR_CO_TRY(place, config::backup_location_of(config::Tree::text(job.request.location)));
    KR_CO_CHECK(config::check_backup_location(place, job.cluster.config));
  }
  if (place.name().empty())
    co_return fail(Code::kInvalidArgument, "backup.to is not set; set it on the nodes, or name a directory");
  KR_CO_TRY(auto store, place.backend ? open_bucket(job, *place.backend) : open_directory(job, place.directory));
  Location location(job, place.name(), std::move(store));
  KR_CO_CHECK(co_await location.check_owner(access));
  co_return location;
}

net::Task<> Location::check_owner(Access access) {
  const Marker own = own_marker(job_->cluster);
  const auto json = co_await read_json(kMarkerKey);
  if (!json && !is_damage(json.error())) co_return std::unexpected(json.error());
  if (json) owner_ = decode_json<Marker>(*json).value_or(Marker());
  KR_CO_CHECK(check_format(owner_, name_));

  bool is_unused = false;
  if (owner_.cluster_id.empty()) {  // sets stay readable without a marker
    KR_CO_TRY(const auto sets, co_await list());
    is_unused = sets.empty();
  }
  if (is_unused) {
    KR_CO_TRY(const auto registry, co_await store_->names("docker/registry/"));
    if (!registry.empty())
      co_return fail(
          Code::kNotFound,
          "{} has docker/registry but no {}, so it looks like a registry's own storage; see docs/guides/backends.md",
          name_, kMarkerKey);
    if (access != Access::kCreate)
      co_return fail(Code::kNotFound, "{} on {} holds no backups: {} is missing", name_, job_->cluster.label,
                     kMarkerKey);
  }
  if (access == Access::kRead || owner_.cluster_id == own.cluster_id) co_return Result<>();

  KR_CO_TRY(const State state, co_await read_state(job_->metadata));
  if (state.restoring && !is_unused && state.predecessor == owner_.cluster_id)
    co_return fail(Code::kConflict,
                   "this cluster was restored from {}; run `kraken backup resume{}` before writing there", name_,
                   state.restoring->is_rehearsal ? " --take-over" : "");
  KR_CO_TRY(const bool inherits, co_await is_inherited());
  if (!is_unused && !inherits && !job_->request.take_over)
    co_return fail(Code::kConflict,
                   "{} belongs to cluster {}, and this is {}; use another location, or `kraken backup create "
                   "--take-over` if that cluster is gone",
                   name_, owner_.cluster_id.empty() ? "(unknown)" : owner_.title(), own.title());
  owner_ = own;
  if (job_->request.dry_run) co_return Result<>();
  co_return co_await write_json(kMarkerKey, encode_json(own));
}

net::Task<bool> Location::is_inherited() const {
  KR_CO_TRY(const State state, co_await read_state(job_->metadata));
  if (state.predecessor.empty() || state.predecessor != owner_.cluster_id) co_return false;
  KR_CO_TRY(const auto sets, co_await list());
  co_return sets.empty() || state.last_inherited.empty() || sets.front().id <= state.last_inherited;
}

net::Task<Json> Location::read_json(std::string key) const {
  constexpr std::size_t kBytesMax = 16 << 20;
  KR_CO_TRY(http::BodyReader reader, co_await store_->open(key));
  std::string text;
  KR_CO_CHECK(co_await consume(*job_, std::move(reader), [&](std::string_view chunk) {
    return text.append(chunk).size() > kBytesMax ? fail(Code::kCorrupt, "{} is too large", key) : Result<>();
  }));
  auto json = parse_json<Json>(text);
  if (!json) co_return fail(Code::kCorrupt, "{} is not valid JSON: {}", key, json.error().detail);
  if (!json->is_object()) co_return fail(Code::kCorrupt, "{} is not a JSON object", key);
  co_return json;
}

net::Task<> Location::write_json(std::string key, Json value) const {
  const auto file = std::make_shared<Spool>(job_->spool_directory());
  KR_CO_CHECK(co_await job_->compute([&] { return file->append(json_text(value, 1) + "\n"); }));
  KR_CO_CHECK(co_await write_part(key, file));
  co_return co_await store_->flush();
}

net::Task<Set> Location::read_set(std::string id) const {
  KR_CO_TRY(Json json, co_await read_json(set_key(id, "set.json")));
  KR_CO_CHECK(check_format(decode_json<Marker>(json["source"]).value_or(Marker()), "backup " + id));
  const Json checksum = json["checksum"];
  json.erase("checksum");
  auto set = decode_json<Set>(json);
  const auto is_outside = [](const PartInfo& part) { return part.name.contains('/'); };
  if (!set || checksum != Digest::of(json_text(json)).str() || set->summary.id != id ||
      std::ranges::any_of(set->parts, is_outside))
    co_return fail(Code::kCorrupt, "{} was altered", set_key(id, "set.json"));
  co_return set;
}

net::Task<> Location::fill(Listed& listed) const {
  listed.set = co_await read_set(listed.id);
  if (listed.set || is_damage(listed.set.error()) || listed.set.error().code == Code::kUnsupported)
    co_return Result<>();
  co_return std::unexpected(listed.set.error());
}

net::Task<std::vector<Listed>> Location::list() const {
  static const re2::RE2 kId(R"(\d{8}T\d{6}Z-[0-9a-f]{6})"), kStamp(R"(([^.]+)\.(\w+)\.(\d+))");
  KR_CO_TRY(auto names, co_await store_->names(kSetsPrefix));
  std::ranges::sort(names);  // a set's stamps follow it
  std::vector<Listed> sets;
  for (const std::string& name : names) {
    std::string id, verdict;
    std::uint64_t time = 0;
    if (re2::RE2::FullMatch(name, kId)) {
      sets.push_back({.id = name, .started_at = parse_unix(name, TimeForm::kCompact).value_or(0)});
    } else if (re2::RE2::FullMatch(name, kStamp, &id, &verdict, &time) && !sets.empty() && sets.back().id == id) {
      if (verdict == "verified") sets.back().verified_at = time;
      if (verdict == "drilled") sets.back().drilled_at = time;
      if (verdict == "damaged") sets.back().damaged = true;
    }
  }
  std::ranges::reverse(sets);
  KR_CO_CHECK(co_await for_each_item(sets, kBlobsAtOnce, [this](Listed& listed) { return fill(listed); }));
  co_return sets;
}

Result<Set> select_set(const std::vector<Listed>& sets, const Request& request, std::string_view location) {
  const auto until = request.at.empty() ? UINT64_MAX : parse_unix(request.at, TimeForm::kRfc3339);
  if (!until)
    return fail(Code::kInvalidArgument, "invalid time \"{}\"; use UTC, such as 2026-03-01T14:00:00Z", request.at);
  // A damaged set is reported, never passed over: the next one has older data.
  const auto newest = std::ranges::find_if(sets, [&](const Listed& one) {
    return !one.is_incomplete() && (one.set ? one.set->summary.finished_at : one.started_at) <= *until;
  });
  const auto chosen = request.id.empty() ? newest : std::ranges::find(sets, request.id, &Listed::id);
  if (chosen == sets.end())
    return fail(Code::kNotFound, "{} has no {}{}; see `kraken backup ls`", location,
                request.id.empty() ? "complete backup" : "backup " + request.id,
                request.at.empty() ? "" : " from before " + request.at);
  if (chosen->is_incomplete())
    return fail(Code::kCorrupt, "backup {} is incomplete because it was interrupted; {}", chosen->id,
                newest == sets.end() ? "there is no complete one" : "the newest complete one is " + newest->id);
  return chosen->set;
}

net::Task<Set> Location::select() const {
  KR_CO_TRY(const auto sets, co_await list());
  co_return select_set(sets, job_->request, name_);
}

net::Task<Part> Location::read_part(std::string id, PartInfo info) const {
  KR_CO_TRY(http::BodyReader reader, co_await store_->open(set_key(id, info.name)));
  co_return co_await spool(*job_, verified(*job_, std::move(reader), info.digest, info.size));
}

net::Task<Contents> Location::load(const Set& set, std::string prefix) const {
  job_->progress = {.phase = "reading backup " + set.summary.id};
  Contents contents;
  for (const PartInfo& info : set.parts) {
    if (!info.name.starts_with(prefix)) continue;
    const auto part = co_await read_part(set.summary.id, info);
    if (part) {
      for (const auto& [kind, list] :
           {std::pair("repos", &contents.repositories), std::pair("blobs", &contents.blobs),
            std::pair("aliases", &contents.aliases), std::pair("settings", &contents.settings)})
        if (info.name.starts_with(kind)) list->push_back(*part);
      continue;
    }
    if (!is_damage(part.error())) co_return std::unexpected(part.error());
    std::string text = info.name + (part.error().code == Code::kNotFound ? " is missing" : " differs from set.json");
    if (info.repositories > 0) text += fmt::format("; it holds {}", fmt::join(info.first_repositories, ", "));
    if (info.repositories > info.first_repositories.size())
      text += fmt::format(" and {} more repositories", info.repositories - info.first_repositories.size());
    contents.damage.push_back(std::move(text));
    contents.lacks_blobs |= info.name.starts_with("blobs");
    contents.lacks_settings |= info.name.starts_with("settings");
  }
  co_return contents;
}

net::Task<> Location::check_size(const BlobRecord& blob) const {
  KR_CO_TRY(const std::uint64_t size, co_await store_->size(blob_key(blob.digest)));
  if (size != blob.size)
    co_return fail(Code::kCorrupt, "blob {} has {} bytes instead of {}", blob.digest, size, blob.size);
  co_return Result<>();
}

net::Task<> Location::begin_set(std::string id) const {
  KR_CO_CHECK(co_await store_->remove(kUnfinishedPrefix));
  co_return co_await store_->put(set_key(id, "started"), "");
}

net::Task<PartInfo> Location::write_part(std::string key, Part part) const {
  KR_CO_TRY(const Digest digest, co_await job_->pool.run([&] { return part->digest(); }));
  KR_CO_CHECK(co_await store_->write(key, reader_of(*job_, part), digest, part->size()));
  co_return PartInfo{.name = key.substr(key.rfind('/') + 1), .digest = digest, .size = part->size()};
}

net::Task<> Location::complete_set(const Set& set) const {
  KR_CO_CHECK(co_await store_->flush());
  Json json = encode_json(set);
  json["checksum"] = Digest::of(json_text(json)).str();
  co_return co_await write_json(set_key(set.summary.id, "set.json"), std::move(json));
}

net::Task<> Location::remove_set(std::string id) const {
  KR_CO_CHECK(co_await store_->remove(set_key(id, "set.json")));
  KR_CO_CHECK(co_await store_->flush());
  KR_CO_CHECK(co_await remove_stamps(id + "."));
  co_return co_await store_->remove(set_key(id, ""));
}

net::Task<> Location::stamp(std::string subject, std::string verdict) const {
  if (owner_.cluster_id != job_->metadata.here().cluster && !job_->request.record) {
    KR_CO_TRY(const State state, co_await read_state(job_->metadata));
    KR_CO_TRY(const bool inherits, co_await is_inherited());
    if (state.restoring || !inherits)
      co_return co_await job_->note(
          fmt::format("{} is not marked as {}, because {} belongs to another cluster", subject, verdict, name_));
  }
  auto done = co_await store_->put(fmt::format("{}{}.{}.{}", kSetsPrefix, subject, verdict, unix_now()), "");
  if (done && verdict == "verified") done = co_await remove_stamps(subject + ".damaged.");
  if (done || done.error().code == Code::kCancelled) co_return done;
  co_return co_await job_->note("cannot record the result: " + done.error().detail);
}

net::Task<> Location::remove_stamps(std::string prefix) const {
  KR_CO_TRY(const auto names, co_await store_->names(kSetsPrefix));
  for (const std::string& name : names)
    if (name.starts_with(prefix)) KR_CO_CHECK(co_await store_->remove(kSetsPrefix + name));
  co_return Result<>();
}

net::Task<std::set<Digest>> Location::damaged_blobs() const {
  KR_CO_TRY(const auto names, co_await store_->names(kSetsPrefix));
  std::set<Digest> damaged;
  for (const std::string& name : names)
    if (const auto digest = Digest::from_hex(name.substr(0, name.find(".damaged.")))) damaged.insert(*digest);
  co_return damaged;
}

}  // namespace kraken::backup
