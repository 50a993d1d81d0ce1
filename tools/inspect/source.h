#pragma once
// The node that `kraken inspect` reads: a running one over HTTP, or the directory of a stopped one.

#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "http/client.h"
#include "http/route.h"
#include "storage/kv/store.h"

namespace kraken::tools::inspect {

using Json = nlohmann::ordered_json;
using Parameters = std::map<std::string, std::string>;

struct SourceOptions {
  std::string data;  // empty for a running node
  std::string host;
  std::string blobs;
  bool ignore_damage = false;
};

class Source {
 public:
  /// Addresses a request to the running node, and returns the body of its 200.
  using Send = std::function<Result<std::string>(http::ClientRequest)>;

  Source(SourceOptions options, Send send) : options_(std::move(options)), send_(std::move(send)) {}

  bool is_running() const { return options_.data.empty(); }
  bool ignores_damage() const { return options_.ignore_damage; }
  /// One of the requests of src/node/offline/inspect_requests.h.
  Result<Json> get(const http::Route& route, Parameters parameters = {});
  Result<Json> checkpoint(const std::string& directory);
  /// For a stopped node, verifies every table and works even if the store does not open.
  Result<Json> tables();

  // Only for a stopped node.
  Result<std::filesystem::path> metadata_directory() const;
  /// --blobs, or else `blobs` beside the metadata. Empty if there is neither.
  std::filesystem::path blob_directory() const;
  Result<kv::Store*> store();

 private:
  Result<Json> request(const http::Route& route, const Parameters& parameters);

  const SourceOptions options_;
  std::unique_ptr<kv::Store> store_;
  const Send send_;
};

}  // namespace kraken::tools::inspect
