#include "src/node/catalog/hub/builder.h"

#include <fmt/ranges.h>

#include "src/base/integrity.h"
#include "src/base/log.h"
#include "src/core/artifact/hub_id.h"
#include "src/net/parallel.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/catalog/catalog.h"
#include "src/node/catalog/manifest_push.h"
#include "src/node/metadata/lost.h"
#include "src/registry/hub/names.h"

namespace kraken::hub {
namespace {

constexpr std::uint64_t kPlainFileBytesMax = 64 << 20;  // the hub requires LFS above 10 MB

std::string git_hash_of(const std::string& content) {
  return fmt::format("{:02x}", fmt::join(sha1(fmt::format("blob {}{}{}", content.size(), '\0', content)), ""));
}

net::Task<std::size_t> read_from(std::string_view& rest, std::span<char> into) {
  const std::size_t bytes = rest.copy(into.data(), into.size());
  rest.remove_prefix(bytes);
  co_return bytes;
}

}  // namespace

net::Task<artifact::Files> Builder::list(backend::HubClient& hub, backend::HubRevision revision,
                                         std::size_t count_max) {
  KR_CO_TRY(const auto slot, co_await lists_.take());
  KR_CO_TRY(auto listed, co_await hub.list(revision, count_max));
  if (listed.size() > count_max)
    co_return fail(Code::kTooLarge, "too many files: {} has more than {}", revision.id, count_max);
  co_return co_await pool_.run([&]() -> Result<artifact::Files> {
    artifact::Files content{.revision = revision.commit, .hub_id = revision.id};
    Result<> last_invalid;
    for (backend::HubFile& file : listed) {
      if (!file.digest && !is_commit(file.git_hash))
        return fail(Code::kProtocol, "the hub lists a file without a hash");
      if (auto valid = artifact::check_path(file.path); !valid) {
        last_invalid = std::move(valid);
        continue;
      }
      content.files.push_back(
          {std::move(file.path), file.digest.value_or(Digest()), file.bytes, false, file.digest ? "" : file.git_hash});
    }
    if (!last_invalid)
      log::warn("hub.files_left_out", "id={} count={} error={:?}", revision.id, listed.size() - content.files.size(),
                last_invalid.error().detail);
    if (!content.files.empty()) return content;
    KR_CHECK(last_invalid);
    return fail(Code::kInvalidArgument, "{} has no files", revision.id);
  });
}

net::Task<Digest> Builder::build(backend::HubClient& hub, QualifiedTag name, artifact::Files content) {
  KR_CO_TRY(const auto slot, co_await builds_.take());
  Job job{hub, std::move(name.repository), std::move(name.tag), {content.hub_id, content.revision}};
  if (content.hub_part == Part::kListing) {
    KR_CO_TRY(const std::string text, co_await pool_.run([&] { return format_listing(std::move(content.files)); }));
    KR_CO_TRY(const Digest digest, co_await pool_.run([&]() -> Result<Digest> { return Digest::of(text); }));
    KR_CO_CHECK(co_await store(job.repository, digest, text));
    content.files = {{"files.txt", digest, text.size()}};
  }
  const bool is_model = content.hub_part.empty() && artifact::hub_type_of(content.hub_id).empty();
  const auto pack = [&] { return artifact::pack(content, is_model ? content.hub_id : ""); };
  KR_CO_CHECK(co_await pool_.run(pack));  // the limits, before any file is fetched

  std::vector<net::Task<>> fetches;
  for (artifact::File& file : content.files) {
    if (file.git_hash.empty()) continue;
    if (file.bytes > kPlainFileBytesMax)
      co_return fail(Code::kTooLarge, "{} has a file of more than 64 MiB outside LFS", content.hub_id);
    fetches.push_back(fill_digest(job, file));
  }
  for (const auto& fetched : co_await net::parallel(std::move(fetches), backend::Slots::kUsual)) KR_CO_CHECK(fetched);
  KR_CO_TRY(auto packed, co_await pool_.run(pack));
  co_return co_await commit(job, std::move(packed));
}

net::Task<> Builder::fill_digest(Job& job, artifact::File& file) {
  KR_CO_CHECK(job.result);
  auto fetched = co_await fetch(job, file);
  // The hub has just listed the file, so this must not look like an absent repository.
  if (!fetched && fetched.error().code == Code::kNotFound) fetched.error().code = Code::kProtocol;
  if (!fetched && job.result) job.result = std::unexpected(fetched.error());
  file.digest = fetched.value_or(Digest());
  co_return job.result;
}

net::Task<Digest> Builder::fetch(Job& job, const artifact::File& file) {
  KR_CO_TRY(const auto slot, co_await downloads_.take());
  const std::string key = Digest::of(file.git_hash + " " + job.repository.str()).hex();
  if (const auto known = stored_.find(key, system_clock().wall())) {
    const auto row = co_await metadata_.blobs.touch_in(job.repository, *known);
    if (row && !metadata::is_lost(*row)) co_return *known;
  }
  KR_CO_TRY(auto response, co_await job.hub.download(job.revision, file.path));
  KR_CO_TRY(const std::string content, co_await response.read_all(kPlainFileBytesMax));
  const auto verify = [&]() -> Result<Digest> {
    if (content.size() == file.bytes && git_hash_of(content) == file.git_hash) return Digest::of(content);
    integrity_failures("backend").add();
    return fail(Code::kDigestMismatch, "the hub's {}/{} does not match its git hash", job.revision.id, file.path);
  };
  KR_CO_TRY(const Digest digest, co_await pool_.run(verify));
  KR_CO_CHECK(co_await store(job.repository, digest, content));
  // Makes it evictable. Refused if a pushed manifest references the blob.
  KR_CO_CHECK(co_await metadata_.propose(metadata::state::Backed{digest, std::string(metadata::state::kCacheMarker)}));
  stored_.add(key, digest, WallTime::max(), system_clock().wall());
  co_return digest;
}

net::Task<> Builder::store(Repository repository, Digest digest, std::string_view content) {
  const std::uint64_t bytes = content.size();
  const blobs::UploadHints hints{
      .digest = digest, .bytes = bytes, .reserve = blob::Reserve::kHalf, .repository = std::move(repository)};
  KR_CO_TRY(const UploadId id, co_await blobs_.uploads.start_upload(hints));
  const auto body = [&content](std::span<char> into) { return read_from(content, into); };
  if (const auto appended = co_await blobs_.uploads.append(id, 0, bytes, body); !appended) {
    (void)co_await blobs_.uploads.cancel_upload(id);  // otherwise it expires
    co_return std::unexpected(appended.error());
  }
  KR_CO_CHECK(co_await blobs_.uploads.commit(id, digest));
  co_return Result<>();
}

net::Task<Digest> Builder::commit(Job& job, artifact::Packed packed) {
  const Digest digest = Digest::of(packed.manifest);
  KR_CO_CHECK(co_await store(job.repository, Digest::of(packed.config), packed.config));
  KR_CO_CHECK(co_await store(job.repository, digest, packed.manifest));
  KR_CO_TRY(auto manifest, Manifest::parse(packed.manifest, ""));
  auto push = catalog::push_of(job.repository, digest, packed.manifest.size(), std::move(manifest));
  push.provenance = metadata::Provenance{.origin = metadata::Origin::kCached};
  KR_CO_CHECK(co_await catalog::import_manifest(catalog_, push));
  // A refusal is a success: a push or another import came first.
  const metadata::state::Retag tag{.repository = job.repository,
                                   .tags = {job.tag},
                                   .manifest = digest,
                                   .expect = metadata::Expectation::absent(),
                                   .tasks = {},
                                   .provenance = *push.provenance,
                                   .change = metadata_.tag_change(TagAction::kImport)};
  KR_CO_CHECK(co_await metadata_.propose(tag));
  log::info("hub.imported", "repository={} commit={} manifest={}", job.repository, job.tag, digest);
  co_return digest;
}

}  // namespace kraken::hub
