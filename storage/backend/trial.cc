#include "storage/backend/trial.h"

#include <sys/mman.h>

#include <vector>

#include "src/base/file.h"
#include "src/base/rng.h"
#include "src/base/text.h"
#include "src/core/manifest.h"
#include "storage/backend/backends.h"
#include "storage/backend/registry/registry.h"

namespace kraken::backend {
namespace {

/// What nobody else has.
struct Sample {
  std::string key;
  std::string content;
  bool is_blob = false;
};

std::vector<Sample> samples_for(const Place& place) {
  const Repository repository = Repository::parse("kraken/check").value();
  const std::string word = fmt::format("t{:016x}", random_seed());
  const Digest digest = Digest::of(word);
  std::vector<Sample> out;
  if (place.keeps_blobs)
    out.push_back({.key = place.layout.blob(repository.str(), digest), .content = word, .is_blob = true});
  if (place.keeps_tags)
    out.push_back({.key = place.layout.tag(repository, TagName::parse(word).value()), .content = digest.str()});
  return out;
}

net::Task<void> write_sample(Backend& backend, Sample sample) {
  if (!sample.is_blob) co_return co_await backend.put(sample.key, sample.content);
  const UniqueFd fd(::memfd_create("kraken-check", MFD_CLOEXEC));
  KR_CO_CHECK(file::write_at(fd.get(), sample.content, 0));
  const File file{.fd = fd.get(), .bytes = sample.content.size(), .digest = Digest::of(sample.content)};
  co_return co_await backend.write(sample.key, file);
}

net::Task<void> read_back(Backend& backend, Sample sample) {
  constexpr std::size_t kBytesMax = 256;
  KR_CO_TRY(const std::string read, co_await backend.read_small(sample.key, kBytesMax));
  if (read != sample.content)
    co_return fail(Code::kCorrupt, "the test object was read back with different content: \"{}\"", read);
  co_return Result<>();
}

/// Whether it can be deleted there.
net::Task<bool> try_sample(Backend& backend, Sample sample) {
  const std::string_view what = sample.is_blob ? "a blob" : "a tag";
  const auto before = co_await backend.stat(sample.key);
  if (!before && before.error().code != Code::kNotFound)
    co_return std::unexpected(Error(before.error()).within("reading"));
  auto written = co_await write_sample(backend, sample);
  if (!written) co_return std::unexpected(std::move(written).error().within(fmt::format("writing {}", what)));
  auto read = co_await read_back(backend, sample);
  auto removed = co_await backend.remove(sample.key);
  if (!read) co_return std::unexpected(std::move(read).error().within(fmt::format("reading back {}", what)));
  if (removed) co_return true;
  if (removed.error().code == Code::kUnsupported) co_return false;
  co_return std::unexpected(std::move(removed).error().within(fmt::format("deleting {}", what)));
}

/// A lookup that finds nothing does not show that a registry has answered it, or that it would serve anything.
net::Task<void> try_registry(RegistryClient& client, Result<Object> absent) {
  const RegistryClient::Options& options = client.options();
  KR_CO_TRY(const auto greeting, co_await client.greet());
  if (greeting.status == 404 || absent)
    co_return fail(Code::kProtocol,
                   "{} has no registry API at {}/v2/; if that is below a path, give the mirror a `url` with the path",
                   options.address.host, options.api_path);
  const bool wants_password = greeting.status == 401 && absent.error().is_refusal() &&
                              !lower_case(greeting.headers.get("WWW-Authenticate").value_or("")).contains("bearer");
  if (wants_password && options.credentials.empty() && !options.secrets)
    co_return fail(Code::kDenied,
                   "{} requires a username and password; add an account to its entry, or test a public image with "
                   "--image",
                   options.address.host);
  co_return Result<>();
}

/// It says "not found" of what is not there, or that nobody without a login may know.
net::Task<std::string> try_upstream(const Place& place) {
  KR_CO_CHECK(co_await place.backend->check_login());
  const auto found = co_await place.backend->stat(place.absent_key());
  const bool is_denied = !found && found.error().code == Code::kDenied;
  if (!found && !is_denied && found.error().code != Code::kNotFound) co_return std::unexpected(found.error());
  if (Registry* const registry = place.backend->registry())
    KR_CO_CHECK(co_await try_registry(registry->client(), found));
  if (is_denied) co_return "reachable, but denies requests for missing objects: " + found.error().detail;
  co_return "good; read-only";
}

/// The last layer of the image, or of an index's first platform.
net::Task<Descriptor> find_layer(const Place& place, Repository repository, Digest digest) {
  for (int depth = 0; depth <= kIndexDepthMax; ++depth) {
    const std::string key = place.layout.blob(repository.str(), digest);
    if (Registry* const registry = place.backend->registry()) registry->expect_manifest(key);
    KR_CO_TRY(const std::string body, co_await place.backend->read_small(key, kManifestBytesMax));
    if (Digest::of(body) != digest) co_return fail(Code::kDigestMismatch, "it does not match {}", digest);
    KR_CO_TRY(const Manifest manifest, Manifest::parse(body, ""));
    if (manifest.references.empty()) break;
    if (!manifest.references.front().is_child()) co_return manifest.references.back();
    digest = manifest.references.front().digest;
  }
  co_return fail(Code::kInvalidArgument, "it leads to no layer; name another image");
}

net::Task<void> read_start(Backend& backend, std::string key) {
  KR_CO_TRY(const auto download, co_await backend.open(std::move(key), 0));
  std::vector<char> start(1024);
  KR_CO_CHECK(co_await download->read(start));
  co_return Result<>();
}

}  // namespace

net::Task<std::string> try_image(const Backends& backends, QualifiedTag image) {
  const Place* const of_tag = backends.for_tag(image.repository, image.tag);
  const Place* const of_blobs = backends.for_blobs(image.repository.str());
  if (of_tag == nullptr || of_blobs == nullptr)
    co_return fail(Code::kNotFound, "no mirror or backend covers this name");
  const auto digest = co_await of_tag->tag(image.repository, image.tag);
  if (!digest) co_return std::unexpected(digest.error().within("reading the tag"));
  const auto layer = co_await find_layer(*of_blobs, image.repository, *digest);
  if (!layer) co_return std::unexpected(layer.error().within("reading the manifest"));
  const auto read =
      co_await read_start(*of_blobs->backend, of_blobs->layout.blob(image.repository.str(), layer->digest));
  if (!read) co_return std::unexpected(read.error().within("reading a layer"));
  co_return "good; read the manifest and the start of a layer";
}

net::Task<std::string> try_out(const Place& place) {
  if (!place.is_written) co_return co_await try_upstream(place);
  for (const Sample& sample : samples_for(place)) {
    KR_CO_TRY(const bool is_deleted, co_await try_sample(*place.backend, sample));
    if (!is_deleted)
      co_return "good; the backend does not support deletion, so deleted tags remain there and are hidden by the cluster";
  }
  co_return "good";
}

}  // namespace kraken::backend
