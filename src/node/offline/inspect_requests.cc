#include "src/node/offline/inspect_requests.h"

#include <nlohmann/json.hpp>

#include "http/router.h"
#include "src/api/admin.h"
#include "src/base/hex.h"
#include "src/base/number.h"
#include "src/base/text.h"
#include "src/net/file_pool.h"
#include "src/node/offline/inspect_check.h"
#include "src/node/offline/inspect_files.h"

namespace kraken::offline {
namespace {

using json = nlohmann::ordered_json;

template <class T>
Result<std::optional<T>> number(const InspectParameters& parameter, const std::string& name) {
  const std::string text = parameter(name);
  if (text.empty()) return std::nullopt;
  const auto value = parse_number<T>(text);
  if (!value) return fail(Code::kInvalidArgument, "{} is not a number: {}", name, text);
  return value;
}

Result<KeyBound> parse_bound(const std::string& text) {
  if (!text.starts_with("0x") && !text.starts_with("0X")) return KeyBound{.name = text};
  const auto bytes = from_hex(lower_case(text.substr(2)));
  if (!bytes) return fail(Code::kInvalidArgument, "{} is not a hexadecimal key", text);
  return KeyBound{.bytes = *bytes};
}

std::string printed(const json& value) { return value.dump(2, ' ', false, json::error_handler_t::replace) + "\n"; }

json problem_list(const std::vector<ShardCheck::Problem>& found) {
  json problems = json::array();
  for (const auto& problem : found)
    problems.push_back({{"code", problem.code}, {"subject", problem.subject}, {"text", problem.text}});
  return problems;
}

Result<std::string> answer_files(const InspectedNode& node, const InspectParameters& parameter) {
  KR_TRY(const auto from, number<std::uint16_t>(parameter, "from"));
  const FileQuery query{from.value_or(0), parameter("hash") == "true", parameter("orphans") == "true"};
  KR_TRY(const FileCheck check, check_files(node.store, node.blobs, query));
  return printed({{"schema", "kraken.inspect_files/1"},
                  {"hashed_files", check.hashed_files},
                  {"hashed_bytes", check.hashed_bytes},
                  {"remote_files", check.remote_files},
                  {"next", check.next ? json(*check.next) : json()},
                  {"problems", problem_list(check.problems)}});
}

std::string check_json(const ShardCheck& check) {
  return printed({{"schema", "kraken.inspect_check/1"},
                  {"shards", check.shards},
                  {"tags", check.tags},
                  {"manifests", check.manifests},
                  {"blobs", check.blobs},
                  {"files", check.files},
                  {"remote_references", check.remote_references},
                  {"truncated", check.truncated},
                  {"problems", problem_list(check.problems)}});
}

std::filesystem::path normal_directory(const std::filesystem::path& path) {
  return std::filesystem::absolute(path / "").lexically_normal().parent_path();
}

/// A request must not make the node write to arbitrary paths.
Result<std::string> checkpoint_beside_metadata(const InspectedNode& node, const std::string& name) {
  const std::filesystem::path parent = normal_directory(node.metadata).parent_path();
  const std::filesystem::path directory = normal_directory(parent / name);
  if (directory.parent_path() != parent || name.contains('\0'))
    return fail(Code::kInvalidArgument, "a running node writes checkpoints only to a new directory in {}",
                parent.string());
  return write_checkpoint(node.store, directory);
}

net::Task<void> serve_inspect(http::Exchange& exchange, InspectedNode node, net::FilePool& pool,
                              std::string_view path) {
  const InspectParameters parameter = [&](const std::string& name) {
    return std::string(exchange.request().query(name).value_or(""));
  };
  KR_CO_TRY(std::string body, co_await pool.run([&] { return answer_inspect(node, path, parameter); }));
  http::Headers headers{{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}};
  co_return co_await exchange.reply(200, std::move(headers), std::move(body));
}

}  // namespace

Result<InspectQuery> parse_inspect_query(const InspectParameters& parameter) {
  InspectQuery query;
  if (const std::string name = parameter("family"); !name.empty()) {
    KR_TRY(query.family, parse_family(name));
  }
  KR_TRY(const auto shard, number<std::uint16_t>(parameter, "shard"));
  if (shard) query.shard = kv::ShardId(*shard);
  KR_TRY(const auto limit, number<std::uint32_t>(parameter, "limit"));
  query.limit = limit.value_or(query.limit);
  query.prefix = parameter("prefix");
  query.after_hex = parameter("after");
  KR_TRY(query.from, parse_bound(parameter("from_key")));
  KR_TRY(query.to, parse_bound(parameter("to_key")));
  query.with_bytes = parameter("hex") == "true";
  return query;
}

Result<std::string> answer_inspect(const InspectedNode& node, std::string_view path,
                                   const InspectParameters& parameter) {
  if (path == api::kInspect.tables.path) return tables_json(node.store.tables());
  if (path == api::kInspect.files.path) return answer_files(node, parameter);
  if (path == api::kInspect.checkpoint.path) return checkpoint_beside_metadata(node, parameter("directory"));
  KR_TRY(const InspectQuery query, parse_inspect_query(parameter));
  if (path == api::kInspect.rows.path && parameter("family").empty()) {
    KR_TRY(const auto families, count_families(node.store));
    return families_json(families);
  }
  if (path == api::kInspect.rows.path) {
    KR_TRY(const auto page, inspect(node.store, query));
    return page_json(page);
  }
  if (!query.shard)
    return fail(Code::kInvalidArgument, "missing shard parameter; for example ?shard=0 for the system group");
  if (path == api::kInspect.check.path) {
    KR_TRY(const auto check, check_shard(*node.store.snapshot(), *query.shard, node.blobs));
    return check_json(check);
  }
  if (path == api::kInspect.vote.path) {
    KR_TRY(const auto vote, inspect_vote(node.store, *query.shard));
    return vote_json(vote);
  }
  KR_TRY(const auto from, number<std::uint64_t>(parameter, "from"));
  KR_TRY(const auto entries, inspect_log(node.store, *query.shard, from.value_or(0), query.limit));
  return log_json(entries);
}

std::string tables_json(const std::vector<kv::Table>& tables) {
  const auto or_null = [](const auto& value) { return value ? json(*value) : json(); };
  json rows = json::array();
  for (const kv::Table& table : tables)
    rows.push_back({{"file", table.file},
                    {"family", or_null(table.family)},
                    {"level", or_null(table.level)},
                    {"size_bytes", table.bytes},
                    {"entries", or_null(table.entries)},
                    {"deletions", or_null(table.deletions)},
                    {"damage", or_null(table.damage)}});
  return printed({{"schema", "kraken.inspect_tables/1"}, {"tables", std::move(rows)}});
}

Result<std::string> write_checkpoint(kv::Store& store, const std::filesystem::path& directory) {
  const std::filesystem::path target = normal_directory(directory);
  KR_CHECK(store.checkpoint(target));
  return printed({{"schema", "kraken.inspect_checkpoint/1"}, {"directory", target.string()}});
}

void add_inspect_routes(http::Router& router, const InspectedNode& node, net::FilePool& pool) {
  const auto& [rows, log, vote, tables, check, files, checkpoint] = api::kInspect;
  for (const http::Route& route : {rows, log, vote, tables, check, files, checkpoint})
    router.add(route, [node, &pool, path = route.path](http::Exchange& exchange) {
      return serve_inspect(exchange, node, pool, path);
    });
}

}  // namespace kraken::offline
