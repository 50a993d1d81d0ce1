#include "tools/inspect/source.h"

#include <algorithm>

#include "src/api/admin.h"
#include "src/base/json.h"
#include "src/node/offline/inspect_requests.h"
#include "storage/blob/layout.h"
#include "storage/kv/rocksdb/open.h"
#include "storage/kv/rocksdb/tables.h"
#include "tools/client/target.h"

namespace kraken::tools::inspect {
namespace {

Result<Json> parse_response(const Result<std::string>& text) {
  if (!text) return std::unexpected(text.error());
  Json response = json_or_null<Json>(*text);
  if (!response.is_object()) return std::unexpected(client::not_a_node());
  return response;
}

}  // namespace

Result<Json> Source::get(const http::Route& route, Parameters parameters) {
  if (is_running()) return request(route, parameters);
  KR_TRY(kv::Store* const opened, store());
  return parse_response(offline::answer_inspect({.store = *opened, .blobs = blob_directory()}, route.path,
                                                [&](const std::string& name) { return parameters[name]; }));
}

Result<Json> Source::checkpoint(const std::string& directory) {
  if (directory.empty()) return fail(Code::kInvalidArgument, "--checkpoint_dir is empty");
  if (is_running()) return request(api::kInspect.checkpoint, {{"directory", directory}});
  KR_TRY(kv::Store* const opened, store());
  return parse_response(offline::write_checkpoint(*opened, directory));
}

Result<Json> Source::tables() {
  if (is_running()) return get(api::kInspect.tables);
  KR_TRY(const auto directory, metadata_directory());
  KR_TRY(auto found, kv::read_tables(directory));
  if (const auto opened = store()) {
    for (const kv::Table& live : (*opened)->tables())
      if (const auto table = std::ranges::find(found, live.file, &kv::Table::file); table != found.end())
        table->level = live.level;
    std::erase_if(found, [](const kv::Table& table) { return !table.level; });  // left by an interrupted compaction
  }
  return parse_response(offline::tables_json(found));
}

Result<std::filesystem::path> Source::metadata_directory() const {
  const std::filesystem::path data = options_.data;
  for (const auto& directory : {data, data / "metadata"}) {
    for (const char* name : {"CURRENT", "IDENTITY"}) {
      std::error_code error;
      if (std::filesystem::exists(directory / name, error)) return directory;
      if (error) return fail_errno(error.value(), fmt::format("read {}", directory.string()));
    }
  }
  return fail(Code::kNotFound, "{} contains no metadata; pass the metadata.path directory", options_.data);
}

std::filesystem::path Source::blob_directory() const {
  if (!options_.blobs.empty()) return options_.blobs;
  const auto beside = (metadata_directory().value_or(options_.data) / "../blobs").lexically_normal();
  return blob::read_store_id(beside) ? beside : std::filesystem::path();
}

Result<kv::Store*> Source::store() {
  if (!store_) {
    KR_TRY(const auto directory, metadata_directory());
    KR_TRY(store_, kv::open_rocksdb(
                       directory,
                       {.read_only = true, .check_wal = !ignores_damage(), .skip_corrupt_records = ignores_damage()}));
  }
  return store_.get();
}

Result<Json> Source::request(const http::Route& route, const Parameters& parameters) {
  api::Request call(route);
  for (const auto& [name, value] : parameters)
    if (!value.empty()) call.set(name, value);
  http::ClientRequest message;
  message.method = call.method;
  message.target = std::move(call.target);
  message.timeout = std::chrono::minutes(parameters.contains("hash") ? 60 : 2);  // a blob is hashed in one request
  return parse_response(send_(std::move(message)));
}

}  // namespace kraken::tools::inspect
