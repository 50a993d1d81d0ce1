#include "src/registry/hub/responses.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <span>

#include "config/tree.h"
#include "http/errors.h"
#include "http/url.h"
#include "src/base/json.h"
#include "src/core/json_text.h"

namespace kraken::hub {
namespace {

using nlohmann::json;

http::Answer json_answer(int status, const json& body) {
  return {status, {{"Content-Type", "application/json"}}, body.dump(-1, ' ', false, json::error_handler_t::replace)};
}

json object_of(std::string_view text) {
  json parsed = json_or_null(text);
  return parsed.is_object() ? parsed : json::object();
}

json json_of(const config::Tree& tree) {
  if (tree.kind == config::Tree::Kind::kScalar) return tree.scalar;
  json value = tree.kind == config::Tree::Kind::kList ? json::array() : json();
  for (const config::Tree& item : tree.list) value.push_back(json_of(item));
  for (const auto& [key, item] : tree.map) value[key] = json_of(item);
  return value;
}

/// Every file with a known SHA-256 is described as an LFS file, because only those have one.
json file_entry(const artifact::File& file) {
  json entry{{"type", "file"}, {"path", file.path}, {"size", file.bytes}, {"oid", file.git_hash}};
  if (!file.git_hash.empty()) return entry;
  entry["oid"] = file.digest.hex();
  entry["lfs"] = {{"oid", file.digest.hex()}, {"size", file.bytes}, {"pointerSize", lfs_pointer(file).size()}};
  return entry;
}

json directory_entry(const Revision& revision, const std::string& path) {
  return {{"type", "directory"}, {"path", path}, {"size", 0}, {"oid", Digest::of(revision.commit + path).hex()}};
}

std::span<const artifact::File> files_below(const Revision& revision, std::string_view prefix) {
  const auto start = [&](const artifact::File& file) { return std::string_view(file.path).substr(0, prefix.size()); };
  return std::ranges::equal_range(revision.content->files, prefix, {}, start);
}

/// A tree of values would take ten times the memory of its text.
class JsonArray {
 public:
  void add(const json& value) { text_ += (empty() ? "" : ",") + value.dump(); }
  bool empty() const { return text_.empty(); }
  std::string text() const { return "[" + text_ + "]"; }
  http::Answer answer() const { return {200, {{"Content-Type", "application/json"}}, text()}; }

 private:
  std::string text_;
};

}  // namespace

http::Answer refusal(int status, std::string code, std::string_view message) {
  std::string line(message.substr(0, 500));
  std::ranges::replace_if(line, [](char c) { return c < ' ' || c > '~'; }, ' ');
  http::Answer answer = json_answer(status, {{"error", line}});
  if (!code.empty()) answer.headers.add("X-Error-Code", std::move(code));
  answer.headers.add("X-Error-Message", std::move(line));
  return answer;
}

http::Answer failure(const Error& error) {
  if (http::for_client(error).code == Code::kDenied) return refusal(403, "GatedRepo", error.detail);
  const bool is_permanent =
      error.code == Code::kInvalidArgument || error.code == Code::kTooLarge || error.code == Code::kUnsupported;
  return refusal(is_permanent ? 400 : 503, "", error.detail);
}

http::Answer no_entry(const Request& request, const Revision& revision) {
  http::Answer answer = refusal(404, "EntryNotFound", fmt::format("{} has no {}", request.name, request.path));
  answer.headers.add("X-Repo-Commit", revision.commit);
  return answer;
}

std::string lfs_pointer(const artifact::File& file) {
  return fmt::format("version https://git-lfs.github.com/spec/v1\noid {}\nsize {}\n", file.digest, file.bytes);
}

http::Answer info_of(const Request& request, const Revision& revision, std::string_view description) {
  json info{{"private", false}, {"gated", false}, {"disabled", false},
            {"downloads", 0},   {"likes", 0},     {"tags", json::array()}};
  info.update(object_of(description));
  info.update({{"id", request.id}, {"sha", revision.commit}});
  JsonArray siblings;
  for (const artifact::File& file : revision.content->files)
    siblings.add({{"rfilename", file.path}, {"size", file.bytes}});
  http::Answer answer = json_answer(200, info);
  answer.body.insert(answer.body.size() - 1, ",\"siblings\":" + siblings.text());
  return answer;
}

std::string describe_card(std::string_view readme) {
  if (readme.starts_with("\xEF\xBB\xBF")) readme.remove_prefix(3);
  const std::size_t end = readme.find("\n---");
  if (!readme.starts_with("---") || end == std::string_view::npos) return "{}";
  const auto as_written = [](const std::string& name) { return "${" + name + "}"; };
  const auto tree =
      config::parse_tree(std::string(readme.substr(0, end + 1)), "README.md", as_written, config::Reading::kLenient);
  if (!tree || tree->map.empty()) return "{}";
  json card = json_of(*tree);
  json info{{"cardData", card}};
  for (const char* field : {"pipeline_tag", "library_name"})
    if (card[field].is_string()) info[field] = card[field];
  for (const json& tags : {card["library_name"], card["pipeline_tag"], card["tags"]})
    for (const json& tag : tags)
      if (tag.is_string()) info["tags"].push_back(tag);
  return json_answer(200, info).body;
}

http::Answer refs_of(const Revision& main, std::string_view description) {
  json refs = object_of(description);
  json branches = json::array({{{"name", "main"}, {"ref", "refs/heads/main"}, {"targetCommit", main.commit}}});
  for (const json& branch : refs["branches"])
    if (text_at(branch, "name") != "main") branches.push_back(branch);
  refs["branches"] = std::move(branches);
  for (const char* kind : {"tags", "converts", "pullRequests"}) refs.emplace(kind, json::array());
  return json_answer(200, refs);
}

http::Answer paths_of(const Revision& revision, std::string_view form) {
  std::vector<std::string> paths;
  for (json body = object_of(form); const json& path : body["paths"])
    if (path.is_string()) paths.push_back(path);
  for (const auto& [key, path] : http::parse_query(form))
    if (key == "paths") paths.push_back(path);
  JsonArray entries;
  for (std::string& path : paths) {
    if (path.ends_with('/')) path.pop_back();
    if (const artifact::File* const file = revision.content->find(path)) entries.add(file_entry(*file));
    if (!files_below(revision, path + "/").empty()) entries.add(directory_entry(revision, path));
  }
  return entries.answer();
}

http::Answer tree_of(const Request& request, const Revision& revision, bool is_recursive) {
  const std::string prefix = request.path.empty() ? "" : request.path + "/";
  JsonArray entries;
  std::set<std::string> directories;
  for (const artifact::File& file : files_below(revision, prefix)) {
    std::size_t slash = file.path.find('/', prefix.size());
    for (; slash != std::string::npos; slash = file.path.find('/', slash + 1)) {
      const std::string path = file.path.substr(0, slash);
      if (directories.insert(path).second) entries.add(directory_entry(revision, path));
      if (!is_recursive) break;
    }
    if (slash == std::string::npos) entries.add(file_entry(file));
    if (directories.size() > 500'000) return refusal(400, "", "the revision has more than 500000 directories");
  }
  return entries.empty() ? no_entry(request, revision) : entries.answer();
}

http::Headers file_headers(const Revision& revision, const artifact::File& file) {
  return {{"Content-Type", "application/octet-stream"},
          {"X-Content-Type-Options", "nosniff"},
          {"Accept-Ranges", "bytes"},
          {"ETag", fmt::format("\"{}\"", file.digest.hex())},
          {"X-Repo-Commit", revision.commit}};
}

}  // namespace kraken::hub
