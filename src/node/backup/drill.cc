#include "src/api/request_for.h"
#include "src/api/uber.h"
#include "src/node/backup/content.h"
#include "src/node/backup/digest_set.h"
#include "src/node/backup/operations.h"
#include "src/node/peers/nodes.h"

namespace kraken::backup {
namespace {

/// Requests everything in a backup from this node's own ports.
struct TestPulls {
  Job& job;
  DigestSet pulled = {};

  net::Task<http::ClientResponse> get(std::uint16_t port, api::Request call) {
    http::ClientRequest request;
    request.host = job.cluster.config.node.host;
    request.port = port;
    request.target = call.target;
    KR_CO_TRY(auto response, co_await job.cluster.internal.send(std::move(request)));
    if (response.status == 200) co_return response;
    KR_CO_TRY(const http::Answer answer, co_await peers::read_failure(std::move(response)));
    co_return std::unexpected(api::error_of(answer, job.cluster.config.node.host + call.target));
  }

  net::Task<> pull(const Repository& repository, const api::Route& route, Digest digest) {
    const char* const name = route.action == api::kReadManifest ? "reference" : "digest";
    const api::Request call = api::request_for(route, {{"name", repository.str()}, {name, digest.str()}});
    KR_CO_TRY(auto response, co_await get(job.cluster.config.proxy.port, call));
    co_return co_await consume(job, verified(job, reader_of(std::move(response)), digest, UINT64_MAX));
  }

  net::Task<> pull_manifest(const ManifestRecord& manifest, std::set<Digest>& in_batch) {
    if (manifest.deleted) co_return Result<>();
    for (const Digest& digest : manifest.blobs()) {
      const bool is_manifest = digest == manifest.digest && !manifest.media_type.empty();
      if (!is_manifest && (pulled.contains(digest) || !in_batch.insert(digest).second)) continue;
      const auto done = co_await pull(manifest.repository,
                                      is_manifest ? api::kRegistry.get_manifest : api::kRegistry.get_blob, digest);
      if (done) pulled.insert(digest);
      if (!done && !(manifest.imported && done.error().code == Code::kNotFound)) co_return done;
    }
    ++job.progress.items;
    co_return Result<>();
  }

  net::Task<> resolve(const TagRecord& tag) {
    if (tag.deleted || !tag.digest) co_return Result<>();
    const api::Request call = api::request_for(api::kBuildIndex.get_tag, {{"tag", tag.name()}});
    KR_CO_TRY(auto response, co_await get(job.cluster.config.build_index.port, call));
    KR_CO_TRY(const std::string digest, co_await response.read_all(1024));
    if (digest == tag.digest->str()) co_return Result<>();
    co_return fail(Code::kCorrupt, "{} was restored as {} instead of {}", tag.name(), digest, *tag.digest);
  }

  net::Task<> run(Records& records) {
    std::set<Digest> in_batch;
    KR_CO_CHECK(co_await for_each_item(records.manifests, kBlobsAtOnce,
                                       [&](const auto& one) { return pull_manifest(one, in_batch); }));
    co_return co_await for_each_item(records.tags, kBlobsAtOnce, [this](const auto& one) { return resolve(one); });
  }
};

}  // namespace

net::Task<RestoreResult> drill(Job& job) {
  if (job.cluster.label != kDrillLabel)
    co_return fail(Code::kInvalidArgument, "a drill needs the private node that `kraken backup drill` starts");
  KR_CO_TRY(const Location location, co_await Location::open(job, Location::Access::kRead));
  KR_CO_TRY(const Set set, co_await location.select());
  KR_CO_TRY(Contents contents, co_await location.load(set));
  contents.settings.clear();  // their rules would open the private node to others
  KR_CO_TRY(RestoreResult result, co_await restore_contents(job, location, set, contents, true));
  job.progress = {.phase = "pulling images"};
  TestPulls pulls{.job = job};
  KR_CO_CHECK(co_await job.scan(contents.repositories, [&](Records& records) { return pulls.run(records); }));
  KR_CO_CHECK(co_await location.stamp(set.summary.id, "drilled"));
  result.pulled_bytes = job.progress.bytes;
  co_return result;
}

}  // namespace kraken::backup
