#include "src/node/backup/content.h"

#include <set>

#include "consensus/group/node.h"
#include "src/api/admin.h"
#include "src/node/blobs/backends/reader.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/peers/nodes.h"
#include "src/node/replication/content.h"
#include "storage/backend/backends.h"

namespace kraken::backup {
namespace {

using metadata::ShardId;

bool serves(const group::Node& groups, ShardId shard) {
  const group::ShardStatus status = groups.status(shard);
  return status.local && status.fenced.empty() && (shard == group::kSystemShard || groups.local(shard));
}

net::Task<Part> export_remote(Job& job, std::string label, ShardId shard, Rows which) {
  auto request = api::kBackup.export_shard({shard.value(), std::to_underlying(which)});
  KR_CO_TRY(auto response, co_await job.cluster.nodes.open(std::move(label), std::move(request)));
  co_return co_await spool(job, reader_of(std::move(response)));
}

net::Task<http::BodyReader> download_blob(const backend::Place& place, Digest digest) {
  KR_CO_TRY(auto download, co_await place.backend->open(place.layout.blob("", digest), 0));
  co_return reader_of(std::move(download));
}

/// Feeds an upload, and fails unless the content has exactly the expected size.
struct UploadBody {
  http::BodyReader reader;
  std::uint64_t left;

  net::Task<std::size_t> read(std::span<char> into) {
    if (left == 0) co_return std::size_t{0};
    KR_CO_TRY(const std::size_t bytes, co_await reader(into));
    std::size_t excess = 0;
    if (char byte = 0; bytes == left) {
      KR_CO_TRY(excess, co_await reader(std::span(&byte, 1)));
    }
    if (bytes == 0 || bytes + excess > left) co_return fail(Code::kCorrupt, "the blob has the wrong size");
    left -= bytes;
    co_return bytes;
  }
};

}  // namespace

net::Task<Part> export_local(Job& job, ShardId shard, Rows which) {
  const group::Node& groups = job.cluster.groups;
  const auto unavailable =
      fail(Code::kUnavailable, "{} has no current replica of shard {}", job.cluster.label, shard.value());
  if (!serves(groups, shard)) co_return unavailable;
  // Another node answers the first read if this replica lags.
  KR_CO_TRY(const Duration committed, co_await job.metadata.time(shard, metadata::Read::kLinearizable));
  KR_CO_TRY(const Duration applied, co_await job.metadata.time(shard, metadata::Read::kLocal));
  const auto rows = job.cluster.store.snapshot();
  if (applied < committed || !serves(groups, shard)) co_return unavailable;
  PartWriter writer(job.spool_directory());
  Part part;
  KR_CO_CHECK(co_await job.compute([&]() -> Result<> {
    KR_CHECK(export_rows({*rows, shard, applied, job.metadata.here()}, which, writer));
    KR_TRY(part, writer.finish());
    return {};
  }));
  co_return part;
}

net::Task<> export_anywhere(Job& job, ShardId shard, Rows which, Part& out) {
  if (out) co_return Result<>();
  auto part = co_await export_local(job, shard, which);
  std::vector<std::string> voters = job.cluster.groups.voters(shard);
  std::erase(voters, job.cluster.label);
  // The preferred leader comes last.
  for (; !part && part.error().code != Code::kCancelled && !voters.empty(); voters.pop_back())
    part = co_await export_remote(job, voters.back(), shard, which);
  if (!part) co_return fail(Code::kUnavailable, "cannot read shard {}: {}", shard.value(), part.error().detail);
  out = *part;
  ++job.progress.items;
  co_return Result<>();
}

net::Task<Parts> export_shards(Job& job, Rows which, Parts parts) {
  job.progress = {.phase = "reading shards"};
  const metadata::Shards& shards = job.metadata.shards();
  parts.resize(shards.count());
  KR_CO_CHECK(co_await for_each_index(parts.size(), 4, [&](std::size_t i) {
    return export_anywhere(job, shards.at(static_cast<std::uint32_t>(i)), which, parts[i]);
  }));
  co_return parts;
}

net::Task<http::BodyReader> read_blob(Job& job, Digest digest) {
  KR_CO_TRY(const content::Checked blob, job.cluster.content.check(content::Permit::for_backup(), digest));
  KR_CO_TRY(const auto row, co_await job.cluster.blobs.reader.record(blob));
  std::string why = "no node has it";
  if (!row.holders.empty()) {
    auto source = co_await job.cluster.content.open(
        blob.permit, digest,
        {.from = content::ReadOptions::From::kStored, .consistency = content::Consistency::kStale});
    Result<> ready = source.transform([](const auto&) {});
    if (ready) ready = co_await (*source)->verify();
    if (ready) co_return replication::reader_of(*std::move(source), job.pool);
    if (ready.error().code == Code::kCancelled) co_return std::unexpected(ready.error());
    why = ready.error().detail;
  }
  for (const std::string& name : row.backends) {
    const backend::Place* const place = job.cluster.backends == nullptr ? nullptr : job.cluster.backends->named(name);
    if (place == nullptr || !place->is_written) continue;
    auto opened = co_await download_blob(*place, digest);
    if (opened) co_return opened;
    why += fmt::format("; {}: {}", place->title(), opened.error().detail);
  }
  co_return fail(Code::kUnavailable, "{}", why);
}

net::Task<http::BodyReader> read_blob(Job& job, const BlobRecord& blob) {
  auto opened = co_await read_blob(job, blob.digest);
  if (!opened && opened.error().code == Code::kNotFound && !blob.evicted) co_return opened;  // collected since
  std::set<const backend::Place*> tried{nullptr};
  for (const Repository& repository : blob.repositories) {
    if (opened || opened.error().code == Code::kCancelled || job.cluster.backends == nullptr) break;
    const backend::Place* const place = job.cluster.backends->for_blobs(repository.str());
    if (!tried.insert(place).second || !place->is_written) continue;
    auto download = co_await download_blob(*place, blob.digest);
    if (download || download.error().code == Code::kCancelled) opened = std::move(download);
  }
  co_return opened;
}

net::Task<> upload_blob(Job& job, http::BodyReader content, blobs::UploadHints hints) {
  blobs::Service& blobs = job.cluster.blobs;
  KR_CO_TRY(const UploadId id, co_await blobs.uploads.start_upload(hints));
  UploadBody body{.reader = std::move(content), .left = *hints.bytes};
  const auto appended = co_await blobs.uploads.append(id, std::nullopt, hints.bytes,
                                                      [&body](std::span<char> into) { return body.read(into); });
  Result<bool> committed;
  if (appended) committed = co_await blobs.uploads.commit(id, *hints.digest);
  if (appended && committed) {
    job.progress.bytes += *hints.bytes;
    co_return Result<>();
  }
  std::ignore = co_await blobs.uploads.cancel_upload(id);  // it may have ended already
  co_return std::unexpected(appended ? committed.error() : appended.error());
}

http::BodyReader reader_of(http::ClientResponse response) {
  const auto shared = std::make_shared<http::ClientResponse>(std::move(response));
  return [shared](std::span<char> into) { return shared->read(into); };
}

}  // namespace kraken::backup
