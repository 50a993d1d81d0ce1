// The project's most used headers, and the templates that their users instantiate. Nothing calls these functions.
// Editing one of the headers recompiles almost everything, so the dev preset leaves them out.
#pragma once

#include "src/base/assert.h"
#include "src/base/clock.h"
#include "src/base/codec.h"
#include "src/base/error.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/core/digest.h"
#include "src/core/digest_name.h"
#include "src/core/names.h"

namespace kraken_precompiled {

template <class T>
kraken::Result<T> use_result(kraken::Result<T> result) {
  if (!result || !result.has_value()) return std::unexpected(std::move(result).error());
  if (result.error().retryable()) return std::unexpected(std::as_const(result).error());
  if constexpr (std::is_copy_constructible_v<T>) {
    std::optional<T> value = *result;
    value = *std::as_const(result);
    value = std::optional(value);
    if (value) result = *value;
  }
  if constexpr (!std::is_void_v<T>) result = use_result<T>(*std::move(result));
  return result;
}

template <class T>
std::vector<T> use_vector(std::vector<T> values) {
  values.reserve(values.size());
  for (const T& value : std::as_const(values)) values.push_back(value);
  for (T& value : values) values.push_back(std::move(value));
  values = std::vector<T>{values.front(), values.back()};
  return values.empty() ? std::vector<T>() : values;
}

template <class... T>
void use_values() {
  (static_cast<void>(use_result<T>(kraken::fail({}, ""))), ...);
  (use_vector<T>({}), ...);
}

inline void use_basic_types(const kraken::Digest& digest, std::string text) {
  use_values<std::string, std::string_view, std::uint32_t, std::uint64_t, kraken::Digest>();
  static_cast<void>(use_result<void>(kraken::fail({}, "{}", text)));
  std::set<kraken::Digest> digests;
  std::map<std::string, std::uint64_t> counts;
  if (digests.insert(digest).second && digests.contains(digest)) counts[text] = digests.erase(digest);
}

}  // namespace kraken_precompiled

#ifdef BOOST_ASIO_SEPARATE_COMPILATION
#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "src/net/tls.h"

// The quick build optimises too few users of the upper layers to repay their cost.
#ifndef __OPTIMIZE__
#include "config/config.h"
#include "http/client.h"
#include "http/errors.h"
#include "http/router.h"
#include "http/url.h"
#include "src/base/ttl_cache.h"
#include "src/core/manifest.h"
#include "src/core/peer.h"
#include "src/core/ring/current.h"
#include "src/core/torrent_info.h"
#include "src/net/certificates.h"
#include "src/net/dial.h"
#include "src/net/parallel.h"
#include "src/node/blobs/service.h"
#include "src/node/metadata/client.h"
#include "src/registry/oci/registry.h"
#include "storage/backend/backend.h"

namespace kraken_precompiled {

template <class T>
kraken::net::Task<T> use_task() {
  auto result = co_await use_task<T>();
  if (!result) co_return std::unexpected(std::move(result).error());
  if constexpr (!std::is_void_v<T>) co_return *std::move(result);
  co_return use_result(std::move(result));
}

template <class... T>
void use_tasks() {
  (static_cast<void>(use_task<T>()), ...);
}

inline kraken::net::Task<> use_services(kraken::net::Executor loop, kraken::config::NodeConfig node,
                                        kraken::config::AgentConfig agent, kraken::http::Handler handler) {
  using namespace kraken;
  namespace state = metadata::state;
  use_values<Repository, TagName, DigestName, Descriptor, http::Header, net::HostPort, state::TaskRow>();
  use_tasks<void, bool, std::uint64_t, std::string, Strings, Duration, Digest, Manifest, MetaInfo, TorrentInfo,
            nlohmann::json, nlohmann::ordered_json, http::ClientRequest, http::ClientResponse, net::Semaphore::Permit,
            backend::Object, std::unique_ptr<backend::Download>, content::SourcePtr, metadata::BlobFound,
            metadata::ManifestFound, metadata::TagFound, metadata::TagsPage, state::BlobRow, state::Outcome>();
  node = config::NodeConfig(node);
  agent = config::AgentConfig(agent);
  handler = http::Handler(handler);
  KR_CO_CHECK(net::block_on(loop, net::with_deadline({}, use_task<void>())));
  KR_CO_CHECK(net::block_on(loop, net::with_deadline({}, use_task<std::string>())));
  std::vector<net::Task<>> tasks;
  tasks.push_back(net::on(loop, use_task<void>()));
  co_await net::parallel(std::move(tasks), 1);
  co_return Result<>();
}

}  // namespace kraken_precompiled
#endif
#endif
