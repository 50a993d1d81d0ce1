#pragma once
// The requests of `kraken inspect`. A running node serves them over HTTP; for a stopped one the command calls them
// directly.

#include <filesystem>
#include <functional>
#include <string>

#include "src/node/offline/inspect.h"
#include "storage/kv/store.h"

namespace kraken::net {
class FilePool;
}
namespace kraken::http {
class Router;
}

namespace kraken::offline {

struct InspectedNode {
  kv::Store& store;
  std::filesystem::path metadata = {};
  std::filesystem::path blobs = {};  // empty: files are not checked
};

/// The value of a query parameter, or empty.
using InspectParameters = std::function<std::string(const std::string& name)>;

Result<InspectQuery> parse_inspect_query(const InspectParameters& parameter);

/// The JSON response for one of the /inspect paths in docs/reference/http-api.md. Blocks.
Result<std::string> answer_inspect(const InspectedNode& node, std::string_view path,
                                   const InspectParameters& parameter);

std::string tables_json(const std::vector<kv::Table>& tables);
/// Writes a checkpoint to any directory and returns the JSON response.
Result<std::string> write_checkpoint(kv::Store& store, const std::filesystem::path& directory);

/// The store and the pool outlive the server.
void add_inspect_routes(http::Router& router, const InspectedNode& node, net::FilePool& pool);

}  // namespace kraken::offline
