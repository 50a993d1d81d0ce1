#include "src/node/replication/missing_images.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "src/base/log.h"
#include "src/core/manifest.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/blobs/backends/resumed.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/blobs/upkeep/placement.h"
#include "storage/backend/http_service.h"
#include "storage/backend/text_download.h"

namespace kraken::replication {
namespace {

constexpr std::size_t kBlobsAtOnce = 4;  // of one image
constexpr Duration kQueuedMax = std::chrono::minutes(10);

}  // namespace

/// What the remotes say of one image. Each answers for itself, so that a silent one holds up none that has it.
struct MissingImages::Search {
  explicit Search(std::size_t remotes) : unheard(remotes) {}
  net::Event heard;
  std::size_t unheard;
  std::optional<Image> found;
  std::vector<std::string> lacking;
  std::optional<Error> trouble;  // of one that may have it
};

net::Task<std::string> MissingImages::get(catalog::MissingImages missing) {
  return net::on(loop_.executor(), get_here(std::move(missing)));
}

net::Task<std::string> MissingImages::get_here(catalog::MissingImages missing) {
  std::vector<std::string> remotes = replication_.names();
  std::erase_if(remotes, [&](const std::string& name) {
    const auto remote = replication_.remote(name);
    return remote == nullptr || std::ranges::none_of(missing.references, [&](const std::string& reference) {
             return remote->matches(missing.repository, reference);
           });
  });
  if (remotes.empty()) co_return std::string();
  if (missing.manifests.size() > options_.asked_max)
    co_return fmt::format("too many missing images ({}) to fetch from another cluster", missing.manifests.size());

  std::vector<std::shared_ptr<blobs::Run>> runs;
  for (const Digest& digest : missing.manifests) {
    const std::string name = fmt::format("{}@{}", missing.repository, digest);
    runs.push_back(runs_.start(scope_, name, [this, repository = missing.repository, digest, remotes](auto) {
      return get_one(repository, digest, remotes);
    }));
  }
  std::string why;
  const MonotonicTime until = monotonic_now() + options_.patience;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    blobs::Run& run = *runs[i];
    while (!run.ended) {
      const std::uint64_t seen = run.changed.version();
      if (run.ended) break;
      const auto waited = co_await run.changed.wait(seen, until - monotonic_now());
      if (!waited && waited.error().code == Code::kDeadlineExceeded)
        co_return fail(Code::kUnavailable,
                       "manifest {}, referenced by the index, is still being fetched from another cluster",
                       missing.manifests[i].str());
      KR_CO_CHECK(waited);
    }
    if (run.result) continue;
    const Error& error = run.result.error();
    if (backend::may_pass(error))
      co_return fail(Code::kUnavailable,
                     "manifest {}, referenced by the index, is missing and cannot be fetched from {}",
                     missing.manifests[i].str(), error.detail);
    if (why.empty()) why = error.detail;
  }
  co_return why;
}

net::Task<void> MissingImages::get_one(Repository repository, Digest digest, std::vector<std::string> remotes) {
  const auto place = co_await places_.acquire(kQueuedMax);
  if (!place) co_return std::unexpected(place.error());
  KR_CO_TRY(Image image, co_await find(std::move(repository), digest, std::move(remotes)));
  const std::string remote = image.remote;
  const std::string name = fmt::format("{}@{}", image.repository, digest);
  if (auto taken = co_await take(std::move(image), 1); !taken)
    co_return std::unexpected(std::move(taken).error().within(remote));
  log::info("replication.image_from_remote", "remote={} image={} what=\"referenced by an index\"", remote, name);
  co_return Result<>();
}

net::Task<MissingImages::Image> MissingImages::find(Repository repository, Digest digest,
                                                    std::vector<std::string> remotes) {
  const auto search = std::make_shared<Search>(remotes.size());
  for (const std::string& remote : remotes) scope_.spawn("remotes.ask", ask(search, remote, repository, digest));
  for (;;) {
    const std::uint64_t seen = search->heard.version();
    if (search->found) co_return *std::move(search->found);
    if (search->unheard == 0) break;
    KR_CO_CHECK(co_await search->heard.wait(seen, 2 * options_.answer_max));
  }
  if (search->trouble) co_return std::unexpected(*std::move(search->trouble));
  co_return fail(Code::kNotFound, "{} {} it either", fmt::join(search->lacking, ", "),
                 search->lacking.size() == 1 ? "does not have" : "do not have");
}

net::Task<void> MissingImages::ask(std::shared_ptr<Search> search, std::string remote, Repository repository,
                                   Digest digest) {
  auto image = co_await net::with_deadline(options_.answer_max, read(remote, std::move(repository), digest));
  --search->unheard;
  if (image) {
    if (!search->found) search->found = *std::move(image);
  } else if (image.error().code == Code::kNotFound) {
    search->lacking.push_back(std::move(remote));
  } else if (!search->trouble || backend::may_pass(image.error())) {
    search->trouble = std::move(image).error().within(remote);
  }
  search->heard.notify();
  co_return Result<>();
}

net::Task<MissingImages::Image> MissingImages::read(std::string remote, Repository repository, DigestName name) {
  KR_CO_TRY(const auto lane, replication_.lane(remote));
  KR_CO_TRY(auto download, co_await lane->target().open(repository, name, 0));
  KR_CO_TRY(std::string text, co_await backend::read_small(std::move(download), kManifestBytesMax));
  const DigestName given = name.is_sha512() ? DigestName::sha512_of(text) : DigestName(Digest::of(text));
  if (given != name)
    co_return fail(Code::kDigestMismatch, "digest mismatch in manifest {} received from the remote", name);
  co_return Image{std::move(remote), std::move(repository), std::move(name), std::move(text)};
}

net::Task<void> MissingImages::take(Image image, int depth) {
  KR_CO_TRY(const Manifest manifest, Manifest::parse(image.manifest, ""));
  std::vector<net::Task<void>> blobs;
  for (const Descriptor& reference : manifest.references) {
    const DigestName name = reference.sha512.value_or(reference.digest);
    if (!reference.is_child()) {
      blobs.push_back(take_blob(image.remote, image.repository, name, reference.size));
      continue;
    }
    if (depth > kIndexDepthMax)
      co_return fail(Code::kInvalidArgument, "indexes are nested more than {} levels deep", kIndexDepthMax);
    KR_CO_TRY(Image child, co_await read(image.remote, image.repository, name));
    KR_CO_CHECK(co_await take(std::move(child), depth + 1));
  }
  const auto taken = co_await net::parallel(std::move(blobs), kBlobsAtOnce);
  for (const auto& one : taken) KR_CO_CHECK(Result<>(one));
  const std::uint64_t bytes = image.manifest.size();
  co_return co_await take_blob(std::move(image.remote), std::move(image.repository), std::move(image.name), bytes);
}

net::Task<void> MissingImages::take_blob(std::string remote, Repository repository, DigestName name,
                                         std::uint64_t bytes) {
  if (const auto digest = name.sha256()) {
    KR_CO_TRY(const bool is_here, co_await blobs_.placement.present(*digest));
    const auto mounted = co_await blobs_.placement.mount(repository, *digest, std::nullopt);
    if (is_here && mounted && *mounted) co_return Result<>();
  }
  KR_CO_TRY(const auto lane, replication_.lane(remote));
  const auto body = std::make_shared<blobs::Resumed>(
      [lane, repository, name](std::uint64_t offset) { return lane->target().open(repository, name, offset); });
  // As a client would push it.
  blobs::UploadHints hints{.digest = name.sha256(), .bytes = bytes, .repository = repository};
  hints.sha512 = name.is_sha512();
  KR_CO_TRY(const UploadId id, co_await blobs_.uploads.start_upload(std::move(hints)));
  Result<> stored;
  const auto appended = co_await blobs_.uploads.append(id, std::nullopt, bytes,
                                                       [body](std::span<char> into) { return body->read(into); });
  if (!appended) stored = std::unexpected(appended.error());
  if (stored) {
    if (const auto committed = co_await blobs_.uploads.commit(id, name); !committed)
      stored = std::unexpected(committed.error());
  }
  if (!stored) [[maybe_unused]]
    const auto cancelled = co_await blobs_.uploads.cancel_upload(id);  // it may be gone already
  co_return stored;
}

}  // namespace kraken::replication
