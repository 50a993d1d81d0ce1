#include "src/agent/sources/providers.h"

#include "src/agent/sources/download_source.h"
#include "src/agent/sources/local_sources.h"
#include "src/base/log.h"

namespace kraken::agent {

net::Task<content::SourcePtr> Providers::open(BlobRequest request, std::optional<Duration> patience) {
  // The lookup of an image comes first, because it may bring the content too.
  KR_CO_TRY(request.info, co_await deps_.images.take(request.ns, request.digest));
  if (request.medium == p2p::Medium::kAny) {
    KR_CO_TRY(OpenedBlob here, co_await open_here(request));
    if (here.source) co_return std::move(here.source);
  }
  KR_CO_TRY(OpenedBlob opened, co_await open_elsewhere(request));
  co_return co_await source_of(std::move(opened), patience);
}

net::Task<OpenedBlob> Providers::open_here(BlobRequest& request) {
  // A blob moves from memory to the cache, so this order cannot miss it.
  static constexpr Provider kOnThisHost[] = {&Providers::from_memory, &Providers::from_cache};
  return first_of(kOnThisHost, request);
}

net::Task<OpenedBlob> Providers::open_elsewhere(BlobRequest& request) {
  static constexpr Provider kThroughNodes[] = {
      &Providers::from_node_without_metainfo,
      &Providers::from_running_download,
      &Providers::from_node,
      &Providers::from_swarm,  // never passes
  };
  return or_during_outage(deps_.cluster, first_of(kThroughNodes, request),
                          from_known_peers(request.ns, request.digest));
}

net::Task<OpenedBlob> Providers::first_of(std::span<const Provider> providers, BlobRequest& request) {
  for (const Provider provider : providers) {
    auto opened = co_await (this->*provider)(request);
    if (!opened || opened->source || opened->download) co_return opened;
  }
  co_return OpenedBlob{};
}

net::Task<content::SourcePtr> Providers::source_of(OpenedBlob opened, std::optional<Duration> patience) {
  if (opened.source) co_return std::move(opened.source);
  if (opened.download->is_window()) {
    passed_total_.add();
  } else if (patience) {
    KR_CO_CHECK(co_await opened.download->wait_complete(*patience));
  }
  co_return std::make_unique<DownloadSource>(deps_.storage, deps_.cluster.knows_origins(), std::move(opened.download));
}

net::Task<OpenedBlob> Providers::from_memory(BlobRequest& request) {
  SmallBlobs::Bytes bytes = deps_.small.find(request.digest);
  if (!bytes) co_return OpenedBlob{};
  co_return OpenedBlob{.source = memory_source(std::move(bytes))};
}

net::Task<OpenedBlob> Providers::from_cache(BlobRequest& request) {
  KR_CO_TRY(auto cached, co_await deps_.storage.open_cached(request.digest));
  if (!cached) co_return OpenedBlob{};
  co_return OpenedBlob{.source = cached_source(deps_.storage, *std::move(cached))};
}

net::Task<OpenedBlob> Providers::from_node_without_metainfo(BlobRequest& request) {
  if (!request.bytes_max || !goes_direct()) co_return OpenedBlob{};
  auto bytes = co_await deps_.small.fetch(request.ns, request.digest, *request.bytes_max, nullptr);
  if (bytes) co_return OpenedBlob{.source = memory_source(*std::move(bytes))};
  const Error& error = bytes.error();
  const bool is_final = error.is_refusal() || error.code == Code::kNotFound || error.code == Code::kTooLarge ||
                        error.code == Code::kCancelled;
  if (is_final || deps_.cluster.silence() >= NodeHealth::kDownAfter) co_return std::unexpected(error);
  co_return OpenedBlob{};
}

/// This saves asking for the metainfo. With metainfo at hand, `from_swarm` joins the same download.
net::Task<OpenedBlob> Providers::from_running_download(BlobRequest& request) {
  if (!needs_description(request)) co_return OpenedBlob{};
  const auto running = co_await deps_.scheduler.join(request.ns, request.digest);
  co_return OpenedBlob{.download = running.value_or(nullptr)};
}

net::Task<OpenedBlob> Providers::from_node(BlobRequest& request) {
  KR_CO_CHECK(co_await describe(request));
  if (!is_small(request)) co_return OpenedBlob{};
  const MonotonicTime began = system_clock().monotonic();
  SmallBlobs::Sums sums = request.info->growth ? nullptr : std::make_shared<const MetaInfo>(request.info->metainfo);
  auto bytes = co_await deps_.small.fetch(request.ns, request.digest, direct_max_, std::move(sums));
  if (bytes) co_return OpenedBlob{.source = memory_source(*std::move(bytes))};
  const Error& error = bytes.error();
  if (error.code == Code::kCancelled) co_return std::unexpected(error);
  log::debug("agent.direct_failed", "digest={} error={}", request.digest, error.to_string());
  if (error.is_refusal()) co_return std::unexpected(error);
  if (deps_.cluster.heard() < began) {
    // Without a node, the swarm cannot be found either.
    const auto is_down = co_await deps_.cluster.is_down();
    if (is_down.value_or(true)) co_return std::unexpected(error);
  }
  co_return OpenedBlob{};
}

net::Task<OpenedBlob> Providers::from_swarm(BlobRequest& request) {
  KR_CO_CHECK(co_await describe(request));
  const auto place = deps_.images.place_of(request.ns, request.digest);
  KR_CO_TRY(auto download,
            co_await deps_.scheduler.download(request.ns, *std::move(request.info), request.medium, place));
  deps_.images.follow(request.ns, download);
  co_return OpenedBlob{.download = std::move(download)};
}

net::Task<OpenedBlob> Providers::from_known_peers(std::string ns, Digest digest) {
  auto download = co_await deps_.scheduler.download_from_contacts(ns, digest);
  if (!download) download = co_await deps_.scheduler.resume(std::move(ns), digest);
  co_return OpenedBlob{.download = download.value_or(nullptr)};
}

net::Task<> Providers::describe(BlobRequest& request) {
  if (needs_description(request)) {
    auto info = co_await deps_.cluster.describe_when_known(request.ns, request.digest);
    if (info) {
      if (info->swarm() == request.digest && !info->growth) deps_.named.record(request.ns, request.digest, {});
      request.info = *std::move(info);
    } else if (!request.info) {  // Metainfo without piece hashes is better than none.
      co_return std::unexpected(std::move(info).error());
    }
  }
  request.is_described = true;
  co_return Result<>();
}

bool Providers::needs_description(const BlobRequest& request) const {
  return !request.is_described && (!request.info || (!request.info->is_hashed() && !is_small(request)));
}

bool Providers::is_small(const BlobRequest& request) const {
  return goes_direct() && request.info->metainfo.length <= direct_max_ && request.info->swarm() == request.digest &&
         !deps_.storage.has_part(request.digest);
}

}  // namespace kraken::agent
