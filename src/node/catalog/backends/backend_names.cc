// Lists of what backends have besides the cluster: a page of the cluster's own names, and theirs in between.

#include "src/node/catalog/backends/backend_names.h"

#include <algorithm>
#include <functional>
#include <map>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/catalog/lookup.h"
#include "storage/backend/backends.h"

namespace kraken::catalog {
namespace {

constexpr Duration kListMax = std::chrono::seconds(2);
constexpr Duration kArriveMax = std::chrono::seconds(30);
constexpr Duration kArrivePause = std::chrono::milliseconds(100);
constexpr std::size_t kFoldersMax = 5000;  // that are looked into for one page
constexpr std::size_t kFoldersAtOnce = 16;
constexpr std::size_t kNamesAtOnce = 1000;

/// A page of both: as far as either is known.
void merge(registry::Page& own, std::vector<std::string> more, std::size_t count) {
  const auto cut_behind = [](std::vector<std::string>& names, const std::string& last) {
    std::erase_if(names, [&](const std::string& name) { return name > last; });
  };
  const bool goes_on = more.size() >= count;
  if (own.more && !own.names.empty()) cut_behind(more, std::string(own.names.back()));
  if (goes_on && !more.empty()) cut_behind(own.names, std::string(more.back()));
  std::vector<std::string> all;
  std::ranges::set_union(own.names, more, std::back_inserter(all));
  own.more = own.more || goes_on || all.size() > count;
  if (all.size() > count) all.resize(count);
  own.names = std::move(all);
}

net::Task<> confirm_all(std::vector<net::Task<TagFound>> lookups) {
  for (const auto& found : co_await net::parallel(std::move(lookups), kFoldersAtOnce)) {
    KR_CO_CHECK(found);
    if (found->is_unconfirmed) co_return fail(Code::kUnavailable, "the upstream has not confirmed a tag");
  }
  co_return Result<>();
}

/// Of names that begin with `name`, or come later, the last one before them: no name has a '~'.
std::string before(std::string name) {
  --name.back();
  return name + '~';
}

/// Repositories are folders in folders, and a folder says only when it is looked into whether it is one. None below a
/// folder comes before the folder itself, so the first of those that are open is next.
class Walk {
 public:
  using FirstTag = std::function<net::Task<std::vector<std::string>>(Repository)>;
  Walk(FirstTag first_tag, const backend::Place& place, std::string after, std::size_t count)
      : first_tag_(std::move(first_tag)), place_(place), after_(std::move(after)), count_(count) {}

  net::Task<std::vector<std::string>> run() {
    open_.emplace("", Open{.folder = "", .names_after = first_of_use("")});
    std::vector<std::string> candidates;
    while (found_.size() < count_ && !open_.empty()) {
      const auto first = open_.begin();
      if (!first->second.names_after) {
        if (first->second.is_repository && first->first > after_) candidates.push_back(first->first);
        open_.erase(first);
        if (open_.empty() || found_.size() + candidates.size() == count_)
          KR_CO_CHECK(co_await add_tagged(std::exchange(candidates, {})));
        continue;
      }
      std::vector<std::string> next;
      for (const auto& [key, open] : open_)
        if (open.names_after && next.size() < kFoldersAtOnce) next.push_back(key);
      KR_CO_CHECK(co_await look_at(std::move(next)));
    }
    co_return std::move(found_);
  }

 private:
  /// A folder, or the rest of one that has more names than one answer. By its key it stands where what is in it
  /// belongs.
  struct Open {
    std::string folder;
    std::optional<std::string> names_after;  // none: all were seen, or are open themselves
    bool is_repository = false;
  };

  /// Names in the folder up to this one lead to nothing behind `after_`. Others that begin like it may: a/b comes after
  /// a-b.
  std::string first_of_use(const std::string& folder) const {
    const std::string prefix = folder.empty() ? "" : folder + "/";
    if (!after_.starts_with(prefix) || after_.size() == prefix.size()) return "";
    return before(after_.substr(prefix.size(), 1));
  }

  net::Task<void> look_at(std::vector<std::string> keys) {
    looked_ += keys.size();
    if (looked_ > kFoldersMax)
      co_return fail(Code::kTooLarge, "listing one page would scan more than {} directories", kFoldersMax);
    std::vector<net::Task<std::vector<std::string>>> questions;
    for (const std::string& key : keys) {
      const Open& open = open_.at(key);
      questions.push_back(
          place_.backend->names(place_.layout.repositories(open.folder), *open.names_after, kNamesAtOnce));
    }
    const auto answers = co_await net::parallel(std::move(questions), kFoldersAtOnce);
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (!answers[i]) co_return std::unexpected(answers[i].error());
      Open& open = open_.at(keys[i]);
      open.names_after.reset();
      if (open.folder == keys[i] && !open.folder.empty()) {
        open.is_repository = !place_.layout.has_links() || std::ranges::contains(*answers[i], "_manifests");
      }
      add(open.folder, *answers[i]);
    }
    co_return Result<>();
  }

  /// Repositories without a tag are not listed, unless `first_tag_` is empty.
  net::Task<void> add_tagged(std::vector<std::string> candidates) {
    if (!first_tag_) {
      found_.append_range(candidates);
      co_return Result<>();
    }
    std::vector<net::Task<std::vector<std::string>>> questions;
    for (const std::string& name : candidates) questions.push_back(first_tag_(Repository::parse(name).value()));
    const auto tags = co_await net::parallel(std::move(questions), kFoldersAtOnce);
    for (std::size_t i = 0; i < tags.size(); ++i) {
      if (!tags[i]) co_return std::unexpected(tags[i].error());
      if (!tags[i]->empty()) found_.push_back(std::move(candidates[i]));
    }
    co_return Result<>();
  }

  void add(const std::string& folder, const std::vector<std::string>& names) {
    const std::string prefix = folder.empty() ? "" : folder + "/";
    for (const std::string& name : names) {
      const std::size_t colon = name.find(':');  // plain names: a tag, and so a repository
      const std::string path = prefix + name.substr(0, colon);
      const bool is_behind = path + "0" <= after_;  // "0" comes after "/", and so after all that is below
      const bool is_blob = folder.empty() && Digest::from_hex(name).has_value();
      if (is_behind || is_blob || !Repository::parse(path)) continue;
      if (colon != std::string::npos) {
        open_.emplace(path, Open{.folder = path, .names_after = {}, .is_repository = true});
      } else {
        open_.emplace(path, Open{.folder = path, .names_after = first_of_use(path)});
      }
    }
    if (names.size() < kNamesAtOnce) return;
    std::string last = names.back();
    if (const std::size_t colon = last.find(':'); colon != std::string::npos) last.replace(colon + 1, last.npos, "~");
    // Among plain names a-b:v1 comes before a:v1, though its repository comes behind.
    const std::string at = place_.layout.has_links() ? last : before(last.substr(0, 1));
    open_.insert_or_assign(prefix + at + '\x01', Open{.folder = folder, .names_after = last});
  }

  const FirstTag first_tag_;
  const backend::Place& place_;
  const std::string after_;
  const std::size_t count_;
  std::size_t looked_ = 0;
  std::map<std::string, Open> open_;
  std::vector<std::string> found_;
};

}  // namespace

net::Task<std::vector<std::string>> repositories_in(const backend::Place& place, std::string after, std::size_t count) {
  Walk walk({}, place, std::move(after), count);
  co_return co_await walk.run();
}

net::Task<std::vector<std::string>> BackendNames::visible_tags(const backend::Place& place, Repository repository,
                                                               std::string after, std::size_t count,
                                                               std::optional<UpstreamList> list) {
  std::vector<std::string> visible;
  for (std::size_t limit = count; visible.size() < count; limit = kNamesAtOnce) {
    std::vector<std::string> names;
    if (list) {
      const auto first = std::ranges::upper_bound(*list->names, after);
      names.assign(first, std::ranges::next(first, static_cast<std::ptrdiff_t>(limit), list->names->end()));
    } else {
      KR_CO_TRY(names, co_await place.backend->names(place.layout.tags(repository), after, limit));
    }
    if (names.empty()) break;
    KR_CO_TRY(const auto deleted, co_await metadata_.tags.list_tombstones(repository, after, names.back()));
    after = deleted.size() == state::kPageMax ? deleted.back() : names.back();
    for (const std::string& name : names)
      if (name <= after && visible.size() < count && TagName::parse(name) && !std::ranges::binary_search(deleted, name))
        visible.push_back(name);
    if (names.size() < limit && after == names.back()) break;
  }
  co_return visible;
}

net::Task<registry::Page> BackendNames::without_deleted(registry::Page own, Repository repository, std::string after,
                                                        std::size_t count, UpstreamList list) {
  const auto is_listed = [&](const std::string& name) { return std::ranges::binary_search(*list.names, name); };
  if (std::ranges::all_of(own.names, is_listed)) co_return own;
  const auto limit = static_cast<std::uint32_t>(count);
  KR_CO_TRY(auto page, co_await metadata_.tags.list(repository, after, limit));
  std::vector<net::Task<TagFound>> lookups;
  for (const auto& [tag, row] : page.tags)
    if (row.provenance.is_cached() && !is_listed(tag.str()))
      lookups.push_back(follow_backend(catalog_, repository, tag, TagFound{.row = row}));
  if (lookups.empty()) co_return own;
  const auto confirmed = co_await net::with_deadline(kListMax, confirm_all(std::move(lookups)));
  if (!confirmed && confirmed.error().code == Code::kCancelled) co_return std::unexpected(confirmed.error());
  KR_CO_TRY(page, co_await metadata_.tags.list(repository, after, limit));
  registry::Page left{.names = {}, .more = page.more};
  for (const auto& named : page.tags) left.names.push_back(named.tag.str());
  if (!confirmed) left.stale = content::Staleness::of_backend({});
  co_return left;
}

net::Task<registry::Page> BackendNames::with_tags(registry::Page own, Repository repository, std::string after,
                                                  std::size_t count) {
  const backend::Place* const place = backends_.for_tags(repository);
  if (place == nullptr) co_return own;
  if (!place->is_written) {
    KR_CO_TRY(const auto list, co_await lists_.get(*place, place->layout.tags(repository)));
    // A hub lists nothing.
    if (!list.stale_age && !place->keeps_deleted_tags && place->backend->hub() == nullptr) {
      KR_CO_TRY(own, co_await without_deleted(std::move(own), repository, after, count, list));
    }
    KR_CO_TRY(auto names, co_await visible_tags(*place, repository, after, count, list));
    merge(own, std::move(names), count);
    if (list.stale_age) own.stale = content::Staleness::of_backend(list.stale_age);
    co_return own;
  }
  auto names = co_await net::with_deadline(kListMax, visible_tags(*place, repository, after, count));
  if (!names && names.error().code == Code::kCancelled) co_return std::unexpected(names.error());
  if (!names) {
    log::info("blobs.backend_not_listed", "repository={} error=\"{}\"", repository, names.error().detail);
    if (names.error().code != Code::kNotFound) own.stale = content::Staleness::of_backend({});
    co_return own;
  }
  merge(own, *std::move(names), count);
  co_return own;
}

net::Task<registry::Page> BackendNames::with_repositories(registry::Page own, std::string after, std::size_t count) {
  for (const backend::Place* const place : backends_.for_tags()) {
    if (!place->layout.lists_repositories()) continue;
    Walk walk([this, place](Repository repository) { return visible_tags(*place, std::move(repository), "", 1); },
              *place, after, count);
    auto names = co_await net::with_deadline(kListMax, walk.run());
    if (!names && names.error().code == Code::kCancelled) co_return std::unexpected(names.error());
    if (names) {
      merge(own, *std::move(names), count);
    } else {
      log::info("blobs.backend_not_listed", "backend={} error=\"{}\"", place->name, names.error().detail);
      if (names.error().code != Code::kNotFound) own.stale = content::Staleness::of_backend({});
    }
  }
  co_return own;
}

net::Task<std::string> BackendNames::arrive(Repository repository, std::vector<TagName> tags, Digest digest) {
  const MonotonicTime until = system_clock().monotonic() + kArriveMax;
  for (const TagName& tag : tags) {
    const backend::Place* const place = backends_.for_tag(repository, tag);
    if (place == nullptr || !place->is_written) continue;
    for (const auto& [unusable, reason] : backends_.setup_failures())
      if (unusable == place || unusable == backends_.for_blobs(repository.str()))
        co_return fail(Code::kUnavailable, "{} is stored in the cluster, but {} cannot be used; see `kraken status`",
                       tag, unusable->title());
    for (;;) {
      const auto there = co_await place->tag(repository, tag);
      if (there && *there == digest) break;
      if (!there && there.error().code == Code::kCancelled) co_return std::unexpected(there.error());
      if (system_clock().monotonic() >= until)
        co_return fmt::format("{} is stored in the cluster but not yet written to {}", tag, place->title());
      KR_CO_CHECK(co_await net::sleep_for(kArrivePause));
    }
  }
  co_return std::string();
}

}  // namespace kraken::catalog
