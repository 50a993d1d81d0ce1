#include "src/node/servers/admin/content/catalog.h"

#include <algorithm>

#include "http/request_info.h"
#include "http/rules.h"
#include "src/api/binder.h"
#include "src/api/teams.h"
#include "src/base/human.h"
#include "src/base/text.h"
#include "src/base/time_text.h"
#include "src/net/each.h"
#include "src/node/catalog/blocked.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/undelete.h"
#include "src/node/upkeep/pull_record.h"
#include "src/node/upkeep/repository_size.h"
#include "src/node/upkeep/untagged.h"
#include "src/node/upkeep/usage.h"
#include "src/registry/oci/answers.h"

namespace kraken::admin {
namespace {

using Search = api::Catalog::Search;
using Change = api::Catalog::Change;
using catalog::Catalog, catalog::Intent;
using metadata::Expectation;
using metadata::state::kPageMax;

constexpr int kScansMax = 200;    // of up to kPageMax names each, per request
constexpr int kLookupsMax = 200;  // of a searched tag or digest, per request

/// Returns the size of a page.
Result<std::uint32_t> limit_of(const Search& search) {
  if (search.limit == 0 || search.limit > kPageMax)
    return fail(Code::kInvalidArgument, "limit must be from 1 to {}", kPageMax);
  return static_cast<std::uint32_t>(search.limit);
}

bool matches(const Search& search, const std::string& name) { return lower_case(name).contains(lower_case(search.q)); }

/// By a part of its name, or by the start of its digest.
bool matches(const Search& search, const TagName& tag, const metadata::TagRow& row) {
  return search.q.contains(':') ? row.digest.str().starts_with(search.q) : matches(search, tag.str());
}

api::TagChange change_of(const metadata::state::TagChange& change) {
  api::TagChange out{.by = api::unless_empty(change.actor)};
  if (const auto seconds = static_cast<std::int64_t>(change.time_ms / 1000))
    out.time =
        fmt::format("{}.{:03}Z", format_time(from_unix_seconds(seconds), TimeForm::kDateTime), change.time_ms % 1000);
  if (change.is_recorded()) out.action = metadata::state::name(change.action);
  return out;
}

api::Tag tag_of(const TagName& tag, const metadata::TagRow& row, std::string repository = {}) {
  return {change_of(row.last_move().change),
          std::move(repository),
          tag.str(),
          row.digest.str(),
          row.revision,
          std::string(metadata::state::name(row.provenance.origin))};
}

/// `items` are tags or untagged images.
template <class Item>
net::Task<> add_last_pulls(Catalog& catalog, Repository repository, std::span<Item> items) {
  std::vector<Digest> manifests;
  for (const Item& item : items) manifests.push_back(Digest::parse(item.digest).value());
  KR_CO_TRY(const auto times, co_await upkeep::last_pulled(catalog.metadata(), repository, std::move(manifests)));
  for (std::size_t i = 0; i < items.size(); ++i) items[i].last_pulled = times[i].transform(to_rfc3339);
  co_return Result<>();
}

net::Task<> mark_if_blocked(Catalog& catalog, Repository repository, api::Tag& tag) {
  KR_CO_TRY(const Digest digest, Digest::parse(tag.digest));
  KR_CO_TRY(tag.blocked, co_await catalog::why_blocked(catalog.metadata(), std::move(repository), digest));
  co_return Result<>();
}

net::Task<> respond_with_conflict(http::Exchange& exchange, const std::optional<registry::TagValue>& row) {
  return exchange.reply(
      412, {{"Content-Type", "text/plain; charset=utf-8"}},
      row ? fmt::format("the tag has changed: it is at revision {} and points to {}\n", row->revision, row->digest)
          : "the tag has changed: it does not exist\n");
}

net::Task<api::RepositoryList> list_repositories(StoredNames stored_names, Catalog& catalog,
                                                 const http::RequestHead& head, Search search) {
  KR_CO_TRY(const std::uint32_t limit, limit_of(search));
  KR_CO_TRY(const auto wanted, co_await ImageSearch::of(catalog.metadata(), std::move(stored_names), search.q));
  std::vector<api::RepositoryList::Entry> found;
  int lookups = 0;
  const auto is_full = [&] { return found.size() == search.limit || lookups == kLookupsMax; };
  std::string last_visible;  // a cursor must not reveal any other name
  bool more = true;
  for (int scans = 0; more && !is_full() && scans < kScansMax; ++scans) {
    const auto count = scans == 0 && search.q.empty() ? limit : kPageMax;
    KR_CO_TRY(const auto page, co_await catalog.stored_repositories(search.after, count));
    more = page.more;
    for (const Repository& repository : page.repositories) {
      search.after = repository.str();
      if (!may(head, http::Verb::kPull, repository.str())) continue;
      if (is_full()) {
        more = true;
        break;
      }
      last_visible = repository.str();
      if (wanted.names(repository)) {
        found.push_back({.name = last_visible});
      } else if (wanted.may_find(repository)) {
        ++lookups;
        KR_CO_TRY(const bool has_it, co_await wanted.find(repository));
        if (has_it) found.push_back({.name = last_visible, .reference = wanted.reference()});
      }
    }
  }
  if (more && last_visible.empty())
    co_return fail(Code::kTooLarge,
                   "too many repositories were skipped for lack of permission; continue with ?after=NAME");
  co_return api::RepositoryList{std::move(found), more ? last_visible : api::Text()};
}

/// Rows are stored by name, so every page reads all of them.
net::Task<api::TagList> list_newest_tags(Catalog& catalog, Repository repository, Search search) {
  std::map<std::string, metadata::state::NamedTag> newest;  // by cursor; one more than the page holds
  std::uint64_t total = 0;
  for (std::string after;;) {
    KR_CO_TRY(const auto page, co_await catalog.stored_tags(repository, after, kPageMax));
    if (!page.repository_known) co_return fail(Code::kNotFound, "repository {} not found", repository);
    total += page.tags.size();
    if (total > kScansMax * kPageMax)
      co_return fail(Code::kTooLarge, "cannot sort more than {} tags by time; sort by name", kScansMax * kPageMax);
    for (const auto& named : page.tags) {
      after = named.tag.str();
      if (!matches(search, named.tag, named.row) || (!search.signatures && metadata::names_subject(after))) continue;
      const auto move = named.row.last_move();
      std::string cursor = fmt::format("{:016x}{:016x}{}", ~move.change.time_ms, ~move.revision, after);
      if (cursor > search.after) newest.emplace(std::move(cursor), named);
      if (newest.size() > search.limit + 1) newest.erase(std::prev(newest.end()));
    }
    if (!page.more || page.tags.empty()) break;
  }
  const bool more = newest.size() > search.limit;
  if (more) newest.erase(std::prev(newest.end()));
  api::TagList list{
      .repository = repository.str(), .next = more ? newest.rbegin()->first : api::Text(), .total = total};
  for (const auto& [cursor, named] : newest) list.tags.push_back(tag_of(named.tag, named.row));
  KR_CO_CHECK(co_await add_last_pulls(catalog, repository, std::span(list.tags)));
  co_return list;
}

/// Leaves out the platforms of an index and the attachments of an image, which appear with those.
net::Task<api::UntaggedList> list_untagged(Catalog& catalog, Search search) {
  KR_CO_TRY(const Repository repository, Repository::parse(search.name));
  KR_CO_CHECK(limit_of(search));
  KR_CO_TRY(const Digest from, search.after.empty() ? Result<Digest>(Digest()) : Digest::parse(search.after));
  std::optional after = metadata::state::NamedManifest{repository, from};
  std::vector<api::UntaggedList::Image> found;
  for (int scans = 0; after && found.size() < search.limit && scans < kScansMax; ++scans) {
    KR_CO_TRY(auto page, co_await upkeep::next_untagged(catalog.metadata(), repository, after));
    std::erase_if(page, [&](const auto& one) { return one.is_attached || !matches(search, one.manifest.str()); });
    if (found.size() + page.size() > search.limit) {
      page.resize(search.limit - found.size());
      after = page.back();
    }
    for (const auto& one : page) {
      KR_CO_TRY(const auto manifest, co_await catalog.stored_manifest(repository, one.manifest));
      const std::chrono::milliseconds pushed(manifest.row ? manifest.row->provenance.time_ms : 0);
      found.push_back({one.manifest.str(), pushed.count() == 0 ? api::Text() : to_rfc3339(WallTime(pushed))});
    }
  }
  KR_CO_CHECK(co_await add_last_pulls(catalog, repository, std::span(found)));
  co_return api::UntaggedList{repository.str(), std::move(found), after ? after->manifest.str() : api::Text()};
}

net::Task<api::RepositorySize> get_size(const std::shared_ptr<upkeep::RepositorySizes>& sizes, Catalog& catalog,
                                        api::ByName request) {
  KR_CO_TRY(const Repository repository, Repository::parse(request.name));
  KR_CO_TRY(const auto usage, co_await upkeep::usage_of(catalog.metadata(), repository));
  upkeep::RepositorySize size{.bytes = usage ? usage->bytes : 0};
  if (!usage || usage->imported > 0) {  // the layers of those come and go
    KR_CO_TRY(size, co_await sizes->of(repository));
  }
  if (!usage) co_return api::RepositorySize{repository.str(), size.bytes, size.is_complete};
  co_return api::RepositorySize{repository.str(), size.bytes,      size.is_complete,
                                usage->manifests, usage->imported, usage->bytes};
}

net::Task<api::TagList> find_tags(Catalog& catalog, Repository repository, Search search) {
  KR_CO_TRY(const std::uint32_t limit, limit_of(search));
  if (search.sort == "time") co_return co_await list_newest_tags(catalog, repository, search);
  if (search.sort != "name") co_return fail(Code::kInvalidArgument, "sort must be name or time");
  std::vector<api::Tag> found;
  bool more = true;
  for (int scans = 0; more && found.size() < search.limit && scans < kScansMax; ++scans) {
    KR_CO_TRY(const auto page,
              co_await catalog.stored_tags(repository, search.after, search.q.empty() ? limit : kPageMax));
    if (!page.repository_known) co_return fail(Code::kNotFound, "repository {} not found", repository);
    more = page.more;
    for (const auto& [tag, row] : page.tags) {
      if (found.size() == search.limit) {
        more = true;
        break;
      }
      search.after = tag.str();
      if (matches(search, tag, row)) found.push_back(tag_of(tag, row));
    }
  }
  KR_CO_CHECK(co_await add_last_pulls(catalog, repository, std::span(found)));
  co_return api::TagList{repository.str(), std::move(found), more ? search.after : api::Text()};
}

net::Task<api::TagList> list_tags(Catalog& catalog, Search search) {
  constexpr std::size_t kChecksAtOnce = 16;
  KR_CO_TRY(const Repository repository, Repository::parse(search.name));
  KR_CO_TRY(api::TagList list, co_await find_tags(catalog, repository, std::move(search)));
  const auto mark = [&](std::size_t i) { return mark_if_blocked(catalog, repository, list.tags[i]); };
  if (!catalog.metadata().blocks().empty())
    KR_CO_CHECK(co_await net::for_each_index(list.tags.size(), kChecksAtOnce, mark));
  co_return list;
}

net::Task<metadata::TagRow> existing_tag(Catalog& catalog, QualifiedTag name) {
  KR_CO_TRY(auto found, co_await catalog::find_tag(catalog, name.repository, name.tag, Intent::kChange));
  if (!found.row) co_return fail(Code::kNotFound, "tag {} not found", name);
  co_return *std::move(found.row);
}

net::Task<api::Tag> get_tag(Catalog& catalog, Change request) {
  KR_CO_TRY(const auto name, QualifiedTag::parse(request.tag));
  if (catalog.has_upstream(name.repository)) {
    KR_CO_TRY(const auto pulled, co_await catalog::find_tag(catalog, name.repository, name.tag));
    if (!pulled.row) co_return fail(Code::kNotFound, "tag {} not found", name);
  }
  KR_CO_TRY(const auto row, co_await existing_tag(catalog, name));
  api::Tag tag = tag_of(name.tag, row, name.repository.str());
  KR_CO_CHECK(co_await add_last_pulls(catalog, name.repository, std::span(&tag, 1)));
  KR_CO_CHECK(co_await mark_if_blocked(catalog, name.repository, tag));
  co_return tag;
}

net::Task<api::TagHistory> get_history(Catalog& catalog, Change request) {
  KR_CO_TRY(const auto name, QualifiedTag::parse(request.tag));
  KR_CO_TRY(const auto history, co_await catalog.history(name));
  std::vector<api::TagEvent> events;
  for (const metadata::TagEvent& event : history.events) {
    api::TagEvent shown{change_of(event.change), event.revision, {}, events.empty() && history.current};
    if (event.digest) {
      shown.digest = event.digest->str();
      KR_CO_TRY(const auto manifest, co_await catalog.stored_manifest(name.repository, *event.digest));
      shown.available = manifest.row.has_value();
    }
    events.push_back(std::move(shown));
  }
  co_return api::TagHistory{name.repository.str(), name.tag.str(), std::move(events)};
}

Expectation expectation_of(std::optional<std::uint64_t> revision) {
  if (!revision) return Expectation::any();
  return *revision == 0 ? Expectation::absent() : Expectation::at(*revision);
}

registry::Precondition precondition_of(std::optional<std::uint64_t> revision) {
  registry::Precondition precondition;
  if (revision == 0U) precondition.if_none_match = {"*"};
  if (revision > 0U) precondition.if_match = {std::to_string(*revision)};
  return precondition;
}

/// `reference` is a tag or digest in the repository.
net::Task<Digest> resolve(Catalog& catalog, Repository repository, std::string reference) {
  if (!reference.contains(':')) {
    KR_CO_TRY(const TagName tag, TagName::parse(reference));
    KR_CO_TRY(const auto row, co_await existing_tag(catalog, {repository, tag}));
    co_return row.digest;
  }
  KR_CO_TRY(const auto name, DigestName::parse(reference));
  KR_CO_TRY(const Digest digest, co_await catalog::find_content(catalog, name));
  KR_CO_TRY(const auto found, co_await catalog::find_manifest(catalog, repository, digest, Intent::kChange));
  if (!found.row) co_return fail(Code::kNotFound, "{} has no manifest {}", repository, reference);
  co_return digest;
}

Result<Digest> revert_target(const std::string& revert, const metadata::TagHistory& history) {
  if (revert == "previous") {
    for (const metadata::TagEvent& event : history.events)
      if (event.digest && event.digest != history.events.front().digest) return *event.digest;
    return fail(Code::kNotFound, "the tag's history has no earlier image");
  }
  std::uint64_t revision = 0;
  KR_CHECK(api::read_parameter("revert", revert, revision));
  for (const metadata::TagEvent& event : history.events)
    if (event.digest && event.revision == revision) return *event.digest;
  return fail(Code::kNotFound, "the tag's history has no image at revision {}", revision);
}

net::Task<> put_tag(Catalog& catalog, http::Exchange& exchange, Change request) {
  const http::RequestHead& head = exchange.request();
  catalog::TagAssignment assignment;
  KR_CO_TRY(assignment.name, QualifiedTag::parse(request.tag));
  assignment.precondition = precondition_of(request.if_revision);
  const QualifiedTag& name = assignment.name;
  const auto& to = request.to;
  if (to.has_value() == request.revert.has_value())
    co_return fail(Code::kInvalidArgument, "specify either `to` or `revert`");
  if (to) {
    KR_CO_TRY(assignment.manifest, co_await resolve(catalog, name.repository, *to));
  } else {
    KR_CO_TRY(const auto history, co_await catalog.history(name));
    KR_CO_TRY(assignment.manifest, revert_target(*request.revert, history));
    // A push that arrives meanwhile must not be undone unseen.
    assignment.expect = history.current ? Expectation::at(history.current->revision) : Expectation::absent();
  }
  assignment.keep = !may(head, http::Verb::kOverwrite, name.repository.str());
  assignment.request = http::info_of(head, to ? TagAction::kSet : TagAction::kRevert);
  if (head.audit) head.audit->note("digest", assignment.manifest.str());
  KR_CO_TRY(const auto written, co_await catalog::assign_tag(catalog, assignment));
  if (written.lost()) co_return co_await respond_with_conflict(exchange, written.winner);
  api::Tag tag = tag_of(name.tag, *written.tag, name.repository.str());
  std::ignore = co_await add_last_pulls(catalog, name.repository, std::span(&tag, 1));  // the tag is set all the same
  if (written.warning.empty()) co_return co_await api::reply(exchange, tag);
  http::Headers headers{{"Content-Type", "application/json"}, {"Warning", registry::warning_of(written.warning)}};
  co_return co_await exchange.reply(200, std::move(headers), message_text(tag) + "\n");
}

net::Task<> delete_tag(Catalog& catalog, http::Exchange& exchange, Change request) {
  KR_CO_TRY(const auto name, QualifiedTag::parse(request.tag));
  const Expectation expect = expectation_of(request.if_revision);
  KR_CO_TRY(const auto written,
            co_await catalog.delete_tag(name.repository, name.tag, expect, http::info_of(exchange.request())));
  if (written.lost()) co_return co_await respond_with_conflict(exchange, written.winner);
  co_return co_await api::reply(exchange, api::RemovedTag{name.repository.str(), name.tag.str()});
}

}  // namespace

void add_catalog_routes(http::Router& router, catalog::Catalog& catalog, StoredNames stored_names) {
  const api::Binder serve(router, std::ref(catalog));
  serve(api::kCatalog.repositories, std::bind_front(list_repositories, std::move(stored_names)));
  serve(api::kCatalog.tags, list_tags);
  serve(api::kCatalog.untagged, list_untagged);
  serve(api::kCatalog.size, std::bind_front(get_size, std::make_shared<upkeep::RepositorySizes>(catalog.metadata())));
  serve(api::kCatalog.history, get_history);
  serve(api::kCatalog.tag, get_tag);
  serve(api::kCatalog.set_tag, put_tag);
  serve(api::kCatalog.remove_tag, delete_tag);
}

}  // namespace kraken::admin
