#include "src/node/catalog/ownership.h"

#include <algorithm>

#include "src/net/each.h"
#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/metadata/lost.h"
#include "src/node/metadata/pages.h"
#include "src/node/metadata/tag_history.h"

namespace kraken::catalog {
namespace {

constexpr std::size_t kPartsAtOnce = 4;
constexpr std::size_t kCountedMax = 1'000'000;  // Beyond that, a shared layer may be counted again.

net::Task<bool> has_blobs(metadata::Client& client, Repository repository, std::vector<Digest> digests) {
  for (const Digest& digest : digests) {
    KR_CO_TRY(const auto found, co_await client.blobs.get_in(repository, digest));
    if (!found.readable() || metadata::is_lost(*found.row)) co_return false;
  }
  co_return true;
}

}  // namespace

net::Task<> Copier::fetch(Repository from, Repository to, Descriptor blob) {
  // A blob that another repository brought is not yet this one's, and only the upstream can grant it.
  KR_CO_TRY(const auto found, co_await catalog_.metadata().blobs.get_in(from, blob.digest));
  if (found.readable() && metadata::is_secured(*found.row, "")) co_return Result<>();
  if (catalog_.importer() == nullptr) co_return fail(Code::kNotFound, "blob {} not found", blob.digest);
  if (QuotaPort* const quota = catalog_.quota_of(to); quota != nullptr && !found.readable())
    KR_CO_CHECK(co_await quota->admit_body(to, blob.size));
  for (;;) {
    const auto fetched = co_await catalog_.importer()->blob(from, blob.digest);
    if (fetched || fetched.error().code != Code::kPending) co_return fetched;  // A download that stalls fails.
  }
}

net::Task<> Copier::copy_part(const Repository& from, const ManifestPush& whole, Descriptor part, int depth) {
  const Repository& to = whole.repository;
  if (!part.is_child()) {
    // Repositories that share a layer wait for one download. Its result says nothing about the others' access.
    const auto shared = co_await fetches_.run(part.digest, fetch(from, to, part));
    if (!shared && shared.error().code == Code::kCancelled) co_return shared;
    co_return co_await fetch(from, to, part);
  }
  if (catalog_.allows_sparse_indexes(to)) {
    const auto body = co_await catalog_.read_body(from, part.digest);
    if (!body && body.error().code == Code::kNotFound && !body.error().is_refusal()) co_return Result<>();
  }
  ManifestPush child{.repository = to, .manifest = part.digest, .request = whole.request};
  KR_CO_CHECK(co_await copy_at(from, std::move(child), depth + 1));
  co_return Result<>();
}

net::Task<Written> Copier::copy_at(Repository from, ManifestPush push, int depth) {
  if (depth > kIndexDepthMax)
    co_return fail(Code::kInvalidArgument, "indexes are nested deeper than {}", kIndexDepthMax);
  KR_CO_TRY(std::string text, co_await catalog_.read_body(from, push.manifest));
  KR_CO_TRY(Manifest manifest, Manifest::parse(text, ""));
  KR_CO_TRY(const auto unknown, co_await translate(catalog_, push.repository, manifest.references));
  if (!unknown.empty())
    co_return fail(Code::kNotFound, "an upstream's blobs cannot be fetched by SHA-512; push this image instead");
  const std::vector<Descriptor> parts = manifest.references;
  const auto copy_one = [&](std::size_t i) { return copy_part(from, push, parts[i], depth); };
  KR_CO_CHECK(co_await net::for_each_index(parts.size(), kPartsAtOnce, copy_one));

  push.sent = SentManifest{std::move(text), std::move(manifest)};
  push.has_its_blobs = true;
  KR_CO_TRY(Written written, co_await catalog_.put(std::move(push)));
  if (written.what == Written::What::kReferencesMissing)
    co_return fail(Code::kUnavailable, "{} was evicted during the copy; try again", written.missing.front().str());
  if (!written.lost()) count(parts);
  co_return written;
}

void Copier::count(const std::vector<Descriptor>& parts) {
  if (counted_.size() >= kCountedMax) counted_.clear();
  for (const Descriptor& part : parts)
    if (!part.is_child() && counted_.insert(part.digest).second) bytes_ += part.size;
}

net::Task<> keep_cached(Catalog& catalog, Repository repository, Digest manifest, RequestInfo request) {
  if (!catalog.check_writable(repository)) co_return Result<>();
  Copier copier(catalog);
  ManifestPush push{.repository = repository, .manifest = manifest, .request = std::move(request)};
  KR_CO_CHECK(co_await copier.copy(std::move(repository), std::move(push)));
  co_return Result<>();
}

net::Task<std::vector<Digest>> owned_manifests(Catalog& catalog, Repository repository, Digest root) {
  KR_CO_TRY(auto parts, co_await metadata::known_parts_of(catalog.metadata(), repository, root));
  std::vector<Digest> manifests;
  for (const auto& part : parts.manifests) {
    if (part.row.provenance.is_cached()) co_return std::vector<Digest>();
    manifests.push_back(part.digest);
    parts.blobs.push_back(part.digest);
  }
  KR_CO_TRY(const bool is_whole, co_await has_blobs(catalog.metadata(), repository, std::move(parts.blobs)));
  if (!is_whole) manifests.clear();
  co_return manifests;
}

net::Task<std::vector<state::ManifestUse>> cached_images(metadata::Client& client, Repository repository) {
  std::vector<state::ManifestUse> all;
  const state::ListManifests first{.after = state::NamedManifest{repository, Digest()}};
  metadata::Pages pages(client, client.shards().of(repository), first, Read::kLinearizable);
  while (pages.has_next() && pages.query().after->repository == repository) {
    KR_CO_TRY(auto page, co_await pages.next());
    for (state::ManifestUse& use : page.manifests)
      if (use.name.repository == repository) all.push_back(std::move(use));
  }
  co_return all;
}

net::Task<bool> is_owned(metadata::Client& client, Repository repository, Digest manifest) {
  KR_CO_TRY(const auto found, co_await client.manifests.get(std::move(repository), manifest));
  co_return found.row && !found.row->provenance.is_cached();
}

net::Task<std::optional<Digest>> last_owned(metadata::Client& client, QualifiedTag name) {
  KR_CO_TRY(const auto history, co_await metadata::recorded_history(client, name));
  for (const metadata::TagEvent& event : history.events) {
    if (!event.digest || event.change.action != TagAction::kImport) break;
    KR_CO_TRY(const bool is_own, co_await is_owned(client, name.repository, *event.digest));
    if (is_own) co_return event.digest;
  }
  co_return std::nullopt;
}

net::Task<bool> is_stranded(const Catalog& catalog, Repository repository, Digest root) {
  metadata::Client& client = catalog.metadata();
  KR_CO_TRY(const auto parts, co_await metadata::known_parts_of(client, repository, root));
  if (parts.manifests.empty()) co_return false;
  const ManifestRow& top = parts.manifests.front().row;
  if (!top.provenance.is_cached() || top.references.empty()) co_return false;
  // Agents read a platform's manifest as a blob, so one without a row may be whole too.
  std::vector<std::vector<Digest>> platforms;
  for (const Digest& digest : parts.absent) platforms.push_back({digest});
  for (const auto& part : parts.manifests)
    if (!Manifest::is_index_type(part.row.media_type))
      platforms.emplace_back(part.row.references).push_back(part.digest);
  for (std::vector<Digest>& blobs : platforms) {
    KR_CO_TRY(const bool is_whole, co_await has_blobs(client, repository, std::move(blobs)));
    if (is_whole) co_return false;
  }
  co_return true;
}

}  // namespace kraken::catalog
