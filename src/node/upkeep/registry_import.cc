#include "src/node/upkeep/registry_import.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/backoff.h"
#include "src/base/text.h"
#include "src/core/repository_pattern.h"
#include "src/net/each.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/ownership.h"
#include "src/node/metadata/image.h"
#include "src/node/upkeep/cache_pins.h"
#include "src/node/upkeep/name_patterns.h"
#include "storage/backend/backends.h"
#include "storage/backend/listing_bounds.h"

namespace kraken::upkeep {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kRepositoriesAtOnce = 4, kImagesAtOnce = 8;
/// The pauses outlast an election, and the time for which a node remembers a failed fetch.
constexpr Backoff kImportPauses{1s, 4s};
constexpr std::uint32_t kImportRetries = 3;
constexpr Duration kRateLimitWaitMax = 1min;
constexpr int kOutagesInARowMax = 32;
constexpr std::size_t kReasonsMax = 10'000;

/// One argument of the command.
struct ImportSource {
  const backend::Place* place;
  std::string name;               // It is a stored repository, or a pattern of them.
  std::optional<ImageName> only;  // It is set if the argument names one image.
};

/// One repository and its counterpart.
struct ImportPair {
  const ImportSource* source;
  Repository from, to;
  std::vector<std::string> tags = {};  // The upstream's, in byte order.
  std::set<std::string> visited = {};  // These are the tags and digests of the current pass.
  std::set<Digest> tagged = {};        // These are the values of its tags.
  std::set<Digest> untagged = {};      // These are known from the cache alone.
  std::set<Digest> gone = {};          // Of those, neither the cache nor the registry has all parts.
  bool has_changed = false;
};

Result<ImportSource> parse_source(const backend::Backends& backends, const std::string& text) {
  const auto image = ImageName::parse(text);
  ImportSource source{nullptr, image ? image->repository.str() : text, std::nullopt};
  if (image) source.only = *image;
  std::string sample = source.name;
  std::ranges::replace(sample, '*', 'x');
  if (const auto repository = Repository::parse(sample)) source.place = backends.for_tags(*repository);
  if (source.place != nullptr && !source.place->is_written) return source;
  return fail(Code::kInvalidArgument,
              "{} is no repository, pattern or image of a mirrored registry; write HOST/NAME or HOST/PREFIX/** without "
              "a scheme, and check that an entry of registry.mirrors has that host and covers the name",
              text);
}

net::Task<std::vector<std::string>> whole_list(const backend::Place& place, std::string prefix) {
  return place.backend->names(std::move(prefix), "", backend::kUpstreamNamesMax + 1);
}

bool means_absent_list(const Error& error) { return error.code == Code::kNotFound || error.code == Code::kUnsupported; }

bool is_transient(const Error& error) {
  // A rejected login is an outage of the upstream, and says nothing about the image.
  if (error.code == Code::kDenied)
    return error.is_refusal() && error.refused != Refused::kObject && !error.is_withheld();
  return error.code != Code::kCancelled && (error.retryable() || error.code == Code::kOutcomeUnknown);
}

net::Task<> with_retries(std::function<net::Task<>()> step) {
  for (std::uint32_t failures = 1;; ++failures) {
    const auto done = co_await step();
    if (done || !is_transient(done.error()) || failures > kImportRetries) co_return done;
    const Duration asked = std::chrono::seconds(done.error().retry_after_s);
    KR_CO_CHECK(co_await net::sleep_for(std::clamp(asked, kImportPauses.after(failures), kRateLimitWaitMax)));
  }
}

/// One run. The same walk over the upstream's tags and referrers first copies, and then compares.
class RegistryImport {
 public:
  struct Plan {
    std::vector<ImportSource> sources;
    std::string to;
    TagPattern tags;
    bool has_all_tags;
  };
  RegistryImport(catalog::Catalog& catalog, const Plan& plan, jobs::Run& run)
      : catalog_(catalog), plan_(plan), run_(run) {}

  net::Task<> execute() {
    for (const char* name : {"repositories", "tags", "signatures", "untagged", "bytes", "different"}) counts_[name] = 0;
    for (const ImportSource& source : plan_.sources)
      KR_CO_CHECK(co_await with_retries([&] { return add_pairs(source); }));
    if (!run_.record.dry_run) KR_CO_CHECK(co_await walk("tags copied"));
    is_copying_ = false;
    KR_CO_CHECK(co_await walk("tags compared"));
    if (run_.record.total == 0 && counts_["different"] == 0)
      co_return fail(Code::kNotFound,
                     "no tag matches; --tags takes a regular expression for the whole tag, such as v.*");
    co_return Result<>();
  }

 private:
  net::Task<> add_pairs(const ImportSource& source) {
    if (!source.name.contains('*')) co_return add_pair(source, source.name);
    const std::string there = source.place->layout.upstream_name(source.name);
    KR_CO_TRY(const auto pattern, RepositoryPattern::parse(there));
    auto names = co_await whole_list(*source.place, "_catalog");
    if (!names && is_transient(names.error())) co_return std::unexpected(names.error());
    if (!names)
      co_return fail(names.error().code, "{}; if the registry shows this account no catalog, name each repository",
                     names.error().detail);
    std::erase_if(*names, [&](const std::string& name) { return !pattern.matches(std::string_view(name)); });
    if (names->empty() || !source.name.ends_with(there))
      co_return fail(Code::kNotFound, "the catalog lists nothing like {}; check it, or name each repository", there);
    const std::string prefix = source.name.substr(0, source.name.size() - there.size());
    for (const std::string& name : *names) KR_CO_CHECK(add_pair(source, prefix + name));
    co_return Result<>();
  }

  Result<> add_pair(const ImportSource& source, const std::string& stored) {
    const backend::Layout& layout = source.place->layout;
    std::string name = layout.upstream_name(stored);
    if (!plan_.to.empty()) {
      const std::string pattern = layout.upstream_name(source.name);
      name.replace(0, pattern.rfind('/', pattern.find('*')) + 1, plan_.to + "/");
    }
    KR_TRY(const Repository from, Repository::parse(stored));
    KR_TRY(const Repository to, Repository::parse(name));
    KR_CHECK(catalog_.check_writable(to));
    if (const Repository& other = origins_.emplace(to, from).first->second; other != from)
      return fail(Code::kInvalidArgument, "both {} and {} would become {}; import them with different values of --to",
                  other.str(), stored, name);
    pairs_.push_back({&source, from, to});
    return {};
  }

  net::Task<> walk(std::string phase) {
    run_.record.phase = std::move(phase);
    run_.record.done = run_.record.total = 0;
    return net::for_each_index(pairs_.size(), kRepositoriesAtOnce,
                               [this](std::size_t i) { return visit_repository(pairs_[i]); });
  }

  net::Task<> visit_repository(ImportPair& pair) {
    KR_CO_CHECK(co_await attempt(pair.to.str(), [&] { return list_tags(pair); }));
    std::vector<ImageName> images;
    for (const std::string& name : pair.tags)
      if (const auto tag = TagName::parse(name); tag && plan_.tags.matches(*tag)) images.push_back({pair.to, *tag});
    if (const auto& only = pair.source->only) images = {ImageName{pair.to, only->tag, only->digest}};
    run_.record.total += images.size();
    const auto visit_one = [&](std::size_t i) { return visit_with_attachments(pair, images[i]); };
    KR_CO_CHECK(co_await net::for_each_index(images.size(), kImagesAtOnce, visit_one));
    if (plan_.has_all_tags && !pair.source->only)
      KR_CO_CHECK(co_await attempt(pair.to.str(), [&] { return visit_untagged(pair); }));
    pair.tags = std::vector<std::string>();
    pair.visited.clear();
    pair.tagged.clear();
    if (!is_copying_) co_return Result<>();
    co_return co_await run_.emit({{"repository", pair.to.str()}, {"done", images.size()}});
  }

  /// A registry lists no image without a tag, but the cache knows those that hosts have pulled.
  net::Task<> visit_untagged(ImportPair& pair) {
    KR_CO_TRY(const auto cached, co_await catalog::cached_images(catalog_.metadata(), pair.from));
    std::vector<ImageName> images;
    for (const auto& [name, row, idle, tags] : cached) {
      const ImageName image{pair.to, std::nullopt, name.manifest};
      const auto is_signature = [](const TagName& tag) { return metadata::names_subject(tag.str()); };
      if (row.opaque() || row.subject || std::ranges::any_of(tags, is_signature) ||
          pair.tagged.contains(image.digest) || pair.gone.contains(image.digest))
        continue;
      pair.untagged.insert(image.digest);
      images.push_back(image);
    }
    run_.record.total += images.size();
    const auto visit_one = [&](std::size_t i) { return visit_with_attachments(pair, images[i]); };
    co_return co_await net::for_each_index(images.size(), kImagesAtOnce, visit_one);
  }

  static net::Task<> list_tags(ImportPair& pair) {
    const backend::Place& place = *pair.source->place;
    auto tags = co_await whole_list(place, place.layout.tags(pair.from));
    if (!tags && means_absent_list(tags.error())) {
      // A single image needs the list only for its signatures. A catalog also names repositories without any tag.
      if (pair.source->only || (pair.source->name.contains('*') && !tags.error().is_refusal())) co_return Result<>();
    }
    KR_CO_TRY(pair.tags, std::move(tags));
    co_return Result<>();
  }

  net::Task<> visit_with_attachments(ImportPair& pair, ImageName image) {
    for (std::vector<ImageName> open{std::move(image)}; !open.empty();) {
      const ImageName next = std::move(open.back());
      open.pop_back();
      if (pair.visited.size() > 2 * backend::kUpstreamNamesMax)
        co_return fail(Code::kTooLarge, "{} has too many referrers; import it in parts, with --tags", pair.from.str());
      if (pair.visited.insert(next.str()).second)
        KR_CO_CHECK(co_await attempt(next.str(), [&] { return visit_image(pair, next, open); }));
    }
    ++run_.record.done;
    co_return Result<>();
  }

  /// A failed step is a difference, and ends the job only if the upstream or the cluster seems to be down.
  net::Task<> attempt(std::string name, std::function<net::Task<>()> step) {
    const auto done = co_await with_retries(std::move(step));
    KR_CO_CHECK(run_.check());
    outages_ = !done && is_transient(done.error()) ? outages_ + 1 : 0;
    if (done || done.error().code == Code::kCancelled) co_return done;
    if (outages_ >= kOutagesInARowMax)
      co_return std::unexpected(done.error().within("the import stopped; run it again to continue"));
    if (is_copying_) {
      if (reasons_.size() < kReasonsMax) reasons_.emplace(name, done.error().detail);
      co_return Result<>();
    }
    ++counts_["different"];
    co_return co_await run_.emit({{"image", name}, {"why", done.error().detail}});
  }

  /// Adds the image's attachments to `open`.
  net::Task<> visit_image(ImportPair& pair, ImageName image, std::vector<ImageName>& open) {
    std::optional<metadata::TagRow> row;
    if (image.tag) {
      const backend::Place& place = *pair.source->place;
      KR_CO_TRY(const auto link, co_await place.read_link(place.layout.tag(pair.from, *image.tag)));
      if (!link.is_confirmed) co_return fail(Code::kUnavailable, "{} has only a stale value", place.title());
      image.digest = link.digest;
      pair.tagged.insert(image.digest);
      KR_CO_TRY(row, co_await replaceable_tag(pair, image));
    }
    KR_CO_TRY(auto manifests, co_await catalog::owned_manifests(catalog_, pair.to, image.digest));
    const bool is_tagged = !image.tag || (row && row->digest == image.digest && !row->provenance.is_cached());
    if (manifests.empty() || !is_tagged) {
      KR_CO_CHECK(co_await resolve_difference(pair, image, row));
      KR_CO_TRY(manifests, co_await catalog::owned_manifests(catalog_, pair.to, image.digest));
    }
    if (manifests.empty()) manifests.push_back(image.digest);
    for (const Digest& manifest : manifests) KR_CO_CHECK(co_await add_attachments(pair, manifest, open));
    co_return Result<>();
  }

  /// The history of an imported tag names its registry as the actor.
  static std::string actor_of(const ImportPair& pair) { return std::string(trim_start(pair.source->place->name, "~")); }

  /// Returns the tag's row. kConflict: it differs, and something other than an import from this registry wrote it last.
  net::Task<std::optional<metadata::TagRow>> replaceable_tag(const ImportPair& pair, ImageName image) {
    auto lookup = catalog_.has_upstream(pair.to)
                      ? catalog_.metadata().tags.get(pair.to, *image.tag)
                      : catalog::find_tag(catalog_, pair.to, *image.tag, catalog::Intent::kChange);
    KR_CO_TRY(const auto found, co_await std::move(lookup));
    const auto& row = found.row;
    if (!row || row->digest == image.digest || row->provenance.is_cached()) co_return row;
    if (row->move.revision == row->revision && row->move.change.actor == actor_of(pair)) co_return row;
    co_return fail(Code::kConflict, "it was pushed here as {}, and the registry has {}; delete it here to import that",
                   row->digest, image.digest);
  }

  net::Task<> resolve_difference(ImportPair& pair, ImageName image, std::optional<metadata::TagRow> row) {
    const bool is_untagged = !image.tag && pair.untagged.contains(image.digest);
    if (is_copying_) {
      const auto copied = co_await copy(pair, image, std::move(row));
      // No host can pull it today either.
      if (!copied && is_untagged && copied.error().code == Code::kNotFound) pair.gone.insert(image.digest);
      KR_CO_CHECK(copied);
    } else if (run_.record.dry_run) {
      KR_CO_CHECK(co_await run_.emit({{"image", image.str()}, {"why", "would be imported"}}));
    } else {
      const auto reason = reasons_.find(image.str());
      co_return fail(Code::kConflict, "{}",
                     reason != reasons_.end() ? reason->second : "it has changed during the import; run that again");
    }
    const bool is_attachment = image.tag ? metadata::names_subject(image.tag->str())
                                         : !pair.source->only || pair.source->only->digest != image.digest;
    ++counts_[is_untagged ? "untagged" : is_attachment ? "signatures" : "tags"];
    if (!std::exchange(pair.has_changed, true)) ++counts_["repositories"];
    counts_["bytes"] = copier_.bytes();
    co_return Result<>();
  }

  net::Task<> copy(const ImportPair& pair, ImageName image, std::optional<metadata::TagRow> row) {
    using metadata::Expectation;
    catalog::ManifestPush push{.repository = pair.to, .manifest = image.digest, .request = {.actor = actor_of(pair)}};
    if (row && row->provenance.is_cached() && row->digest == image.digest &&
        !catalog_.protection(pair.to, image.tag).from_overwrite) {
      // A push that does not move a tag records no actor, so the cached tag gives way once the image is safe.
      KR_CO_CHECK(co_await copier_.copy(pair.from, push));
      const metadata::state::DeleteTag deletion{.repository = pair.to,
                                                .tag = *image.tag,
                                                .expect = Expectation::at(row->revision),
                                                .change = catalog_.metadata().tag_change(TagAction::kImport)};
      KR_CO_CHECK(co_await catalog_.metadata().propose(deletion));
      row.reset();
    }
    if (image.tag) push.tags = {*image.tag};
    if (image.tag) push.expect = row ? Expectation::at(row->revision) : Expectation::absent();
    KR_CO_TRY(const auto written, co_await copier_.copy(pair.from, std::move(push)));
    if (written.lost()) co_return fail(Code::kUnavailable, "it keeps changing here; run the import again");
    co_return Result<>();
  }

  static net::Task<> add_attachments(const ImportPair& pair, Digest subject, std::vector<ImageName>& open) {
    const std::string prefix = "sha256-" + subject.hex();
    for (auto at = std::ranges::lower_bound(pair.tags, prefix); at != pair.tags.end() && at->starts_with(prefix); ++at)
      if (const auto tag = TagName::parse(*at)) open.push_back({pair.to, *tag});
    const backend::Place& place = *pair.source->place;
    const auto referrers = co_await whole_list(place, place.layout.referrers(pair.from, subject));
    if (!referrers && (means_absent_list(referrers.error()) || referrers.error().code == Code::kInvalidArgument))
      co_return Result<>();  // Without that API, the fallback tag lists them.
    if (!referrers) co_return std::unexpected(referrers.error().within("its referrers"));
    for (const std::string& hex : *referrers)
      if (const auto digest = Digest::from_hex(hex)) open.push_back({pair.to, std::nullopt, *digest});
    co_return Result<>();
  }

  catalog::Catalog& catalog_;
  const Plan& plan_;
  jobs::Run& run_;
  std::map<std::string, std::uint64_t>& counts_ = run_.record.counts;
  catalog::Copier copier_{catalog_};
  std::vector<ImportPair> pairs_;
  std::map<Repository, Repository> origins_;    // It is keyed by the destination.
  std::map<std::string, std::string> reasons_;  // It says why the copy of an image has failed.
  bool is_copying_ = true;
  int outages_ = 0;
};

net::Task<> run_import(catalog::Catalog& catalog, RegistryImport::Plan plan, jobs::Run& run) {
  RegistryImport job(catalog, plan, run);
  const auto done = co_await job.execute();
  if (!done && done.error().code == Code::kNotFound)
    run.set_result({{"error", done.error().detail}, {"not_found", true}});
  co_return done;
}

}  // namespace

Result<jobs::Job> import_job(catalog::Catalog& catalog, const backend::Backends& backends, const ImportOrder& order) {
  KR_TRY(TagPattern tags, TagPattern::make(order.tags.empty() ? ".*" : order.tags));
  RegistryImport::Plan plan{{}, std::string(trim_end(order.to, "/")), std::move(tags), order.tags.empty()};
  if (!plan.to.empty()) KR_CHECK(Repository::parse(plan.to));
  for (const std::string& text : order.sources) {
    KR_TRY(ImportSource source, parse_source(backends, text));
    plan.sources.push_back(std::move(source));
  }
  if (plan.sources.empty()) return fail(Code::kInvalidArgument, "name at least one repository to import");
  return jobs::Job([&catalog, plan = std::move(plan)](jobs::Run& run) { return run_import(catalog, plan, run); });
}

}  // namespace kraken::upkeep
