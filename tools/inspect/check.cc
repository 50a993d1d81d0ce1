#include "tools/inspect/check.h"

#include <algorithm>
#include <thread>

#include "src/api/admin.h"
#include "src/node/offline/inspect_check.h"
#include "storage/kv/rocksdb/open.h"

namespace kraken::tools::inspect {
namespace {

Result<Json> check_one(Source& source, std::size_t shard) {
  return source.get(api::kInspect.check, {{"shard", std::to_string(shard)}});
}

constexpr std::chrono::seconds kSettleTime{2};

void keep_repeated(Json& problems, const Json& still) {
  std::erase_if(problems.get_ref<Json::array_t&>(),
                [&](const Json& problem) { return std::find(still.begin(), still.end(), problem) == still.end(); });
}

/// Shards apply their logs independently, so a push or delete in progress can look like a broken reference.
Result<> drop_transient_problems(Source& source, std::vector<Json>& results) {
  const auto settled = std::chrono::steady_clock::now() + kSettleTime;
  for (std::size_t i = 0; i < results.size(); ++i) {
    Json& problems = results[i]["problems"];
    if (problems.empty()) continue;
    std::this_thread::sleep_until(settled);
    KR_TRY(Json repeated, check_one(source, i + 1));
    keep_repeated(problems, repeated["problems"]);
  }
  return {};
}

/// Reads the pages of one test of /inspect/files. Adds up `counts` in `total`, and returns the problems.
Result<Json> walk_files(Source& source, const std::string& test, const std::vector<std::string>& counts, Json& total) {
  Json problems = Json::array();
  for (Json from = 0; !from.is_null();) {
    if (problems.size() >= offline::ShardCheck::kProblemsMax) {
      total["truncated"] = true;
      break;
    }
    KR_TRY(Json page, source.get(api::kInspect.files, {{"from", from.dump()}, {test, "true"}}));
    for (const std::string& count : counts) total[count] = total.value(count, 0UL) + page.value(count, 0UL);
    for (Json& problem : page["problems"]) problems.push_back(std::move(problem));
    from = page["next"];
  }
  return problems;
}

Result<> add_file_checks(Source& source, const CheckOptions& options, Json& total) {
  if (options.hashes) {
    KR_TRY(const Json corrupt, walk_files(source, "hash", {"hashed_files", "hashed_bytes"}, total));
    for (const Json& problem : corrupt) total["problems"].push_back(problem);
  }
  if (!options.finds_orphans) return {};
  KR_TRY(Json orphans, walk_files(source, "orphans", {"remote_files"}, total));
  if (source.is_running() && !orphans.empty()) {
    std::this_thread::sleep_for(kSettleTime);
    KR_TRY(const Json still, walk_files(source, "orphans", {}, total));
    keep_repeated(orphans, still);
  }
  for (const Json& problem : orphans) total["problems"].push_back(problem);
  return {};
}

}  // namespace

Result<Json> check(Source& source, const CheckOptions& options) {
  std::vector<Json> results;
  do {
    KR_TRY(Json result, check_one(source, results.size() + 1));
    results.push_back(std::move(result));
  } while (results.size() < results.front().value("shards", 0U));
  if (source.is_running()) KR_CHECK(drop_transient_problems(source, results));

  Json total = results.front();
  for (Json& result : std::span(results).subspan(1)) {
    for (const char* count : {"tags", "manifests", "blobs", "files", "remote_references"})
      total[count] = total[count].get<std::uint64_t>() + result[count].get<std::uint64_t>();
    if (result["truncated"] == true) total["truncated"] = true;
    for (Json& problem : result["problems"]) total["problems"].push_back(std::move(problem));
  }
  KR_CHECK(add_file_checks(source, options, total));
  if (source.is_running()) return total;
  if (source.blob_directory().empty()) total["files"] = nullptr;
  KR_TRY(const auto directory, source.metadata_directory());
  if (const auto verified = kv::check_rocksdb(directory); !verified)
    total["problems"].push_back(
        {{"code", "unreadable"}, {"subject", directory.string()}, {"text", verified.error().detail}});
  return total;
}

}  // namespace kraken::tools::inspect
