#include "src/remotes/content.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "src/base/file.h"
#include "src/core/manifest.h"
#include "src/metadata/replicated.h"

namespace kraken::remotes {
namespace {

constexpr std::uint32_t kAttachedTagsMax = 100;

std::unexpected<Error> ours(Error error) {
  if (error.code != Code::kCancelled) error.code = Code::kPending;
  return std::unexpected(std::move(error));
}

}  // namespace

std::optional<Digest> subject_of(const TagName& tag) {
  constexpr std::string_view kPrefix = "sha256-";
  if (!tag.str().starts_with(kPrefix)) return std::nullopt;
  const auto digest = Digest::parse("sha256:" + tag.str().substr(kPrefix.size(), 64));
  return digest ? std::optional(*digest) : std::nullopt;
}

net::Task<std::size_t> Bytes::read(std::span<char> into) {
  if (left_.bytes == 0) {
    auto next = co_await source_->next(into);
    if (!next) co_return ours(std::move(next).error());
    if (next->fd < 0) co_return next->bytes;
    left_ = *next;
  }
  if (left_.bytes == 0) co_return std::size_t{0};
  const std::span<char> part = into.first(std::min<std::uint64_t>(into.size(), left_.bytes));
  auto got = co_await files_.run([this, part] { return file::read_at(left_.fd, part, left_.offset); });
  if (got && *got == 0) got = fail(Code::kCorrupt, "the blob file is shorter than its recorded size");
  if (!got) co_return ours(std::move(got).error());
  left_.offset += *got;
  left_.bytes -= *got;
  co_return got;
}

net::Task<std::optional<metadata::ManifestRow>> Content::manifest(Repository repository, Digest digest) const {
  auto found = co_await metadata_.get_manifest(std::move(repository), digest);
  if (!found) co_return ours(std::move(found).error());
  co_return std::move(found->row);
}

net::Task<std::vector<Digest>> Content::reach(Repository repository, Digest manifest) const {
  std::vector<Digest> layers;
  std::vector<Digest> manifests{manifest};
  std::set<Digest> seen{manifest};
  for (std::size_t next = 0; next < manifests.size(); ++next) {
    KR_CO_TRY(const auto row, co_await this->manifest(repository, manifests[next]));
    if (!row) continue;
    for (const Digest& reference : row->references) {
      if (!seen.insert(reference).second) continue;
      KR_CO_TRY(const auto size, co_await this->size(reference));
      if (!size) continue;  // a platform that was left out on purpose
      (Manifest::is_index_type(row->media_type) ? manifests : layers).push_back(reference);
    }
  }
  std::ranges::copy(manifests.rbegin(), manifests.rend(), std::back_inserter(layers));
  co_return layers;
}

net::Task<std::optional<std::uint64_t>> Content::size(Digest digest) const {
  auto found = co_await blobs_.stat(digest, false);
  if (!found && found.error().code == Code::kNotFound) co_return std::nullopt;
  if (!found) co_return ours(std::move(found).error());
  co_return found->bytes;
}

net::Task<std::shared_ptr<Bytes>> Content::open(Digest digest, std::uint64_t offset, std::uint64_t length) const {
  auto source = co_await blobs_.open(digest, offset, length);
  if (!source) co_return ours(std::move(source).error());
  co_return std::make_shared<Bytes>(*std::move(source), files_);
}

net::Task<std::string> Content::text(Digest digest) const {
  KR_CO_TRY(const auto bytes, co_await size(digest));
  if (!bytes || *bytes > kManifestBytesMax) co_return fail(Code::kPending, "cannot read manifest {}", digest.str());
  KR_CO_TRY(const auto source, co_await open(digest, 0, *bytes));
  std::string text(*bytes, '\0');
  for (std::size_t done = 0; done < text.size();) {
    KR_CO_TRY(const std::size_t got, co_await source->read(std::span(text).subspan(done)));
    if (got == 0) co_return fail(Code::kPending, "manifest {} is truncated", digest.str());
    done += got;
  }
  co_return text;
}

net::Task<std::vector<Value>> Content::attached(Repository repository, Digest subject) const {
  std::vector<Value> all;
  std::optional<Digest> after;
  for (bool more = true; more;) {
    auto page = co_await metadata_.list_referrers(repository, subject, after);
    if (!page) co_return ours(std::move(page).error());
    for (const auto& referrer : page->referrers)
      all.push_back({.repository = repository, .tag = {}, .manifest = referrer.manifest, .version = {}, .subject = {}});
    more = page->more && !page->referrers.empty();
    if (more) after = page->referrers.back().manifest;
  }
  // Tags behind the last possible name before the first of them: no tag has a '~'.
  const std::string prefix = "sha256-" + subject.hex();
  std::string before = prefix;
  --before.back();
  auto tags = co_await metadata_.list_tags(repository, before + '~', kAttachedTagsMax);
  if (!tags) co_return ours(std::move(tags).error());
  for (const auto& named : tags->tags) {
    if (!named.tag.str().starts_with(prefix)) break;
    auto versioned = co_await metadata::versioned_tag(metadata_, repository, named.tag);
    if (!versioned) co_return ours(std::move(versioned).error());
    if (!versioned->row) continue;
    all.push_back({.repository = repository,
                   .tag = named.tag,
                   .manifest = versioned->row->digest,
                   .version = std::move(versioned->version),
                   .subject = {}});
  }
  co_return all;
}

}  // namespace kraken::remotes
