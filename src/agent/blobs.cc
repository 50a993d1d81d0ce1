#include "src/agent/blobs.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "src/base/file.h"
#include "src/base/log.h"
#include "src/core/manifest_json.h"
#include "src/net/deadline.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

/// For a manifest that no node gives: its few bytes come from a neighbour at once or not at all.
constexpr Duration kNeighboursPatience = 3s;
/// The same where neighbours are all that is known.
constexpr Duration kSwarmPatience = 1min;
/// Until the cluster has committed what it has just given.
constexpr Duration kMetainfoMax = 1min;
constexpr std::size_t kReadBytes = 256 * 1024;

bool names_its_type(const std::string& manifest) {
  const auto json = parse_manifest_json(manifest).value_or(nullptr);
  const auto type = json.find("mediaType");
  return type != json.end() && type->is_string() && !type->get_ref<const std::string&>().empty();
}

}  // namespace

net::Task<OpenBlob> Blobs::open_coming(std::string ns, Digest digest) {
  KR_CO_TRY(auto response, co_await cluster_.coming(std::move(ns), digest));
  co_return co_await open_answer(digest, std::move(response));
}

net::Task<OpenBlob> Blobs::open_named(std::string ns, Digest digest) {
  KR_CO_CHECK(co_await check_name(ns, digest));
  co_return co_await open_blob(std::move(ns), digest);
}

net::Task<OpenBlob> Blobs::open_arriving(std::string ns, Digest digest) {
  auto response = co_await cluster_.arriving(http::Method::kGet, ns, digest);
  if (response) co_return co_await open_answer(digest, *std::move(response));
  if (response.error().code == Code::kPending) KR_CO_CHECK(co_await cluster_.metainfo_after_push(ns, digest));
  co_return co_await open_named(std::move(ns), digest);  // a push may also have ended a moment ago
}

net::Task<OpenBlob> Blobs::open_answer(Digest digest, http::ClientResponse response) {
  auto file = co_await storage_.begin(response.content_length.value_or(0));
  if (!file) log::info("agent.not_kept", "digest={} error={}", digest.str(), file.error().to_string());
  co_return OpenBlob{.coming = std::make_unique<Coming>(std::move(response), file ? *std::move(file) : nullptr)};
}

void Blobs::keep(std::string ns, Digest digest, std::shared_ptr<Incoming> file) {
  if (file != nullptr) scope_.spawn("agent.keep", keep_now(std::move(ns), digest, std::move(file)));
}

net::Task<void> Blobs::keep_now(std::string ns, Digest digest, std::shared_ptr<Incoming> file) {
  auto metainfo = co_await net::with_deadline(kMetainfoMax, cluster_.metainfo_after_push(ns, digest));
  if (!metainfo && metainfo.error().code == Code::kNotFound) co_return Result<>();  // its push failed
  if (!metainfo) log::info("agent.kept_for_itself", "digest={} error={}", digest.str(), metainfo.error().to_string());
  KR_CO_CHECK(co_await file->keep(digest, metainfo ? std::make_shared<const MetaInfo>(*std::move(metainfo)) : nullptr));
  if (metainfo) KR_CO_CHECK(co_await scheduler_.download(std::move(ns), digest));  // neighbours hear of it
  co_return Result<>();
}

net::Task<std::optional<OpenBlob>> Blobs::open_here(Digest digest) {
  KR_CO_TRY(auto small, co_await small_.find(digest));
  if (small) co_return OpenBlob{.small = std::move(small)};
  KR_CO_TRY(auto cached, co_await storage_.open_cached(digest));
  if (cached) co_return OpenBlob{.cached = std::move(cached)};
  co_return std::nullopt;
}

net::Task<OpenBlob> Blobs::open_blob(std::string ns, Digest digest) {
  KR_CO_TRY(auto metainfo, co_await images_.take(ns, digest));
  KR_CO_TRY(auto here, co_await open_here(digest));
  if (here) co_return *std::move(here);
  if (goes_direct() && !storage_.has_part(digest)) {
    if (!metainfo) {
      KR_CO_TRY(metainfo, co_await cluster_.metainfo_now(ns, digest));
    }
    if (!metainfo) {
      auto coming = co_await open_coming(ns, digest);
      if (coming || coming.error().code != Code::kPending) co_return coming;
      KR_CO_TRY(metainfo, co_await cluster_.metainfo(ns, digest));
    }
    if (metainfo->length <= direct_max_ && metainfo->digest == digest) {
      auto known = std::make_shared<const MetaInfo>(*metainfo);
      auto fetched = co_await small_.fetch(ns, digest, direct_max_, known);
      if (fetched) co_return OpenBlob{.small = *std::move(fetched)};
      log::debug("agent.direct_failed", "digest={} error={}", digest.str(), fetched.error().to_string());
    }
  }
  auto download = co_await scheduler_.download(ns, digest, std::move(metainfo));
  if (!download && download.error().code == Code::kDiskFull && cluster_.knows_origins()) co_return co_await pass_through(ns, digest);
  if (!download) co_return std::unexpected(std::move(download).error());
  co_return OpenBlob{.download = *std::move(download)};
}

net::Task<OpenBlob> Blobs::open_whole(std::string ns, Digest digest) {
  KR_CO_CHECK(co_await cluster_.metainfo_after_push(ns, digest));
  co_return co_await open_blob(std::move(ns), digest);
}

net::Task<OpenBlob> Blobs::pass_through(std::string ns, Digest digest) {
  if (!cluster_.knows_origins()) co_return fail(Code::kDiskFull, "not enough space on the agent's disk for {}; free disk space, or set cluster.hosts to stream the blob from a node", digest.str());
  KR_CO_TRY(auto metainfo, co_await cluster_.metainfo(ns, digest));
  KR_CO_CHECK(metainfo.check());
  if (metainfo.digest != digest) co_return fail(Code::kProtocol, "requested metainfo for {}, but the tracker returned metainfo for {}", digest.str(), metainfo.digest.str());
  passed_total_.add();
  log::info("agent.passing_through", "digest={} bytes={} not enough disk space to cache the blob", digest.str(), metainfo.length);
  co_return OpenBlob{.passing = std::make_unique<PassThrough>(cluster_, passing_, std::move(ns), std::move(metainfo))};
}

net::Task<std::unique_ptr<registry::BlobSource>> Blobs::fetch(std::string ns, Digest digest, Duration patience) {
  for (int attempt = 0;; ++attempt) {
    KR_CO_TRY(auto blob, co_await open_blob(ns, digest));
    if (blob.download) {
      auto done = co_await blob.download->wait_complete(patience);
      const Code code = done ? Code::kInternal : done.error().code;
      if ((code == Code::kDigestMismatch || code == Code::kCorrupt) && attempt == 0) continue;
      if (code == Code::kDiskFull) {
        KR_CO_TRY(blob, co_await pass_through(ns, digest));
      } else if (!done) {
        co_return std::unexpected(std::move(done).error());
      }
    }
    co_return std::make_unique<BlobStream>(*this, std::move(ns), digest, std::move(blob));
  }
}

net::Task<void> Blobs::cache(std::string ns, Digest digest) {
  if (!storage_.cached_bytes(digest)) KR_CO_CHECK(co_await cluster_.metainfo(ns, digest));  // waits for a backend
  KR_CO_CHECK(co_await fetch(std::move(ns), digest));
  KR_CO_CHECK(co_await small_.wait_kept(digest));
  if (!storage_.cached_bytes(digest)) co_return fail(Code::kDiskFull, "blob {} does not fit in the agent's cache", digest.str());
  co_return Result<>{};
}

net::Task<void> Blobs::check_holders(std::string ns, Digest digest) {
  if (!cluster_.knows_origins()) co_return Result<>{};
  const MonotonicTime heard = cluster_.heard();
  const auto byte = co_await cluster_.part(std::move(ns), digest, 0, 1, 0);
  // Nodes that are away say nothing about it: then neighbours are worth the wait.
  if (byte || cluster_.heard() == heard) co_return Result<>{};
  co_return fail(Code::kUnavailable, "no peer serves {}, and the nodes no longer have it: {}", digest.str(), byte.error().detail);
}

net::Task<void> Blobs::remove_blob(Digest digest) {
  KR_CO_CHECK(co_await small_.wait_kept(digest));
  KR_CO_CHECK(co_await scheduler_.remove(digest));
  co_return co_await storage_.remove(digest);
}

net::Task<std::uint64_t> Blobs::stat(Repository repository, Digest digest) {
  KR_CO_CHECK(co_await check_name(repository.str(), digest));
  if (const auto bytes = storage_.cached_bytes(digest)) co_return *bytes;
  KR_CO_TRY(const auto metainfo, co_await cluster_.metainfo(repository.str(), digest));
  co_return metainfo.length;
}

net::Task<std::unique_ptr<registry::BlobSource>> Blobs::open(Repository repository, Digest digest) {
  const MonotonicTime start = system_clock().monotonic();
  const bool is_cached = storage_.cached_bytes(digest).has_value();
  auto blob = co_await open_named(repository.str(), digest);
  if (!blob && blob.error().code == Code::kNotFound) blob = co_await open_arriving(repository.str(), digest);
  if (!blob) {
    pulls_.record_failure(digest, start, blob.error());
    co_return std::unexpected(std::move(blob).error());
  }
  co_return pulls_.track(digest, start, is_cached, std::make_unique<BlobStream>(*this, repository.str(), digest, *std::move(blob)));
}

net::Task<std::string> Blobs::read_all(std::unique_ptr<registry::BlobSource> source, std::uint64_t bytes_max) {
  if (source->bytes() > bytes_max) co_return fail(Code::kTooLarge, "blob is too large: {} bytes (limit {})", source->bytes(), bytes_max);
  std::string content(static_cast<std::size_t>(source->bytes()), '\0');
  for (std::span<char> rest(content); !rest.empty();) {
    KR_CO_TRY(const auto slice, co_await source->next(rest.first(std::min(rest.size(), kReadBytes))));
    const auto bytes = static_cast<std::size_t>(slice.bytes);
    // What is given as a file's is in the page cache.
    if (slice.fd >= 0) {
      KR_CO_TRY(const auto read, file::read_at(slice.fd, rest.first(bytes), slice.offset));
      if (read != bytes) co_return fail(Code::kCorrupt, "the cached file is truncated");
    }
    rest = rest.subspan(bytes);
  }
  co_return content;
}

net::Task<std::string> Blobs::read(Repository repository, Digest digest, std::uint64_t bytes_max) {
  KR_CO_CHECK(co_await check_name(repository.str(), digest));
  KR_CO_TRY(auto here, co_await open_here(digest));
  if (here) {
    auto source = std::make_unique<BlobStream>(*this, repository.str(), digest, *std::move(here));
    co_return co_await read_all(std::move(source), bytes_max);
  }
  Duration patience = kSwarmPatience;
  if (goes_direct()) {
    // A manifest is small: straight from a holder, without asking for its metainfo first.
    auto fetched = co_await small_.fetch(repository.str(), digest, bytes_max, nullptr);
    if (!fetched && (fetched.error().code == Code::kNotFound || fetched.error().code == Code::kTooLarge)) co_return std::unexpected(fetched.error());
    if (fetched) co_return **fetched;
    patience = kNeighboursPatience;
  }
  auto source = co_await fetch(repository.str(), digest, patience);
  if (!source && source.error().code == Code::kDeadlineExceeded) co_return fail(Code::kUnavailable, "timed out fetching {} from nodes and peers", digest.str());
  if (!source) co_return std::unexpected(std::move(source).error());
  co_return co_await read_all(*std::move(source), bytes_max);
}

net::Task<registry::ManifestContent> Blobs::get(Repository repository, registry::Reference reference) {
  TagLookup::Found found;
  const auto* tag = std::get_if<TagName>(&reference);
  if (tag != nullptr) {
    const QualifiedTag name{repository, *tag};
    KR_CO_TRY(found, co_await tags_.find(name, goes_direct() ? TagLookup::Want::kManifestToo : TagLookup::Want::kDigest));
    if (!found.manifest.empty()) small_.take(found.digest, std::move(found.manifest));
  } else {
    found.digest = std::get<Digest>(reference);
    KR_CO_CHECK(co_await names_.check(repository, found.digest));
  }
  auto content = co_await content_of(repository, found, tag != nullptr);
  if (content || !found.stale) co_return content;
  // The tag may have moved away from a manifest that has been deleted since.
  const QualifiedTag name{repository, *tag};
  KR_CO_TRY(found, co_await tags_.find_strict(name));
  co_return co_await content_of(std::move(repository), std::move(found), true);
}

net::Task<registry::ManifestContent> Blobs::get_stale(Repository repository, TagName tag) {
  const QualifiedTag name{repository, std::move(tag)};
  KR_CO_TRY(auto found, co_await tags_.find_stale(name));
  auto getting = content_of(std::move(repository), std::move(found), true);
  co_return co_await std::move(getting);
}

net::Task<registry::ManifestContent> Blobs::content_of(Repository repository, TagLookup::Found found, bool tagged) {
  const Digest digest = found.digest;
  const bool is_new = !storage_.cached_bytes(digest);
  auto body = co_await read(repository, digest, kManifestBytesMax);
  // What a tag names exists, so a blob that is not there is trouble, and never a 404.
  if (!body && tagged && body.error().code == Code::kNotFound) body.error().code = Code::kUnavailable;
  if (!body) co_return std::unexpected(std::move(body).error());
  // By digest anything may be asked for here; what is no manifest is unknown as one.
  auto manifest = Manifest::parse(*body, "");
  if (!manifest) co_return fail(Code::kNotFound, "{} is not a manifest: {}", digest.str(), manifest.error().detail);
  if (is_new && !found.stale && goes_direct()) images_.begin(repository.str(), *manifest, direct_max_);
  if (tagged && !found.stale) names_.confirm(repository, digest);
  names_.add_children(repository, digest, *manifest);
  std::string type = std::move(manifest->media_type);
  if (!names_its_type(*body)) {
    auto asking = names_.type(std::move(repository), digest, std::move(type));
    KR_CO_TRY(type, co_await std::move(asking));
  }
  co_return registry::ManifestContent{digest, std::move(type), *std::move(body), 0, found.stale, std::move(found.pushed_as)};
}

net::Task<registry::PutOutcome> Blobs::put(registry::ManifestPut) {
  co_return fail(Code::kUnsupported, "agents only serve pulls; push to a cluster node");
}

net::Task<registry::RemoveOutcome> Blobs::remove(Repository, registry::Reference, registry::Precondition, RequestInfo) {
  co_return fail(Code::kUnsupported, "agents only serve pulls; send the delete to a cluster node");
}

net::Task<registry::Page> Blobs::list(Repository repository, std::string after, std::size_t count) {
  return tags_.tags(std::move(repository), std::move(after), count);
}

net::Task<registry::Page> Blobs::catalog(std::string after, std::size_t count) {
  return tags_.catalog(std::move(after), count);
}

}  // namespace kraken::agent
