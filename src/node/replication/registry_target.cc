#include "src/node/replication/registry_target.h"

#include <algorithm>

#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/core/manifest.h"
#include "src/net/parallel.h"
#include "src/node/metadata/aliases.h"
#include "storage/backend/http_service.h"

namespace kraken::replication {
namespace {

constexpr std::size_t kPlatformsAtOnce = 4;
constexpr int kDepthMax = 2 * kIndexDepthMax;  // indexes in indexes, and what is attached to what is attached
constexpr std::size_t kAnswerBytesMax = 64 << 10;

struct TagsChecksum {
  Digest checksum{};
  void fields(this auto& s, auto each) { KR_REQUIRED(checksum) }
};

}  // namespace

http::ClientRequest RegistryTarget::write(http::Method method, const Value& value) const {
  auto request = request_of(method, server_.path(value.repository, "manifests/" + value.reference()));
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
                   "{} is not a Kraken cluster that supports tag versions; set the remote's type to registry or stock",
                   server_.host());
  if (is_one && cluster == content_.metadata().here().cluster)
    co_return fail(Code::kInvalidArgument, "remote {} is this cluster; a cluster cannot replicate to itself",
                   server_.host());
  has_met_ = true;
  if (is_one) {
    remote_.learn_cluster(cluster);
    uploads_.expect_kraken();
  }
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
  SentValues seen;
  co_return co_await send_all(std::move(value), seen, 0);
}

net::Task<std::optional<Digest>> RegistryTarget::find(Repository repository, std::string reference) {
  KR_CO_CHECK(co_await meet());
  co_return co_await look_up(std::move(repository), std::move(reference));
}

net::Task<std::optional<Digest>> RegistryTarget::tags_checksum(Repository repository, std::string after,
                                                               std::size_t count) {
  KR_CO_CHECK(co_await meet());
  if (remote_.cluster().empty()) co_return std::nullopt;
  const std::string path = server_.path(repository, fmt::format("tags/list?checksum=true&n={}&last={}", count, after));
  KR_CO_TRY(auto response, co_await server_.ask_well(request_of(http::Method::kGet, path), repository.str()));
  KR_CO_TRY(const std::string text, co_await response.read_all(kAnswerBytesMax));
  const auto body = parse_message<TagsChecksum>(text);
  if (!body) co_return fail(Code::kProtocol, "{} sent no checksum of the tags of {}", server_.host(), repository);
  co_return body->checksum;
}

net::Task<std::unique_ptr<backend::Download>> RegistryTarget::open(Repository repository, DigestName name,
                                                                   std::uint64_t offset) {
  return server_.open(fmt::format("{}/blobs/{}", repository, name), offset);
}

net::Task<std::optional<Digest>> RegistryTarget::look_up(Repository repository, std::string reference) {
  auto request = request_of(http::Method::kHead, server_.path(repository, "manifests/" + reference));
  request.headers = backend::accepting_manifests();
  // What the remote only caches must not count as replicated.
  if (is_kraken()) request.headers.set(std::string(kClusterHeader), content_.metadata().here().cluster);
  const auto found = co_await server_.ask_well(std::move(request), repository.str());
  if (!found && found.error().code == Code::kNotFound) co_return std::nullopt;
  if (!found) co_return std::unexpected(found.error());
  if (const auto name = DigestName::parse(found->headers.first("Docker-Content-Digest"))) {
    // A SHA-512 that is unknown here is some other manifest.
    const auto digest = co_await metadata::content_of(content_.metadata(), *name);
    co_return digest.value_or(name->key());
  }
  if (const auto asked = Digest::parse(reference); asked) co_return *asked;
  co_return fail(Code::kProtocol, "{} did not return a digest for manifest {}", server_.host(), reference);
}

net::Task<bool> RegistryTarget::is_superseded(Value value) {
  if (!is_kraken() || !value.version) co_return false;
  KR_CO_TRY(auto answer, co_await server_.ask(write(http::Method::kHead, value), value.repository.str()));
  if (answer.status / 100 == 5)
    co_return fail(Code::kUnavailable, "{} returned HTTP {}", server_.host(), answer.status);
  co_return answer.status == 410;
}

net::Task<void> RegistryTarget::send_all(Value value, SentValues& seen, int depth) {
  if (depth > kDepthMax || !seen.insert(value.str()).second) co_return Result<>();
  KR_CO_TRY(const bool is_late, co_await is_superseded(value));
  if (is_late) co_return Result<>();
  KR_CO_TRY(const auto image, co_await content_.parts(value.repository, *value.manifest));
  if (image.manifests.empty()) {
    if (!value.tag) co_return Result<>();
    if (image.blobs.empty()) co_return fail(Code::kPending, "{} was deleted during replication", value.str());
    co_return fail(Code::kUnsupported, "cannot replicate {} to a registry: it references a blob that is not a manifest",
                   value.str());
  }
  const bool renews = depth == 0 && !value.tag && value.version && is_kraken();
  KR_CO_CHECK(co_await send_part(value.repository, image, *value.manifest, renews, seen));
  for (const auto& part : image.manifests) {
    KR_CO_TRY(auto attached, co_await content_.attached(value.repository, part.digest));
    for (Value& one : attached) KR_CO_CHECK(co_await send_all(std::move(one), seen, depth + 1));
  }
  if (!value.tag) co_return Result<>();
  const metadata::ManifestRow& root = image.manifests.front().row;
  KR_CO_CHECK(co_await send_tag(value, root.media_type));
  // A referrers tag that a client pushed here has replaced the remote's, and may lack newer referrers.
  const auto subject = metadata::subject_of(value.tag->str());
  if (!is_kraken() && subject && Manifest::is_index_type(root.media_type)) {
    KR_CO_TRY(const auto attached, co_await content_.attached(value.repository, *subject));
    SentValues again;
    for (const Value& one : attached)
      if (!one.tag) KR_CO_CHECK(co_await send_all(one, again, depth + 1));
  }
  co_return Result<>();
}

net::Task<void> RegistryTarget::send_part(Repository repository, const metadata::ImageParts& image, Digest digest,
                                          bool renews, SentValues& seen) {
  if (!seen.insert(digest.str()).second) co_return Result<>();
  const auto find_part = [&](const Digest& of) {
    return std::ranges::find(image.manifests, of, &metadata::ImageParts::Part::digest);
  };
  const metadata::ManifestRow& row = find_part(digest)->row;
  KR_CO_TRY(const auto names, co_await content_.sha512_names(digest, row.media_type));
  const auto name_of = [&](const Digest& of) { return names.contains(of) ? names.at(of) : DigestName(of); };
  KR_CO_TRY(const auto there, co_await look_up(repository, name_of(digest).str()));
  // An earlier attempt may have stopped between the manifest and the index.
  if (there && row.subject) KR_CO_CHECK(co_await list_referrer(repository, digest, name_of(digest)));
  if (there && !renews) co_return Result<>();

  std::vector<net::Task<void>> platforms, blobs;
  for (const Digest& reference : there ? std::vector<Digest>() : row.references) {
    const auto child = find_part(reference);
    if (child == image.manifests.end()) {
      blobs.push_back(uploads_.send(repository, reference, name_of(reference)));
    } else if (Manifest::is_index_type(child->row.media_type)) {  // It may share platforms with the others.
      KR_CO_CHECK(co_await send_part(repository, image, reference, false, seen));
    } else {
      platforms.push_back(send_part(repository, image, reference, false, seen));
    }
  }
  for (const auto& sent : co_await net::parallel(std::move(platforms), kPlatformsAtOnce)) KR_CO_CHECK(sent);
  for (const auto& sent : co_await net::parallel(std::move(blobs), net::TransferSlots::kSmallAtOnce)) KR_CO_CHECK(sent);
  KR_CO_TRY(auto itself, co_await content_.untagged(repository, digest));
  if (!itself || itself->is_deleted) co_return fail(Code::kPending, "{} was deleted during replication", digest);
  const auto other_name = names.contains(digest) ? std::optional(names.at(digest)) : std::nullopt;
  co_return co_await put(*std::move(itself), row.media_type, other_name);
}

net::Task<void> RegistryTarget::list_referrer(Repository repository, Digest digest, DigestName name) {
  if (is_kraken()) co_return Result<>();
  KR_CO_TRY(std::string body, co_await content_.text(digest));
  co_return co_await referrers_.add(std::move(repository), name, std::move(body));
}

net::Task<void> RegistryTarget::send_tag(Value value, std::string media_type) {
  if (!is_kraken()) {
    KR_CO_TRY(const auto there, co_await look_up(value.repository, value.tag->str()));
    if (there == value.manifest) co_return Result<>();
  }
  // Not by the tag's row, which gets its SHA-512 name only after the push that added this task.
  KR_CO_TRY(const auto names, co_await content_.sha512_names(*value.manifest, media_type));
  const auto sha512 =
      is_kraken() && names.contains(*value.manifest) ? std::optional(names.at(*value.manifest)) : std::nullopt;
  co_return co_await put(std::move(value), std::move(media_type), sha512);
}

net::Task<void> RegistryTarget::put(Value value, std::string media_type, std::optional<DigestName> sha512) {
  const upkeep::InFlight::Entry sending(in_flight_, *value.manifest);
  KR_CO_TRY(const auto row, co_await content_.manifest(value.repository, *value.manifest));
  if (!row) co_return fail(Code::kPending, "{} was deleted during replication", value.str());

  KR_CO_TRY(std::string text, co_await content_.text(*value.manifest));
  auto request = write(http::Method::kPut, value);
  if (sha512)
    request.target =
        server_.path(value.repository, "manifests/" + sha512->str()) + (value.tag ? "?tag=" + value.tag->str() : "");
  request.headers.set("Content-Type", std::move(media_type));
  request.body = text;
  KR_CO_TRY(auto answer, co_await server_.ask_well(std::move(request), value.repository.str()));
  KR_CO_CHECK(co_await answer.read_all(kAnswerBytesMax));
  if (!is_kraken() && !value.tag && !answer.headers.has("OCI-Subject"))
    KR_CO_CHECK(
        co_await referrers_.add(value.repository, sha512.value_or(DigestName(*value.manifest)), std::move(text)));
  if (is_kraken() && value.tag && answer.status == 200)
    log::info("replication.later_there", "remote={} tag={} sent={} stands={}", remote_.name(), value.str(),
              *value.manifest, answer.headers.first("Docker-Content-Digest"));
  co_return Result<>();
}

net::Task<bool> RegistryTarget::try_remove(Value value) {
  const bool may_be_kept = is_kraken() && !value.tag;
  if (!is_kraken() && !value.tag) KR_CO_CHECK(co_await referrers_.remove(value.repository, *value.manifest));
  auto answer = co_await server_.ask(write(http::Method::kDelete, value), value.repository.str());
  if (answer && answer->status == 409 && may_be_kept) co_return false;
  if (answer && !is_kraken() && (answer->status == 400 || answer->status == 405)) {
    log::warn("replication.delete_unsupported", "remote={} value={} status={} what=\"the delete is not retried\"",
              remote_.name(), value.str(), answer->status);
    co_return true;
  }
  if (answer) answer = co_await backend::accepted(*std::move(answer), server_.host());
  if (!answer && answer.error().code == Code::kNotFound) co_return true;
  if (!answer) co_return std::unexpected(std::move(answer).error());
  KR_CO_CHECK(co_await answer->read_all(kAnswerBytesMax));
  if (!may_be_kept) co_return true;
  KR_CO_TRY(const auto left, co_await look_up(value.repository, value.reference()));
  co_return !left;
}

net::Task<void> RegistryTarget::remove(Value value) {
  if (value.manifest && in_flight_.contains(*value.manifest))
    co_return fail(Code::kPending, "the delete waits for an earlier push of {}", value.str());
  KR_CO_TRY(const bool is_gone, co_await try_remove(value));
  if (is_gone) co_return Result<>();
  KR_CO_TRY(const bool is_early, co_await content_.has_changes_before(value, remote_.name()));
  if (is_early) co_return fail(Code::kPending, "the delete waits for other changes to {}", value.repository);
  // Those may have arrived since the first attempt. If it stays now, the remote needs it for content of its own.
  KR_CO_CHECK(co_await try_remove(std::move(value)));
  co_return Result<>();
}

}  // namespace kraken::replication
