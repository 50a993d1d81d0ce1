#include "consensus/group/identity.h"
#include "src/api/admin.h"
#include "src/api/uber.h"
#include "src/node/backup/content.h"
#include "src/node/backup/copies.h"
#include "src/node/backup/damage.h"
#include "src/node/backup/operations.h"
#include "src/node/backup/state.h"
#include "src/node/blobs/upkeep/placement.h"
#include "src/node/peers/agents.h"
#include "storage/backend/backends.h"
#include "storage/kv/store.h"

namespace kraken::backup {
namespace {

namespace state = metadata::state;

/// Finds the blobs that nobody can read, and uploads them again. The upload checks the digest, so no source is trusted.
class Refill {
 public:
  Refill(Job& job, const Location* backup) : copies(job), job_(job), backup_(backup) {}

  net::Task<> run(Parts parts) {
    job_.progress = {.phase = "checking blobs"};
    KR_CO_CHECK(co_await job_.scan(std::move(parts), [this](Records& records) { return check_batch(records); }));
    if (job_.request.from_agents && !job_.request.dry_run && !lost_.empty()) KR_CO_CHECK(co_await ask_agents());
    for (const auto& [digest, blob] : lost_) damage.add(digest, "has no copy");
    co_return Result<>();
  }

  CopyChecker copies;
  Damage damage;
  std::uint64_t refilled = 0;

 private:
  static constexpr std::size_t kLostMax = 100'000;  // that one run asks agents for
  static constexpr std::size_t kDigestsPerRequest = 10'000;

  struct Needed {
    Digest digest;
    std::optional<Repository> repository;
    bool is_kept = false;
  };

  net::Task<> check_batch(const Records& records) {
    std::vector<Needed> batch;
    std::set<Digest> in_batch;
    const auto add = [&](Needed blob) {
      if (checked_.contains(blob.digest) || lost_.contains(blob.digest) || !in_batch.insert(blob.digest).second) return;
      checked_.insert(blob.digest);
      batch.push_back(std::move(blob));
    };
    // What came from a backend is read from there again.
    for (const ManifestRecord& manifest : records.manifests)
      for (const Digest& digest : manifest.blobs())
        if (!manifest.imported) add({digest, manifest.repository});
    for (const BlobRecord& blob : records.blobs)
      if (blob.kept && !blob.cached)
        add({blob.digest, blob.repositories.empty() ? std::nullopt : std::optional(blob.repositories.front()), true});
    co_return co_await for_each_item(batch, kBlobsAtOnce, [this](const Needed& blob) { return check(blob); });
  }

  net::Task<bool> is_readable(Digest digest) {
    KR_CO_TRY(const bool is_corrupt, co_await copies.is_corrupt(digest));
    if (is_corrupt) co_return false;
    KR_CO_TRY(const bool is_present, co_await job_.cluster.blobs.placement.present(digest));
    if (is_present) co_return true;
    const auto opened = co_await read_blob(job_, digest);
    if (!opened && opened.error().code == Code::kCancelled) co_return std::unexpected(opened.error());
    co_return opened.has_value();
  }

  net::Task<> check(const Needed& blob) {
    ++job_.progress.items;
    KR_CO_TRY(bool is_there, co_await is_readable(blob.digest));
    if (!is_there && !job_.request.dry_run) {
      KR_CO_TRY(is_there, co_await attempt(blob, "its backend", from_backend(blob)));
    }
    if (!is_there && !job_.request.dry_run && backup_ != nullptr) {
      KR_CO_TRY(is_there, co_await attempt(blob, "the backup", from_backup(blob)));
    }
    if (is_there) co_return Result<>();
    if (lost_.size() < kLostMax) {
      lost_.emplace(blob.digest, blob);
    } else {
      damage.add(blob.digest, "has no copy");
    }
    co_return Result<>();
  }

  net::Task<bool> attempt(const Needed& blob, std::string source, net::Task<> refill) {
    const auto done = co_await std::move(refill);
    const std::string digest = blob.digest.str();
    if (done) {
      ++refilled;
      KR_CO_CHECK(co_await job_.emit("refilled", fmt::format("refilled {} from {}", digest, source),
                                     {{"digest", digest}, {"source", source}}));
    } else if (done.error().code == Code::kCancelled) {
      co_return std::unexpected(done.error());
    } else if (done.error().code != Code::kNotFound) {
      KR_CO_CHECK(co_await job_.note(fmt::format("cannot refill {} from {}: {}", digest, source, done.error().detail)));
    }
    co_return done.has_value();
  }

  net::Task<> upload(const Needed& blob, http::BodyReader content, std::uint64_t size) {
    return upload_blob(job_, std::move(content),
                       {.digest = blob.digest, .bytes = size, .repository = blob.repository, .is_kept = blob.is_kept});
  }

  net::Task<> from_backend(const Needed& blob) {
    const std::string name = blob.repository.value_or(Repository()).str();
    const backend::Place* const place =
        job_.cluster.backends == nullptr ? nullptr : job_.cluster.backends->for_blobs(name);
    if (place == nullptr) co_return fail(Code::kNotFound, "no backend");
    const std::string key = place->layout.blob(name, blob.digest);
    KR_CO_TRY(const auto object, co_await place->backend->stat(key));
    KR_CO_TRY(const std::shared_ptr<backend::Download> download, co_await place->backend->open(key, 0));
    co_return co_await upload(blob, reader_of(download), object.bytes);
  }

  net::Task<> from_backup(const Needed& blob) {
    const Location* const location = backup_;
    const auto size = co_await location->store().size(blob_key(blob.digest));
    if (!size && size.error().code != Code::kNotFound) backup_ = nullptr;  // or every blob would wait for it in turn
    if (!size) co_return std::unexpected(size.error());
    KR_CO_TRY(http::BodyReader reader, co_await location->store().open(blob_key(blob.digest)));
    co_return co_await upload(blob, std::move(reader), *size);
  }

  net::Task<> from_agent(const Needed& blob, const AgentAddress& agent) {
    KR_CO_TRY(auto response,
              co_await peers::open_at_agent(job_.cluster.internal, agent, api::kAgentApi.get_cached({blob.digest})));
    const std::uint64_t size = response.content_length.value_or(0);
    co_return co_await upload(blob, reader_of(std::move(response)), size);
  }

  net::Task<> ask_agents() {
    job_.progress = {.phase = "asking agents"};
    std::vector<AgentAddress> agents;
    const auto ring = job_.cluster.blobs.ring();
    for (const auto& node : ring->members()) {  // each agent reports to one node
      const auto known = co_await job_.cluster.nodes.call(node.label, api::kBackup.agents());
      if (known) {
        agents.append_range(known->agents);
      } else {
        KR_CO_CHECK(
            co_await job_.note(fmt::format("cannot list the agents of node {}: {}", node.label, known.error().detail)));
      }
    }
    if (agents.empty())
      KR_CO_CHECK(co_await job_.note("no agent has reported to the cluster yet; they do so every 30 seconds"));
    co_return co_await for_each_item(agents, kBlobsAtOnce,
                                     [this](const AgentAddress& agent) { return ask_agent(agent); });
  }

  net::Task<> ask_agent(const AgentAddress& agent) {
    ++job_.progress.items;
    for (Digest last; lost_.upper_bound(last) != lost_.end();) {
      api::DigestLines wanted;
      auto next = lost_.upper_bound(last);
      for (std::size_t i = 0; i < kDigestsPerRequest && next != lost_.end(); ++i, ++next) {
        last = next->first;
        wanted.digests.push_back(last);
      }
      const auto answer =
          co_await peers::call_agent(job_.cluster.internal, agent, api::kAgentApi.which_cached({}, wanted));
      if (!answer)
        co_return co_await job_.note(fmt::format("cannot ask agent {}: {}", agent.host, answer.error().detail));
      for (const Digest& digest : answer->digests) {
        KR_CO_TRY(const auto turn,
                  co_await downloading_.acquire(std::chrono::hours(24)));  // many agents offer the same blob
        const auto blob = lost_.find(digest);
        if (blob == lost_.end()) continue;
        KR_CO_TRY(const bool is_refilled,
                  co_await attempt(blob->second, "agent " + agent.host, from_agent(blob->second, agent)));
        if (is_refilled) lost_.erase(blob);
      }
    }
    co_return Result<>();
  }

  Job& job_;
  const Location* backup_;
  DigestSet checked_;
  std::map<Digest, Needed> lost_;
  net::Semaphore downloading_{1, kBlobsAtOnce};
};

/// Adds the manifest's references again. One that is added just after a delete is swept like an abandoned push's.
net::Task<> rebuild_references(Job& job, const ManifestRecord& manifest, bool& is_complete) {
  KR_CO_TRY(const auto found, co_await job.metadata.manifests.get(manifest.repository, manifest.digest));
  if (!found.row) co_return Result<>();
  for (const Digest& digest : manifest.blobs()) {
    KR_CO_TRY(const auto outcome, co_await job.metadata.propose(
                                      state::AddRef{digest, {manifest.repository, manifest.digest, found.row->push}}));
    if (!outcome.done()) is_complete = false;
  }
  ++job.progress.items;
  co_return Result<>();
}

/// False while a manifest needs a blob without a record: pushed again, that blob would have no reference.
net::Task<bool> enable_collection(Job& job, Parts repositories) {
  job.progress = {.phase = "rebuilding references"};
  KR_CO_TRY(const auto identity, group::load_identity(job.cluster.store));
  bool is_complete = true;
  KR_CO_CHECK(co_await job.scan(std::move(repositories), [&](Records& records) {
    return for_each_item(records.manifests, kRecordsAtOnce,
                         [&](const auto& one) { return rebuild_references(job, one, is_complete); });
  }));
  if (!is_complete) co_return false;
  KR_CO_CHECK(co_await update_state(job.metadata, [&](State& known) {
    known.repaired_epoch = identity.recovery_epoch;
    return true;
  }));
  co_return true;
}

}  // namespace

net::Task<RepairResult> repair(Job& job) {
  const auto location = co_await Location::open(job, Location::Access::kRead);
  if (!location && (!job.request.location.empty() || location.error().code == Code::kCancelled))
    co_return std::unexpected(location.error());
  if (!location && !job.cluster.config.backup.to.name().empty())
    KR_CO_CHECK(co_await job.note(location.error().detail));

  KR_CO_TRY(const Parts repositories, co_await export_shards(job, Rows::kRepositoriesWithCached));
  KR_CO_TRY(Parts all, co_await export_shards(job, Rows::kBlobs));
  all.append_range(repositories);
  Refill refill(job, location ? &*location : nullptr);
  KR_CO_CHECK(co_await refill.run(std::move(all)));

  Json problems = Json::array();
  if (refill.damage.blobs() > 0) {
    KR_CO_TRY(const std::string report, co_await refill.damage.report(job, repositories));
    problems.push_back(report);
  }
  if (job.request.dry_run && refill.copies.corrupt_copies > 0)
    problems.push_back(fmt::format("corrupt copies: {}", refill.copies.corrupt_copies));
  std::string collection = job.metadata.references_lost() ? "suspended" : "unchanged";
  if (collection == "suspended" && !job.request.dry_run) {
    KR_CO_TRY(const bool is_enabled, co_await enable_collection(job, repositories));
    if (is_enabled) collection = "resumed";
  }
  co_return RepairResult{.refilled_blobs = refill.refilled,
                         .lost_blobs = refill.damage.blobs(),
                         .corrupt_copies = refill.copies.corrupt_copies,
                         .collection = collection,
                         .problems = problems};
}

}  // namespace kraken::backup
