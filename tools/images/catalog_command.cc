// kraken repo ls and kraken tag: clients of the /catalog routes.

#include "config/values.h"
#include "src/api/teams.h"
#include "src/base/json_fields.h"
#include "src/base/time_text.h"
#include "src/core/names.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

/// An unset shell variable must not make a write unconditional.
Result<> check_revision(const std::string& text) {
  if (!text.empty() && text.find_first_not_of("0123456789") == std::string::npos) return {};
  return fail(Code::kInvalidArgument, "expected a revision number");
}

constexpr arg::Type kRevision{.name = "REV", .check = check_revision};

struct SearchArguments {
  std::string name, search;

  void declare(Options& options) {
    options.add("--search", search, arg::kText,
                "List only names that contain this text, ignoring case, or find an image by its digest");
  }
};

struct ListTagsArguments : SearchArguments {
  void declare(Options& options) {
    options.add("name", name, arg::kImage, "Repository name").required();
    SearchArguments::declare(options);
  }
};

struct TagArguments {
  std::string name, if_revision;

  void declare(Options& options) { options.add("name", name, arg::kImage, "REPOSITORY:TAG").required(); }
  void declare_condition(Options& options) {
    options.add("--if-rev", if_revision, kRevision,
                "Exit with code 9 unless the tag is at this revision; 0 means that it must not exist");
  }
};

struct SetTagArguments : TagArguments {
  std::string image;

  void declare(Options& options) {
    TagArguments::declare(options);
    options.add("image", image, arg::kText, "Digest, or another tag").required();
    declare_condition(options);
  }
};

struct RemoveTagArguments : TagArguments {
  void declare(Options& options) {
    TagArguments::declare(options);
    declare_condition(options);
  }
};

struct RevertTagArguments : TagArguments {
  std::string revert_to = "previous";

  void declare(Options& options) {
    TagArguments::declare(options);
    options.add("--to", revert_to, kRevision, "Return to this revision of the history instead");
    declare_condition(options);
  }
};

/// The first page, with the `items` of all.
template <class Page>
Result<Page> all_pages(const AdminSession& session, const api::Typed<api::Catalog::Search, Page>& route,
                       const SearchArguments& arguments, auto items) {
  api::Catalog::Search search{.name = arguments.name, .q = arguments.search, .limit = 1000};
  KR_TRY(Page all, session.call(route(search)));
  while (all.next) {
    search.after = *all.next;
    KR_TRY(Page page, session.call(route(search)));
    std::ranges::move(page.*items, std::back_inserter(all.*items));
    all.next = page.next;
  }
  return all;
}

Value list_document(const AdminSession& session, std::string_view schema, const auto& list, std::string text) {
  json_fields::Json result = json_fields::encode(list);
  result.erase("next");
  return session.document(schema, result, std::move(text));
}

std::string age_of(const api::Text& when) {
  const auto time = parse_time(when.value_or(""), TimeForm::kDateTime);
  if (!time) return "-";
  const auto seconds = std::max<std::int64_t>((system_clock().wall() - *time) / std::chrono::seconds(1), 0);
  return seconds < 60 ? fmt::format("{}s", seconds) : human_duration(static_cast<double>(seconds));
}

std::string tag_table(const std::vector<api::Tag>& tags) {
  Rows rows{{"TAG", "DIGEST", "REV", "AGE", "BY", "LAST PULLED"}};
  for (const api::Tag& tag : tags) {
    rows.push_back({tag.tag, tag.digest, std::to_string(tag.revision), age_of(tag.time), tag.by.value_or("-"),
                    tag.last_pulled ? age_of(tag.last_pulled) + " ago" : "-"});
    if (!tag.blocked.empty()) rows.back().push_back("(" + tag.blocked + ")");
  }
  return format_table(rows);
}

Outcome list_repositories(const SearchArguments& arguments, const AdminSession& session) {
  KR_TRY(const auto list,
         all_pages(session, api::kCatalog.repositories, arguments, &api::RepositoryList::repositories));
  Rows rows;
  for (const auto& repository : list.repositories) {
    const std::string& reference = repository.reference;
    const char* const separator = reference.empty() ? "" : reference.contains(':') ? "@" : ":";
    rows.push_back({pod_name(repository.name) + separator + reference});
  }
  return list_document(session, "repo_ls", list, format_table(rows));
}

Outcome list_tags(const SearchArguments& arguments, const AdminSession& session) {
  KR_CHECK(Repository::parse(arguments.name));
  KR_TRY(const auto list, all_pages(session, api::kCatalog.tags, arguments, &api::TagList::tags));
  return list_document(session, "tag_ls", list, tag_table(list.tags));
}

template <class Response>
Result<Response> call_tag(const TagArguments& arguments, const AdminSession& session,
                          const api::Typed<api::Catalog::Change, Response>& route, api::Catalog::Change change = {}) {
  KR_CHECK(QualifiedTag::parse(change.tag = arguments.name));
  if (!arguments.if_revision.empty()) {
    KR_TRY(change.if_revision, config::parse_integer(arguments.if_revision));
  }
  return session.call(route(change));
}

Outcome tag_outcome(const AdminSession& session, std::string_view schema, const Result<api::Tag>& tag) {
  KR_CHECK(tag);
  return session.document(schema, *tag, tag_table({*tag}));
}

Outcome get_tag(const TagArguments& arguments, const AdminSession& session) {
  return tag_outcome(session, "tag_get", call_tag(arguments, session, api::kCatalog.tag));
}

Outcome set_tag(const SetTagArguments& arguments, const AdminSession& session) {
  return tag_outcome(session, "tag_set", call_tag(arguments, session, api::kCatalog.set_tag, {.to = arguments.image}));
}

Outcome revert_tag(const RevertTagArguments& arguments, const AdminSession& session) {
  return tag_outcome(session, "tag_revert",
                     call_tag(arguments, session, api::kCatalog.set_tag, {.revert = arguments.revert_to}));
}

Outcome remove_tag(const TagArguments& arguments, const AdminSession& session) {
  KR_TRY(const auto removed, call_tag(arguments, session, api::kCatalog.remove_tag));
  return session.document(
      "tag_rm", removed,
      fmt::format("Deleted {0}. To undo this, run `kraken tag revert {0}`.\n", pod_name(arguments.name)));
}

Outcome show_history(const TagArguments& arguments, const AdminSession& session) {
  KR_TRY(const auto result, call_tag(arguments, session, api::kCatalog.history));
  Rows rows{{"REV", "TIME", "BY", "ACTION", "DIGEST"}};
  for (const api::TagEvent& event : result.history) {
    auto& row = rows.emplace_back(1, std::to_string(event.revision));
    for (const api::Text& cell : {event.time, event.by, event.action, event.digest}) row.push_back(cell.value_or("-"));
    if (event.current) row.emplace_back("(current)");
    if (event.digest && !event.available) row.emplace_back("(image deleted)");
  }
  return session.document("tag_history", result, format_table(rows));
}

}  // namespace

Commands catalog_commands() {
  return {command_group("repo", "List and delete repositories, and restore deleted images"),
          command<list_repositories, SearchArguments>("repo ls", "List the repositories that you may pull",
                                                      "Examples:\n  kraken repo ls --search team/\n"
                                                      "  kraken repo ls --search app:v1"),
          command_group("tag", "List, move and delete tags, and show their history"),
          command<list_tags, ListTagsArguments>("tag ls", "List the tags of a repository",
                                                "Example:\n  kraken tag ls team/app --search rc"),
          command<get_tag, TagArguments>("tag get", "Show a tag's digest, revision and last pull",
                                         "Example:\n  kraken tag get team/app:stable"),
          command<set_tag, SetTagArguments>("tag set", "Point a tag at an image of the same repository",
                                            "Example:\n  kraken tag set team/app:stable v2 --if-rev 41"),
          command<remove_tag, RemoveTagArguments>("tag rm", "Delete a tag and keep its image",
                                                  "Example:\n  kraken tag rm team/app:old"),
          command<show_history, TagArguments>("tag history", "Show who moved or deleted a tag, and when",
                                              "Example:\n  kraken tag history team/app:stable"),
          command<revert_tag, RevertTagArguments>("tag revert", "Undo the last move or deletion of a tag",
                                                  "Example:\n  kraken tag revert team/app:stable")};
}

}  // namespace kraken::tools
