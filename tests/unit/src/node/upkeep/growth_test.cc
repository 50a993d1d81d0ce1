// Years of a small site on manual time: the real state machine, push code and removers, with tasks run once a day.

#include <gtest/gtest.h>

#include "src/base/rng.h"
#include "src/node/access/agent_names.h"
#include "src/node/catalog/catalog.h"
#include "src/node/catalog/manifest_push.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/ref_sweeper.h"
#include "src/node/metadata/settings.h"
#include "src/node/metadata/tag_history.h"
#include "src/node/migrations/count_usage.h"
#include "src/node/upkeep/cache_expiry.h"
#include "src/node/upkeep/leftovers.h"
#include "src/node/upkeep/usage.h"
#include "storage/backend/backends.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::upkeep {
namespace {

namespace state = metadata::state;
using std::chrono::days;

class Growth : public ::testing::Test {
 protected:
  struct Image {
    Repository repository;
    Digest manifest;
  };

  template <class T>
  T must(net::Task<T> task) {
    auto result = net::block_on(loop_.executor(), std::move(task));
    if (!result) throw std::runtime_error(result.error().to_string());
    return *std::move(result);
  }

  Digest upload(const Repository& repository, const std::string& content) {
    state::Commit commit;
    commit.digest = Digest::of(content);
    commit.push = client_.new_mark();
    commit.generation = must(client_.blobs.arrive(commit.digest, commit.push, repository)).generation;
    commit.holders = {{StoreId(), "origin0"}};
    commit.metainfo = make_metainfo(content, 1 << 20);
    must(client_.blobs.commit(commit));
    return commit.digest;
  }

  /// Of 4 shared and 2 * 10 own bytes.
  catalog::ManifestPush upload_image(const std::string& name, const std::string& tag) {
    catalog::ManifestPush push;
    push.repository = Repository::parse(name).value();
    push.references = {upload(push.repository, "base"), upload(push.repository, fmt::format("{:10}", ++serial_))};
    push.manifest = upload(push.repository, fmt::format("{:10}", ++serial_));
    push.media_type = media_type::kOciManifest;
    push.tags = {TagName::parse(tag).value()};
    return push;
  }

  /// Repositories under hub/ are cached.
  Image add(const std::string& name, const std::string& tag) {
    catalog::ManifestPush push = upload_image(name, tag);
    if (name.starts_with("hub/")) {
      push.provenance = metadata::Provenance{metadata::Origin::kCached};
      must(catalog::import_manifest(catalog_, push));
    } else {
      EXPECT_EQ(must(catalog_.put(push)).what, catalog::Written::What::kStored);
    }
    return {push.repository, push.manifest};
  }

  /// The same, by an entry without the sizes that the repository's usage needs.
  Image add_without_sizes(const std::string& name, const std::string& tag) {
    const catalog::ManifestPush push = upload_image(name, tag);
    const bool is_cached = name.starts_with("hub/");
    state::PutManifest put;
    put.repository = push.repository;
    put.manifest = push.manifest;
    put.push = is_cached ? metadata::PushId::for_import(port_.now()) : client_.new_push(port_.now());
    put.media_type = push.media_type;
    put.references = push.references;
    put.tags = push.tags;
    put.provenance = is_cached ? metadata::Provenance{metadata::Origin::kCached} : client_.local_change();
    const state::RefName ref{put.repository, put.manifest, put.push};
    for (const Digest& digest : put.references) EXPECT_TRUE(must(client_.propose(state::AddRef{digest, ref})).done());
    EXPECT_TRUE(must(client_.propose(state::AddRef{put.manifest, ref})).done());
    EXPECT_TRUE(must(client_.propose(put)).done());
    return {put.repository, put.manifest};
  }

  bool exists(const Image& image) {
    return must(client_.manifests.get(image.repository, image.manifest)).row.has_value();
  }
  void remove(const Image& image) {
    leaves_tombstone_ = serial_ % 3 == 0;
    must(catalog_.delete_manifest(image.repository, image.manifest));
    leaves_tombstone_ = false;
  }
  WallTime today() const { return WallTime(days(20'000) + port_.now()); }

  void retire_host(const std::string& name) {
    const auto unix_time = [](WallTime time) { return std::to_string(std::chrono::system_clock::to_time_t(time)); };
    must(names_.take(name + "-off", {"key", today() + days(7)}, 0));
    must(settings_.put(access::AgentNames::expiry_row_of(name), unix_time(today() + days(7)), 0));
    must(settings_.put(metadata::kRevokedNames.of("agent/" + name), unix_time(today()), 0));
  }

  void run_task(metadata::ShardId shard, const state::Task& task) {
    using enum state::TaskKind;
    if (task.row.kind == kCollect) {
      must(client_.blobs.collect(task));
    } else if (task.row.kind == kVerifyRef || task.row.kind == kRemoveRefs) {
      must((task.row.kind == kVerifyRef ? metadata::verify_ref : metadata::remove_refs)(client_, task));
    } else {
      must(client_.tasks.finish(shard, task.key, task.row.revision));
    }
  }

  void pass(int count) {
    for (; count > 0; --count) {
      port_.advance(days(1));
      jobs::Run run({});
      for (const metadata::ShardId shard : {port_.shards().at(0), port_.shards().at(1)}) {
        for (state::TasksAnswer due; due = must(client_.tasks.list(shard, {true, {}, {}, 1})), !due.tasks.empty();)
          run_task(shard, due.tasks[0]);
        must(migrations::count_manifests(client_, shard));
        must(leftovers_.remove(run, shard));
        must(expiry_.expire(run, shard));
        must(metadata::expire_tag_history(client_, shard, days(90)));
      }
      must(names_.forget(today(), days(60), {}));
    }
  }

  /// By family and kind.
  std::map<std::string, std::size_t> rows() const {
    std::map<std::string, std::size_t> counts;
    for (std::size_t i = 0; i < kv::kFamilies; ++i)
      for (const auto& [key, value] : port_.rows().rows(kv::family_at(i)))
        ++counts[fmt::format("{} {}", kv::kFamilyNames[i], int{key[2]})];
    return counts;
  }

  net::Loop loop_;
  int serial_ = 0;
  metadata::test::FakePort port_{metadata::Shards::make(2).value()};
  metadata::Client client_{
      port_, port_.shards(), port_.blocks, {.random = {}, .members_only = true, .clock = &system_clock()}};
  bool leaves_tombstone_ = false;
  catalog::Catalog catalog_{client_, {}, {.backing = [this](const Repository&, const std::optional<TagName>&) {
                              return catalog::Backing{.hides = leaves_tombstone_};
                            }}};
  Leftovers leftovers_{client_, nullptr, days(90)};
  Result<bool> upstream_has_ = true;
  int upstream_requests_ = 0;
  net::Task<bool> ask_upstream() {
    ++upstream_requests_;
    co_return upstream_has_;
  }
  CacheExpiry expiry_{{.can_fetch = [this](const state::ManifestUse&) { return ask_upstream(); }}, catalog_};
  metadata::Settings settings_{client_};
  access::AgentNames names_{settings_};
};

TEST_F(Growth, ExpiryKeepsWhatItsUpstreamDoesNotConfirm) {
  must(expiry_.set_default());
  pass(1);
  const Image image = add("hub/a", "v1");
  pass(29);
  EXPECT_EQ(upstream_requests_, 0);
  for (const Result<bool>& answer : {Result<bool>(false), Result<bool>(fail(Code::kUnavailable, "down"))}) {
    upstream_has_ = answer;
    pass(2);
    EXPECT_TRUE(exists(image));
  }
  upstream_has_ = true;
  upstream_requests_ = 0;
  pass(2);
  EXPECT_FALSE(exists(image));
  EXPECT_EQ(upstream_requests_, 1);
}

TEST_F(Growth, RowsLevelOffAndEndWithTheirContent) {
  must(expiry_.set_default());
  pass(1);
  const auto at_first = rows();
  std::deque<Image> builds;
  std::vector<std::map<std::string, std::size_t>> years;
  for (int day = 1; day <= 2 * 366; ++day) {
    const std::string name = fmt::format("n{}", day);
    builds.push_back(add("ci/app", day % 2 == 0 ? "latest" : name));
    builds.push_back(add("branch/" + name, "v1"));
    must(metadata::put_alias(client_, DigestName::sha512_of(name), builds.back().manifest));
    add("hub/" + name, "v1");
    const Image moving = add("hub/app", "latest");
    if (day % 6 == 0) remove(add("hub/deleted", name));
    must(client_.propose_to(port_.shards().of(moving.repository),
                            state::NoteManifestsPulled{{{moving.repository, moving.manifest}}}));
    retire_host(name);
    for (; builds.size() > 10; builds.pop_front()) remove(builds.front());
    pass(1);
    if (day % 366 == 0) years.push_back(rows());
  }
  for (const auto& [kind, count] : years[1]) EXPECT_LE(count, years[0][kind] * 11 / 10 + 5) << kind;
  for (const Image& image : builds) remove(image);
  pass(100);
  EXPECT_EQ(rows(), at_first);
}

TEST_F(Growth, AnUpgradeCountsWhatIsThereAndExpiresNothing) {
  const Image old = add_without_sizes("app", "v1"), deleted = add_without_sizes("app", "v2"),
              cached = add_without_sizes("hub/app", "v1");
  port_.advance(days(400));
  const Image recent = add("app", "v3");
  remove(deleted);
  EXPECT_FALSE(must(usage_of(client_, old.repository)));
  pass(40);
  EXPECT_TRUE(exists(cached));
  EXPECT_EQ(must(usage_of(client_, old.repository)), (state::UsageRow{2, 0, 44}));
  EXPECT_EQ(must(usage_of(client_, cached.repository)), (state::UsageRow{1, 1, 0}));

  add_without_sizes("app", "v4");  // after the shard was counted
  EXPECT_FALSE(must(usage_of(client_, old.repository)));
  pass(1);
  remove(old);
  remove(recent);
  EXPECT_EQ(must(usage_of(client_, old.repository)), (state::UsageRow{1, 0, 24}));
}

TEST_F(Growth, APullOrAPinKeepsACachedImage) {
  must(expiry_.set_default());
  pass(1);
  const Image pushed = add("app", "v1"), unused = add("hub/a", "v1"), pinned = add("hub/a", "v2"),
              pulled = add("hub/a", "v3");
  must(pin_image(catalog_, ImageName::parse("hub/a:v2").value()));
  pass(29);
  EXPECT_TRUE(exists(unused));
  must(client_.propose_to(port_.shards().of(pulled.repository),
                          state::NotePulled{{{pulled.repository, TagName::parse("v3").value()}}}));
  EXPECT_FALSE(must(client_.propose(state::ForgetCached{pulled.repository, pulled.manifest, days(1)})).done());
  pass(2);
  EXPECT_TRUE(exists(pushed) && exists(pinned) && exists(pulled) && !exists(unused));
  EXPECT_FALSE(must(client_.tags.get(unused.repository, TagName::parse("v1").value())).tombstone);
}

/// Stands for a fetch of a blob that the nodes have: the upstream confirms it, and the repository gets it.
net::Task<> claim_blob(metadata::Client& client, Repository repository, Digest digest) {
  KR_CO_CHECK(co_await client.blobs.mount(std::move(repository), digest));
  co_return Result<>();
}

TEST_F(Growth, APinnedRepositoryReadsItsImageWhoeverBroughtTheLayers) {
  net::Workers workers;
  const backend::Backends backends;
  const auto fetch = [this](Repository repository, Digest digest) {
    return claim_blob(client_, std::move(repository), digest);
  };
  catalog::Catalog mirror(client_, {}, {}, catalog::BackendAccess{backends, fetch, workers, loop_.executor()});
  Rng rng(1);
  const auto some_name = [&rng] { return fmt::format("hub/r{}", rng.below(5)); };
  std::vector<catalog::ManifestPush> pinned;
  for (int step = 0; step < 40; ++step) {
    catalog::ManifestPush push = upload_image(some_name(), fmt::format("v{}", step));
    push.references.push_back(upload(Repository::parse(some_name()).value(), fmt::format("shared {}", rng.below(10))));
    push.provenance = metadata::Provenance{metadata::Origin::kCached};
    must(catalog::import_manifest(catalog_, push));
    must(pin_image(catalog_, {push.repository, std::nullopt, push.manifest}));
    must(fetch_pinned(mirror, push.repository, push.manifest));
    pinned.push_back(std::move(push));
    pass(static_cast<int>(rng.below(10)));
    for (const catalog::ManifestPush& image : pinned)
      for (const Digest& layer : image.references)
        ASSERT_TRUE(must(client_.blobs.get_in(image.repository, layer)).readable()) << step;
  }
}

TEST_F(Growth, APushThatSawABlobBeforeItsMembershipExpiredSucceeds) {
  add("other", "v1");
  const Image image = add("app", "v1");
  remove(image);
  const Digest base = Digest::of("base");
  for (int day = 0; day < 10 && must(client_.blobs.get_in(image.repository, base)).row; ++day) pass(1);
  EXPECT_FALSE(must(client_.blobs.get_in(image.repository, base)).row);
  EXPECT_TRUE(must(client_.propose(state::AddRef{base, {image.repository, image.manifest, {}}, true})).done());
}

TEST_F(Growth, ARevocationOfUnknownCertificatesNeedsALifetime) {
  const auto row = metadata::kRevokedNames.of("agent/manual");
  must(settings_.put(row, std::to_string(std::chrono::system_clock::to_time_t(today())), 0));
  for (const auto& [lifetime, left] : {std::pair(0, 1U), {500, 1U}, {365, 0U}}) {
    must(names_.forget(today() + days(400), {}, days(lifetime)));
    EXPECT_EQ(must(settings_.list(row)).size(), left);
  }
}

}  // namespace
}  // namespace kraken::upkeep
