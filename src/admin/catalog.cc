#include "src/admin/catalog.h"

#include <fmt/chrono.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <nlohmann/json.hpp>

#include "http/guard.h"
#include "http/request_info.h"
#include "src/base/human.h"
#include "src/metadata/catalog.h"
#include "src/metadata/image.h"
#include "src/metadata/tag_history.h"
#include "src/metadata/undelete.h"
#include "src/tasks/repository_size.h"
#include "src/tasks/untagged.h"
#include "src/tasks/usage.h"

namespace kraken::admin {
namespace catalog {
namespace {

using json = nlohmann::ordered_json;
using metadata::Client;
using metadata::Expectation;
using metadata::state::kPageMax;

constexpr int kScansMax = 200;  // of up to kPageMax names each, per request

net::Task<> respond(http::Exchange& exchange, const json& body) {
  return exchange.reply(200, {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}},
                        body.dump(-1, ' ', false, json::error_handler_t::replace) + "\n");
}

bool may(const http::RequestHead& head, http::Verb verb, const Repository& repository) {
  return !head.permits || head.permits(verb, repository.str());
}

Result<std::optional<std::uint64_t>> number_in(const http::RequestHead& head, std::string_view key) {
  const auto text = head.query(key);
  if (!text) return std::nullopt;
  std::uint64_t number = 0;
  const auto [end, ec] = std::from_chars(text->data(), text->data() + text->size(), number);
  if (ec != std::errc() || end != text->data() + text->size())
    return fail(Code::kInvalidArgument, "{} must be a number", key);
  return number;
}

struct Search {
  std::string text;
  std::string after;
  std::uint32_t limit = 0;

  static Result<Search> parse(const http::RequestHead& head) {
    KR_TRY(const auto given, number_in(head, "limit"));
    const std::uint64_t count = given.value_or(100);
    if (count == 0 || count > kPageMax) return fail(Code::kInvalidArgument, "limit must be from 1 to {}", kPageMax);
    return Search{head.query("q").value_or(""), head.query("after").value_or(""), static_cast<std::uint32_t>(count)};
  }

  bool matches(const std::string& name) const {
    const auto same = [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); };
    return std::search(name.begin(), name.end(), text.begin(), text.end(), same) != name.end();
  }
};

void add_change(json& object, const metadata::state::TagChange& change) {
  const auto seconds = static_cast<std::time_t>(change.time_ms / 1000);
  object["time"] =
      seconds == 0 ? json() : json(fmt::format("{:%FT%T}.{:03}Z", fmt::gmtime(seconds), change.time_ms % 1000));
  object["by"] = change.actor.empty() ? json() : json(change.actor);
  object["action"] = change.is_recorded() ? json(metadata::state::name(change.action)) : json();
}

json tag_json(const TagName& tag, const metadata::TagRow& row) {
  json object{{"tag", tag.str()}, {"digest", row.digest.str()}, {"revision", row.revision}};
  add_change(object, row.last_move().change);
  object["origin"] = metadata::state::name(row.provenance.origin);
  return object;
}

net::Task<> respond_with_tag(http::Exchange& exchange, const QualifiedTag& name, const metadata::TagRow& row) {
  json body{{"repository", name.repository.str()}};
  body.update(tag_json(name.tag, row));
  return respond(exchange, body);
}

net::Task<> respond_with_conflict(http::Exchange& exchange, const std::optional<metadata::TagRow>& row) {
  return exchange.reply(412, {{"Content-Type", "text/plain; charset=utf-8"}},
                        row ? fmt::format("the tag has changed: it is at revision {} and points to {}\n", row->revision,
                                          row->digest.str())
                            : "the tag has changed: it does not exist\n");
}

net::Task<> list_repositories(http::Exchange& exchange, Client& client) {
  KR_CO_TRY(Search search, Search::parse(exchange.request()));
  json found = json::array();
  std::string last_visible;  // a cursor must not reveal any other name
  bool more = true;
  for (int scans = 0; more && found.size() < search.limit && scans < kScansMax; ++scans) {
    KR_CO_TRY(const auto page, co_await client.list_repositories(
                                   search.after, scans == 0 && search.text.empty() ? search.limit : kPageMax));
    more = page.more;
    for (const Repository& repository : page.repositories) {
      search.after = repository.str();
      if (!may(exchange.request(), http::Verb::kPull, repository)) continue;
      if (found.size() == search.limit) {
        more = true;
        break;
      }
      last_visible = repository.str();
      if (search.matches(last_visible)) found.push_back({{"name", last_visible}});
    }
  }
  if (more && last_visible.empty())
    co_return fail(Code::kTooLarge,
                   "too many repositories were skipped for lack of permission; continue with ?after=NAME");
  co_return co_await respond(exchange,
                             {{"repositories", std::move(found)}, {"next", more ? json(last_visible) : json()}});
}

/// Rows are stored by name, so every page reads all of them.
net::Task<> list_newest_tags(http::Exchange& exchange, Client& client, Repository repository, Search search) {
  std::map<std::string, metadata::state::NamedTag> newest;  // by cursor; one more than the page holds
  const bool with_signatures = exchange.request().query("signatures") != "false";
  std::uint64_t total = 0;
  for (std::string after;;) {
    KR_CO_TRY(const auto page, co_await client.list_tags(repository, after, kPageMax));
    if (!page.repository_known) co_return fail(Code::kNotFound, "repository {} not found", repository.str());
    total += page.tags.size();
    if (total > kScansMax * kPageMax)
      co_return fail(Code::kTooLarge, "cannot sort more than {} tags by time; sort by name", kScansMax * kPageMax);
    for (const auto& named : page.tags) {
      after = named.tag.str();
      if (!search.matches(after) || (!with_signatures && metadata::names_subject(after))) continue;
      const auto move = named.row.last_move();
      std::string cursor = fmt::format("{:016x}{:016x}{}", ~move.change.time_ms, ~move.revision, after);
      if (cursor > search.after) newest.emplace(std::move(cursor), named);
      if (newest.size() > search.limit + 1) newest.erase(std::prev(newest.end()));
    }
    if (!page.more || page.tags.empty()) break;
  }
  const bool more = newest.size() > search.limit;
  if (more) newest.erase(std::prev(newest.end()));
  json found = json::array();
  for (const auto& [cursor, named] : newest) found.push_back(tag_json(named.tag, named.row));
  co_return co_await respond(exchange, {{"repository", repository.str()},
                                        {"tags", std::move(found)},
                                        {"next", more ? json(newest.rbegin()->first) : json()},
                                        {"total", total}});
}

/// Without the platforms of an index and the attachments of an image, which appear with those.
net::Task<> list_untagged(http::Exchange& exchange, Client& client) {
  KR_CO_CHECK(client.require_version(2, "listing untagged images"));
  KR_CO_TRY(const Repository repository, Repository::parse(exchange.param(0)));
  KR_CO_TRY(const Search search, Search::parse(exchange.request()));
  KR_CO_TRY(const Digest from, search.after.empty() ? Result<Digest>(Digest()) : Digest::parse(search.after));
  std::optional after = metadata::state::NamedManifest{repository, from};
  json found = json::array();
  for (int scans = 0; after && found.size() < search.limit && scans < kScansMax; ++scans) {
    KR_CO_TRY(auto page, co_await tasks::next_untagged(client, repository, after));
    std::erase_if(page, [&](const auto& one) { return one.is_attached || !search.matches(one.manifest.str()); });
    if (found.size() + page.size() > search.limit) {
      page.resize(search.limit - found.size());
      after = page.back();
    }
    for (const auto& one : page) {
      KR_CO_TRY(const auto manifest, co_await client.get_manifest(repository, one.manifest));
      const std::chrono::milliseconds pushed(manifest.row ? manifest.row->provenance.time_ms : 0);
      found.push_back({{"digest", one.manifest.str()},
                       {"time", pushed.count() == 0 ? json() : json(to_rfc3339(WallTime(pushed)))}});
    }
  }
  co_return co_await respond(exchange, {{"repository", repository.str()},
                                        {"images", std::move(found)},
                                        {"next", after ? json(after->manifest.str()) : json()}});
}

net::Task<> get_size(http::Exchange& exchange, Client& client, tasks::RepositorySizes& sizes) {
  KR_CO_CHECK(client.require_version(2, "measuring a repository"));
  KR_CO_TRY(const Repository repository, Repository::parse(exchange.param(0)));
  KR_CO_TRY(const auto usage, co_await tasks::usage_of(client, repository));
  tasks::RepositorySize size{.bytes = usage ? usage->bytes : 0};
  if (!usage || usage->imported > 0) {  // the layers of those come and go
    KR_CO_TRY(size, co_await sizes.of(repository));
  }
  json body{{"repository", repository.str()}, {"bytes", size.bytes}, {"complete", size.is_complete}};
  if (usage)
    body.update(
        {{"manifests", usage->manifests}, {"imported_manifests", usage->imported}, {"pushed_bytes", usage->bytes}});
  co_return co_await respond(exchange, body);
}

net::Task<> list_tags(http::Exchange& exchange, Client& client) {
  KR_CO_TRY(const Repository repository, Repository::parse(exchange.param(0)));
  KR_CO_TRY(Search search, Search::parse(exchange.request()));
  const std::string sort = exchange.request().query("sort").value_or("name");
  if (sort == "time") co_return co_await list_newest_tags(exchange, client, repository, search);
  if (sort != "name") co_return fail(Code::kInvalidArgument, "sort must be name or time");
  json found = json::array();
  bool more = true;
  for (int scans = 0; more && found.size() < search.limit && scans < kScansMax; ++scans) {
    KR_CO_TRY(const auto page,
              co_await client.list_tags(repository, search.after, search.text.empty() ? search.limit : kPageMax));
    if (!page.repository_known) co_return fail(Code::kNotFound, "repository {} not found", repository.str());
    more = page.more;
    for (const auto& [tag, row] : page.tags) {
      if (found.size() == search.limit) {
        more = true;
        break;
      }
      search.after = tag.str();
      if (search.matches(search.after)) found.push_back(tag_json(tag, row));
    }
  }
  co_return co_await respond(
      exchange,
      {{"repository", repository.str()}, {"tags", std::move(found)}, {"next", more ? json(search.after) : json()}});
}

net::Task<metadata::TagRow> existing_tag(Client& client, QualifiedTag name) {
  KR_CO_TRY(auto found, co_await metadata::find_tag(client, name.repository, name.tag, metadata::Intent::kChange));
  if (!found.row) co_return fail(Code::kNotFound, "tag {} not found", name.str());
  co_return *std::move(found.row);
}

net::Task<> get_tag(http::Exchange& exchange, Client& client) {
  KR_CO_TRY(const auto name, QualifiedTag::parse(exchange.param(0)));
  KR_CO_TRY(const auto row, co_await existing_tag(client, name));
  co_return co_await respond_with_tag(exchange, name, row);
}

net::Task<> get_history(http::Exchange& exchange, Client& client) {
  KR_CO_TRY(const auto name, QualifiedTag::parse(exchange.param(0)));
  KR_CO_TRY(const auto history, co_await metadata::tag_history(client, name));
  json events = json::array();
  for (const metadata::TagEvent& event : history.events) {
    json object{{"revision", event.revision}, {"digest", event.digest ? json(event.digest->str()) : json()}};
    add_change(object, event.change);
    object["current"] = events.empty() && history.current;
    object["available"] = false;
    if (event.digest) {
      KR_CO_TRY(const auto manifest, co_await client.get_manifest(name.repository, *event.digest));
      object["available"] = manifest.row.has_value();
    }
    events.push_back(std::move(object));
  }
  co_return co_await respond(
      exchange, {{"repository", name.repository.str()}, {"tag", name.tag.str()}, {"history", std::move(events)}});
}

Result<Expectation> expectation_in(const http::RequestHead& head) {
  KR_TRY(const auto revision, number_in(head, "if_revision"));
  if (!revision) return Expectation::any();
  return *revision == 0 ? Expectation::absent() : Expectation::at(*revision);
}

/// `reference` is a tag or digest in the repository.
net::Task<Digest> resolve(Client& client, Repository repository, std::string reference) {
  if (!reference.contains(':')) {
    KR_CO_TRY(const TagName tag, TagName::parse(reference));
    KR_CO_TRY(const auto row, co_await existing_tag(client, {repository, tag}));
    co_return row.digest;
  }
  KR_CO_TRY(const auto name, DigestName::parse(reference));
  KR_CO_TRY(const Digest digest, co_await metadata::find_content(client, name));
  KR_CO_TRY(const auto found, co_await metadata::find_manifest(client, repository, digest, metadata::Intent::kChange));
  if (!found.row) co_return fail(Code::kNotFound, "{} has no manifest {}", repository.str(), reference);
  co_return digest;
}

Result<Digest> revert_target(const http::RequestHead& head, const metadata::TagHistory& history) {
  if (head.query("revert") == "previous") {
    for (const metadata::TagEvent& event : history.events)
      if (event.digest && event.digest != history.events.front().digest) return *event.digest;
    return fail(Code::kNotFound, "the tag's history has no earlier image");
  }
  KR_TRY(const auto revision, number_in(head, "revert"));
  for (const metadata::TagEvent& event : history.events)
    if (event.digest && event.revision == revision) return *event.digest;
  return fail(Code::kNotFound, "the tag's history has no image at revision {}", *revision);
}

net::Task<> put_tag(http::Exchange& exchange, Client& client, metadata::ManifestReader read) {
  const http::RequestHead& head = exchange.request();
  metadata::TagAssignment assignment;
  KR_CO_TRY(assignment.name, QualifiedTag::parse(exchange.param(0)));
  KR_CO_TRY(assignment.expect, expectation_in(head));
  const QualifiedTag& name = assignment.name;
  const auto to = head.query("to");
  if (to.has_value() == head.query("revert").has_value())
    co_return fail(Code::kInvalidArgument, "specify either `to` or `revert`");
  const bool is_conditional = assignment.expect != Expectation::any();
  if (is_conditional) KR_CO_CHECK(co_await metadata::prepare_tag_change(client, name.repository, name.tag));
  if (to) {
    KR_CO_TRY(assignment.manifest, co_await resolve(client, name.repository, *to));
  } else {
    KR_CO_TRY(const auto history, co_await metadata::tag_history(client, name));
    KR_CO_TRY(assignment.manifest, revert_target(head, history));
    // A push that arrives meanwhile must not be undone unseen.
    if (!is_conditional)
      assignment.expect = history.current ? Expectation::at(history.current->revision) : Expectation::absent();
  }
  assignment.keep = !may(head, http::Verb::kOverwrite, name.repository);
  assignment.request = http::info_of(head, to ? TagAction::kSet : TagAction::kRevert);
  if (head.audit) head.audit->note("digest", assignment.manifest.str());
  KR_CO_TRY(const auto written, co_await metadata::assign_tag(client, std::move(read), assignment));
  if (!written.done) co_return co_await respond_with_conflict(exchange, written.row);
  co_return co_await respond_with_tag(exchange, name, *written.row);
}

net::Task<> delete_tag(http::Exchange& exchange, Client& client) {
  KR_CO_TRY(const auto name, QualifiedTag::parse(exchange.param(0)));
  KR_CO_TRY(const Expectation expect, expectation_in(exchange.request()));
  KR_CO_TRY(const auto written,
            co_await client.delete_tag(name.repository, name.tag, expect, false, http::info_of(exchange.request())));
  if (!written.done) co_return co_await respond_with_conflict(exchange, written.row);
  co_return co_await respond(exchange, {{"repository", name.repository.str()}, {"tag", name.tag.str()}});
}

}  // namespace
}  // namespace catalog

void add_catalog_routes(http::Router& router, metadata::Client& metadata, metadata::ManifestReader read) {
  router.add(http::Method::kGet, "/catalog/repositories", http::Need::a_login(),
             [&](http::Exchange& exchange) { return catalog::list_repositories(exchange, metadata); });
  router.add(http::Method::kGet, "/catalog/tags/<name...>", http::Need::right(http::Verb::kPull),
             [&](http::Exchange& exchange) { return catalog::list_tags(exchange, metadata); });
  router.add(http::Method::kGet, "/catalog/untagged/<name...>", http::Need::right(http::Verb::kPull),
             [&](http::Exchange& exchange) { return catalog::list_untagged(exchange, metadata); });
  const auto sizes = std::make_shared<tasks::RepositorySizes>(metadata);
  router.add(http::Method::kGet, "/catalog/size/<name...>", http::Need::right(http::Verb::kPull),
             [&metadata, sizes](http::Exchange& exchange) { return catalog::get_size(exchange, metadata, *sizes); });
  router.add(http::Method::kGet, "/catalog/history/<tag...>", http::Need::right(http::Verb::kPull),
             [&](http::Exchange& exchange) { return catalog::get_history(exchange, metadata); });
  router.add(http::Method::kGet, "/catalog/tag/<tag...>", http::Need::right(http::Verb::kPull),
             [&](http::Exchange& exchange) { return catalog::get_tag(exchange, metadata); });
  router.add(http::Method::kPut, "/catalog/tag/<tag...>", http::Need::right(http::Verb::kPush),
             [&metadata, read](http::Exchange& exchange) { return catalog::put_tag(exchange, metadata, read); });
  router.add(http::Method::kDelete, "/catalog/tag/<tag...>", http::Need::right(http::Verb::kDelete),
             [&](http::Exchange& exchange) { return catalog::delete_tag(exchange, metadata); });
}

}  // namespace kraken::admin
