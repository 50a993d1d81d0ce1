#include "tools/inspect/check.h"

#include <algorithm>
#include <thread>

#include "storage/kv/rocksdb/open.h"

namespace kraken::tools::inspect {
namespace {

Result<Json> check_one(Source& source, std::size_t shard) {
  return source.get("/inspect/check", {{"shard", std::to_string(shard)}});
}

/// Shards apply their logs independently, so a push or delete in progress can look like a broken reference.
Result<> drop_transient_problems(Source& source, std::vector<Json>& results) {
  const auto settled = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  for (std::size_t i = 0; i < results.size(); ++i) {
    Json& problems = results[i]["problems"];
    if (problems.empty()) continue;
    std::this_thread::sleep_until(settled);
    KR_TRY(Json repeated, check_one(source, i + 1));
    const Json& still = repeated["problems"];
    std::erase_if(problems.get_ref<Json::array_t&>(),
                  [&](const Json& problem) { return std::find(still.begin(), still.end(), problem) == still.end(); });
  }
  return {};
}

}  // namespace

Result<Json> check(Source& source) {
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
  if (source.is_running()) return total;
  if (source.blob_directory().empty()) total["files"] = nullptr;
  KR_TRY(const auto directory, source.metadata_directory());
  if (const auto verified = kv::check_rocksdb(directory); !verified)
    total["problems"].push_back(
        {{"code", "unreadable"}, {"subject", directory.string()}, {"text", verified.error().detail}});
  return total;
}

}  // namespace kraken::tools::inspect
