#include "src/remotes/registry_target.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/core/manifest.h"
#include "src/net/parallel.h"

namespace kraken::remotes {
namespace {

constexpr std::size_t kBlobsAtOnce = 4;        // of one image
constexpr int kDepthMax = 2 * kIndexDepthMax;  // indexes in indexes, and what is attached to what is attached
constexpr std::size_t kAnswerBytesMax = 64 << 10;

std::string manifest_target(const Repository& repository, const std::string& reference) {
  return fmt::format("/v2/{}/manifests/{}", repository.str(), reference);
}

}  // namespace

http::ClientRequest RegistryTarget::write(http::Method method, const Value& value) const {
  auto request = request_of(method, manifest_target(value.repository, value.reference()));
  if (!is_kraken()) return request;
  request.headers.set(std::string(kClusterHeader), content_.metadata().here().cluster);
  if (value.version) request.headers.set(std::string(kTagVersionHeader), value.version->str());
  return request;
}

net::Task<bool> RegistryTarget::meet() {
  if (has_met_) co_return false;
  const bool has_to_be_kraken = remote_.settings().type == "kraken";
  KR_CO_TRY(auto answer, co_await server_.greet());
  if (answer.status == 401 && has_to_be_kraken) {  // of whoever stands in front of it
    KR_CO_TRY(answer, co_await server_.ask_well(request_of(http::Method::kGet, "/v2/"), ""));
    KR_CO_CHECK(co_await answer.read_all(kAnswerBytesMax));
  }
  const std::string cluster(answer.headers.first(kClusterHeader));
  const bool is_one = is_cluster_id(cluster);
  if (!is_one && answer.status / 100 == 5)
    co_return fail(Code::kUnavailable, "{} returned HTTP {}", server_.host(), answer.status);
  if (!is_one && has_to_be_kraken)
    co_return fail(Code::kUnsupported,
                   "{} is not a Kraken cluster that supports tag versions; upgrade it, or set the remote's type to "
                   "registry or stock",
                   server_.host());
  if (is_one && cluster == content_.metadata().here().cluster)
    co_return fail(Code::kInvalidArgument, "remote {} is this cluster; a cluster cannot replicate to itself",
                   server_.host());
  has_met_ = true;
  if (is_one) remote_.learn_cluster(cluster);
  co_return is_one;
}

net::Task<void> RegistryTarget::send(Value value) {
  KR_CO_TRY(const bool is_first, co_await meet());
  // It came from there, when nobody here knew yet who that is (Remotes::of).
  if (is_first && value.version && value.version->push.cluster == remote_.cluster()) co_return Result<>();
  if (!value.manifest || value.is_deleted) co_return co_await remove(std::move(value));
  if (value.subject) {
    KR_CO_TRY(const auto there, co_await look_up(value.repository, value.subject->str()));
    if (!there) co_return Result<>();  // whoever brings the subject brings this, too
  }
  Seen seen;
  co_return co_await send_all(std::move(value), seen, 0);
}

net::Task<std::optional<Digest>> RegistryTarget::find(Repository repository, std::string reference) {
  KR_CO_CHECK(co_await meet());
  co_return co_await look_up(std::move(repository), std::move(reference));
}

net::Task<std::unique_ptr<backend::Download>> RegistryTarget::open(Repository repository, DigestName name,
                                                                   std::uint64_t offset) {
  return server_.open(fmt::format("{}/blobs/{}", repository.str(), name.str()), offset);
}

net::Task<std::optional<Digest>> RegistryTarget::look_up(Repository repository, std::string reference) {
  auto request = request_of(http::Method::kHead, manifest_target(repository, reference));
  request.headers = {{"Accept", fmt::format("{}, {}, {}, {}", media_type::kOciManifest, media_type::kOciIndex,
                                            media_type::kDockerManifest, media_type::kDockerList)}};
  const auto found = co_await server_.ask_well(std::move(request), repository.str());
  if (!found && found.error().code == Code::kNotFound) co_return std::nullopt;
  if (!found) co_return std::unexpected(found.error());
  const auto digest = Digest::parse(found->headers.first("Docker-Content-Digest"));
  if (digest) co_return *digest;
  if (const auto asked = Digest::parse(reference); asked) co_return *asked;
  co_return fail(Code::kProtocol, "{} did not return a digest for manifest {}", server_.host(), reference);
}

net::Task<void> RegistryTarget::send_all(Value value, Seen& seen, int depth) {
  if (depth > kDepthMax || !seen.insert(value.str()).second) co_return Result<>();
  KR_CO_CHECK(co_await send_manifest(value.repository, *value.manifest, seen, depth));
  if (!value.tag) co_return Result<>();
  KR_CO_TRY(const auto row, co_await content_.manifest(value.repository, *value.manifest));
  if (!row) co_return fail(Code::kPending, "{} was deleted during replication", value.str());
  if (row->opaque())
    co_return fail(Code::kUnsupported, "cannot replicate {} to a registry: it references a blob that is not a manifest",
                   value.str());
  if (!is_kraken()) {
    KR_CO_TRY(const auto there, co_await look_up(value.repository, value.tag->str()));
    if (there == value.manifest) co_return Result<>();
  }
  co_return co_await put(std::move(value), row->media_type);
}

net::Task<void> RegistryTarget::send_manifest(Repository repository, Digest digest, Seen& seen, int depth) {
  KR_CO_TRY(const auto there, co_await look_up(repository, digest.str()));
  if (!there) {
    KR_CO_TRY(auto row, co_await content_.manifest(repository, digest));
    if (!row || row->opaque()) co_return Result<>();  // whoever sends the tag looks at that
    KR_CO_CHECK(co_await send_image(repository, digest, *std::move(row), seen, depth));
  }
  KR_CO_TRY(auto attached, co_await content_.attached(repository, digest));
  for (Value& one : attached) KR_CO_CHECK(co_await send_all(std::move(one), seen, depth + 1));
  co_return Result<>();
}

net::Task<void> RegistryTarget::send_image(Repository repository, Digest digest, metadata::ManifestRow row, Seen& seen,
                                           int depth) {
  std::vector<net::Task<void>> blobs;
  for (const Digest& reference : row.references) {
    const bool may_be_child = Manifest::is_index_type(row.media_type);
    if (may_be_child) {
      KR_CO_TRY(const auto child, co_await content_.manifest(repository, reference));
      if (child && !child->opaque()) {
        Value value{.repository = repository, .tag = {}, .manifest = reference, .version = {}, .subject = {}};
        KR_CO_CHECK(co_await send_all(std::move(value), seen, depth + 1));
        continue;
      }
      KR_CO_TRY(const auto size, co_await content_.size(reference));
      if (!size) continue;  // a platform that was left out on purpose
    }
    blobs.push_back(uploads_.send(repository, reference));
  }
  const auto sent = co_await net::parallel(std::move(blobs), kBlobsAtOnce);
  for (const auto& one : sent) KR_CO_CHECK(Result<>(one));
  Value itself{.repository = std::move(repository), .tag = {}, .manifest = digest, .version = {}, .subject = {}};
  co_return co_await put(std::move(itself), std::move(row.media_type));
}

net::Task<void> RegistryTarget::put(Value value, std::string media_type) {
  KR_CO_TRY(std::string text, co_await content_.text(*value.manifest));
  auto request = write(http::Method::kPut, value);
  request.headers.set("Content-Type", std::move(media_type));
  request.body = std::move(text);
  KR_CO_TRY(auto answer, co_await server_.ask_well(std::move(request), value.repository.str()));
  KR_CO_CHECK(co_await answer.read_all(kAnswerBytesMax));
  if (is_kraken() && value.tag && answer.status == 200)
    log::info("replication.later_there", "remote={} tag={} sent={} stands={}", remote_.name(), value.str(),
              value.manifest->str(), answer.headers.first("Docker-Content-Digest"));
  co_return Result<>();
}

net::Task<void> RegistryTarget::remove(Value value) {
  auto answer = co_await server_.ask_well(write(http::Method::kDelete, value), value.repository.str());
  if (!answer && answer.error().code == Code::kNotFound) co_return Result<>();
  if (!answer) co_return std::unexpected(std::move(answer).error());
  KR_CO_CHECK(co_await answer->read_all(kAnswerBytesMax));
  co_return Result<>();
}

}  // namespace kraken::remotes
