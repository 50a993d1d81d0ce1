// kraken repo ls and kraken tag: clients of the /catalog routes.

#include <CLI/CLI.hpp>
#include <ctime>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "src/core/names.h"
#include "tools/admin_session.h"

namespace kraken::tools {
namespace catalog {
namespace {

using json = nlohmann::ordered_json;
using http::Method;

struct Arguments {
  std::string name;
  std::string search;
  std::string image;
  std::string revert_to = "previous";
  std::string if_revision;
};

Result<json> all_pages(const AdminSession& session, const std::string& path, const std::string& search,
                       const char* key) {
  json items = json::array();
  for (std::string after;;) {
    const std::string query =
        fmt::format("?limit=1000&q={}&after={}", http::query_escape(search), http::query_escape(after));
    KR_TRY(json page, session.call(Method::kGet, path + query));
    for (json& item : page[key]) items.push_back(std::move(item));
    if (!page["next"].is_string()) return items;
    after = page["next"];
  }
}

std::string age(const json& tag) {
  std::tm time{};
  if (::strptime(table_cell(tag, "time").c_str(), "%FT%T", &time) == nullptr) return "-";
  const std::time_t seconds = std::max<std::time_t>(std::time(nullptr) - ::timegm(&time), 0);
  return seconds < 60 ? fmt::format("{}s", seconds) : human_duration(static_cast<double>(seconds));
}

std::string tag_table(const json& tags) {
  std::vector<std::vector<std::string>> rows{{"TAG", "DIGEST", "REV", "AGE", "BY"}};
  for (const json& tag : tags)
    rows.push_back({table_cell(tag, "tag"), table_cell(tag, "digest"), table_cell(tag, "revision"), age(tag),
                    table_cell(tag, "by")});
  return format_table(rows);
}

Result<int> list_repositories(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(json repositories, all_pages(session, "/catalog/repositories", arguments.search, "repositories"));
  std::vector<std::vector<std::string>> rows;
  for (const json& repository : repositories) rows.push_back({table_cell(repository, "name")});
  session.print("repo_ls", {{"repositories", std::move(repositories)}}, format_table(rows));
  return kExitOk;
}

Result<int> list_tags(const Arguments& arguments, const AdminSession& session) {
  KR_CHECK(Repository::parse(arguments.name));
  KR_TRY(json tags, all_pages(session, "/catalog/tags/" + arguments.name, arguments.search, "tags"));
  const std::string table = tag_table(tags);
  session.print("tag_ls", {{"repository", arguments.name}, {"tags", std::move(tags)}}, table);
  return kExitOk;
}

Result<json> call_tag(const Arguments& arguments, const AdminSession& session, Method method, std::string query = {}) {
  KR_CHECK(QualifiedTag::parse(arguments.name));
  if (!arguments.if_revision.empty()) query += "&if_revision=" + http::query_escape(arguments.if_revision);
  return session.call(method, fmt::format("/catalog/tag/{}?{}", arguments.name, query));
}

Result<int> print_tag(const AdminSession& session, std::string_view schema, const Result<json>& tag) {
  KR_CHECK(tag);
  session.print(schema, *tag, tag_table(json::array({*tag})));
  return kExitOk;
}

Result<int> get_tag(const Arguments& arguments, const AdminSession& session) {
  return print_tag(session, "tag_get", call_tag(arguments, session, Method::kGet));
}

Result<int> set_tag(const Arguments& arguments, const AdminSession& session) {
  return print_tag(session, "tag_set",
                   call_tag(arguments, session, Method::kPut, "to=" + http::query_escape(arguments.image)));
}

Result<int> revert_tag(const Arguments& arguments, const AdminSession& session) {
  return print_tag(session, "tag_revert",
                   call_tag(arguments, session, Method::kPut, "revert=" + http::query_escape(arguments.revert_to)));
}

Result<int> remove_tag(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(const json removed, call_tag(arguments, session, Method::kDelete));
  session.print("tag_rm", removed,
                fmt::format("Deleted {0}. To undo this, run `kraken tag revert {0}`.\n", arguments.name));
  return kExitOk;
}

Result<int> show_history(const Arguments& arguments, const AdminSession& session) {
  KR_CHECK(QualifiedTag::parse(arguments.name));
  KR_TRY(json result, session.call(Method::kGet, "/catalog/history/" + arguments.name));
  std::vector<std::vector<std::string>> rows{{"REV", "TIME", "BY", "ACTION", "DIGEST"}};
  for (json& event : result["history"]) {
    auto& row = rows.emplace_back();
    for (const char* key : {"revision", "time", "by", "action", "digest"}) row.push_back(table_cell(event, key));
    if (event["current"] == true) row.emplace_back("(current)");
    if (event["digest"].is_string() && event["available"] == false) row.emplace_back("(image deleted)");
  }
  session.print("tag_history", result, format_table(rows));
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
      [arguments](const AdminSession& session) { return catalog::list_repositories(*arguments, session); },
      Asked::kCatalog);
  catalog::add_search(*list, *arguments);
  list->footer("Example:\n  kraken repo ls --search team/");
}

void add_tag(CLI::App& app, Invocation& invocation) {
  CLI::App* tag = add_command(app, "tag", "List, move and delete tags, and show their history");
  tag->require_subcommand(1);
  const auto arguments = std::make_shared<catalog::Arguments>();
  const auto add = [&](const std::string& verb, const char* help, const char* example, auto run) {
    CLI::App* command = add_admin_command(
        *tag, invocation, verb, help,
        [arguments, run](const AdminSession& session) { return run(*arguments, session); }, Asked::kCatalog);
    command->add_option("name", arguments->name, verb == "ls" ? "Repository name" : "REPOSITORY:TAG")->required();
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
