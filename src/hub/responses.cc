#include "src/hub/responses.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "http/errors.h"

namespace kraken::hub {
namespace {

using nlohmann::json;

http::Answer json_answer(int status, const json& body) {
  return {status, {{"Content-Type", "application/json"}}, body.dump(-1, ' ', false, json::error_handler_t::replace)};
}

/// Every file is described as an LFS file, because only those have a SHA-256.
json file_entry(const artifact::File& file) {
  const std::size_t pointer_bytes = fmt::formatted_size("version https://git-lfs.github.com/spec/v1\noid {}\nsize {}\n",
                                                        file.digest.str(), file.bytes);
  const json lfs{{"oid", file.digest.hex()}, {"size", file.bytes}, {"pointerSize", pointer_bytes}};
  return {{"type", "file"}, {"path", file.path}, {"size", file.bytes}, {"oid", file.digest.hex()}, {"lfs", lfs}};
}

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

http::Answer info_of(const Request& request, const Revision& revision) {
  json info{{"id", request.id}, {"sha", revision.commit}};
  for (const artifact::File& file : revision.content.files)
    info["siblings"].push_back({{"rfilename", file.path}, {"size", file.bytes}});
  return json_answer(200, info);
}

http::Answer tree_of(const Request& request, const Revision& revision, bool is_recursive) {
  const std::string prefix = request.path.empty() ? "" : request.path + "/";
  json entries = json::array();
  std::set<std::string> directories;
  for (const artifact::File& file : revision.content.files) {
    if (!file.path.starts_with(prefix)) continue;
    std::size_t slash = file.path.find('/', prefix.size());
    for (; slash != std::string::npos; slash = file.path.find('/', slash + 1)) {
      const std::string path = file.path.substr(0, slash);
      if (directories.insert(path).second)
        entries.push_back(
            {{"type", "directory"}, {"path", path}, {"size", 0}, {"oid", Digest::of(revision.commit + path).hex()}});
      if (!is_recursive) break;
    }
    if (slash == std::string::npos) entries.push_back(file_entry(file));
    if (directories.size() > 100'000) return refusal(400, "", "the revision has more than 100000 directories");
  }
  return entries.empty() ? no_entry(request, revision) : json_answer(200, entries);
}

http::Headers file_headers(const Revision& revision, const artifact::File& file) {
  return {{"Content-Type", "application/octet-stream"},
          {"X-Content-Type-Options", "nosniff"},
          {"Accept-Ranges", "bytes"},
          {"ETag", fmt::format("\"{}\"", file.digest.hex())},
          {"X-Repo-Commit", revision.commit}};
}

}  // namespace kraken::hub
