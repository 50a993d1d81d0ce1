// kraken repo ls and kraken tag: clients of the /catalog routes.

#include <CLI/CLI.hpp>
#include <ctime>
#include <nlohmann/json.hpp>

#include "config/values.h"
#include "src/api/teams.h"
#include "src/core/names.h"
#include "tools/admin_session.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace catalog {
namespace {

struct Arguments {
  std::string name;
  std::string search;
  std::string image;
  std::string revert_to = "previous";
  std::string if_revision;
};

/// The first page, with the `items` of all.
template <class Page>
Result<Page> all_pages(const AdminSession& session, const api::Typed<api::Catalog::Search, Page>& route,
                       const Arguments& arguments, auto items) {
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

void print_list(const AdminSession& session, std::string_view schema, const auto& list, std::string_view text) {
  auto result = nlohmann::ordered_json::parse(message_text(list));
  result.erase("next");
  session.print(schema, result, text);
}

std::string age(const api::Tag& tag) {
  std::tm time{};
  if (::strptime(tag.time.value_or("").c_str(), "%FT%T", &time) == nullptr) return "-";
  const std::time_t seconds = std::max<std::time_t>(std::time(nullptr) - ::timegm(&time), 0);
  return seconds < 60 ? fmt::format("{}s", seconds) : human_duration(static_cast<double>(seconds));
}

std::string tag_table(const std::vector<api::Tag>& tags) {
  std::vector<std::vector<std::string>> rows{{"TAG", "DIGEST", "REV", "AGE", "BY"}};
  for (const api::Tag& tag : tags)
    rows.push_back({tag.tag, tag.digest, std::to_string(tag.revision), age(tag), tag.by.value_or("-")});
  return format_table(rows);
}

Result<int> list_repositories(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(const auto list,
         all_pages(session, api::kCatalog.repositories, arguments, &api::RepositoryList::repositories));
  std::vector<std::vector<std::string>> rows;
  for (const auto& repository : list.repositories) rows.push_back({repository.name});
  print_list(session, "repo_ls", list, format_table(rows));
  return kExitOk;
}

Result<int> list_tags(const Arguments& arguments, const AdminSession& session) {
  KR_CHECK(Repository::parse(arguments.name));
  KR_TRY(const auto list, all_pages(session, api::kCatalog.tags, arguments, &api::TagList::tags));
  print_list(session, "tag_ls", list, tag_table(list.tags));
  return kExitOk;
}

template <class Response>
Result<Response> call_tag(const Arguments& arguments, const AdminSession& session,
                          const api::Typed<api::Catalog::Change, Response>& route, api::Catalog::Change change = {}) {
  KR_CHECK(QualifiedTag::parse(change.tag = arguments.name));
  if (!arguments.if_revision.empty()) {
    KR_TRY(change.if_revision, config::parse_integer(arguments.if_revision));
  }
  return session.call(route(change));
}

Result<int> print_tag(const AdminSession& session, std::string_view schema, const Result<api::Tag>& tag) {
  KR_CHECK(tag);
  session.print_message(schema, *tag, tag_table({*tag}));
  return kExitOk;
}

Result<int> get_tag(const Arguments& arguments, const AdminSession& session) {
  return print_tag(session, "tag_get", call_tag(arguments, session, api::kCatalog.tag));
}

Result<int> set_tag(const Arguments& arguments, const AdminSession& session) {
  return print_tag(session, "tag_set", call_tag(arguments, session, api::kCatalog.set_tag, {.to = arguments.image}));
}

Result<int> revert_tag(const Arguments& arguments, const AdminSession& session) {
  return print_tag(session, "tag_revert",
                   call_tag(arguments, session, api::kCatalog.set_tag, {.revert = arguments.revert_to}));
}

Result<int> remove_tag(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(const auto removed, call_tag(arguments, session, api::kCatalog.remove_tag));
  session.print_message("tag_rm", removed,
                        fmt::format("Deleted {0}. To undo this, run `kraken tag revert {0}`.\n", arguments.name));
  return kExitOk;
}

Result<int> show_history(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(const auto result, call_tag(arguments, session, api::kCatalog.history));
  std::vector<std::vector<std::string>> rows{{"REV", "TIME", "BY", "ACTION", "DIGEST"}};
  for (const api::TagEvent& event : result.history) {
    auto& row = rows.emplace_back(1, std::to_string(event.revision));
    for (const api::Text& cell : {event.time, event.by, event.action, event.digest}) row.push_back(cell.value_or("-"));
    if (event.current) row.emplace_back("(current)");
    if (event.digest && !event.available) row.emplace_back("(image deleted)");
  }
  session.print_message("tag_history", result, format_table(rows));
  return kExitOk;
}

void add_search(CLI::App& list, Arguments& arguments) {
  list.alias("list");
  list.add_option("--search", arguments.search, "List only names that contain this text, ignoring case");
}

}  // namespace
}  // namespace catalog

void add_repo_list(CLI::App& repo, Invocation& invocation) {
  const auto arguments = std::make_shared<catalog::Arguments>();
  CLI::App* list = add_admin_command(
      repo, invocation, "ls", "List the repositories that you may pull",
      [arguments](const AdminSession& session) { return catalog::list_repositories(*arguments, session); });
  catalog::add_search(*list, *arguments);
  list->footer("Example:\n  kraken repo ls --search team/");
}

void add_tag(CLI::App& app, Invocation& invocation) {
  CLI::App* tag = add_command(app, "tag", "List, move and delete tags, and show their history", kContentGroup);
  tag->require_subcommand(1);
  const auto arguments = std::make_shared<catalog::Arguments>();
  const auto add = [&](const std::string& verb, const char* help, const char* example, auto run) {
    CLI::App* command = add_admin_command(*tag, invocation, verb, help, [arguments, run](const AdminSession& session) {
      return run(*arguments, session);
    });
    command->add_option("name", arguments->name, verb == "ls" ? "Repository name" : "REPOSITORY:TAG")
        ->type_name(kImageName)
        ->required();
    return command->footer(fmt::format("Example:\n  kraken tag {} {}", verb, example));
  };
  // An unset shell variable must not make a write unconditional.
  const auto is_number = [](const std::string& text) -> std::string {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string::npos ? ""
                                                                                      : "expected a revision number";
  };

  catalog::add_search(*add("ls", "List the tags of a repository", "team/app --search rc", catalog::list_tags),
                      *arguments);
  add("get", "Show a tag's digest and revision", "team/app:stable", catalog::get_tag);
  CLI::App* set =
      add("set", "Point a tag at an image of the same repository", "team/app:stable v2 --if-rev 41", catalog::set_tag);
  set->add_option("image", arguments->image, "Digest, or another tag")->required();
  CLI::App* rm = add("rm", "Delete a tag and keep its image", "team/app:old", catalog::remove_tag)->alias("remove");
  add("history", "Show who moved or deleted a tag, and when", "team/app:stable", catalog::show_history);
  CLI::App* revert = add("revert", "Undo the last move or deletion of a tag", "team/app:stable", catalog::revert_tag);
  revert->add_option("--to", arguments->revert_to, "Return to this revision of the history instead")
      ->type_name("REV")
      ->check(is_number);
  for (CLI::App* write : {set, rm, revert})
    write
        ->add_option("--if-rev", arguments->if_revision,
                     "Exit with code 9 unless the tag is at this revision; 0 means that it must not exist")
        ->type_name("REV")
        ->check(is_number);
}

}  // namespace kraken::tools
