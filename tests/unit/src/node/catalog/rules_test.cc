// Every rule for tags, through every API that can reach it. Each case starts with a tag that was moved from an old
// image to a new one, and then moves it back or deletes it.

#include <gtest/gtest.h>

#include <atomic>
#include <mutex>

#include "http/router.h"
#include "http/url.h"
#include "src/net/workers.h"
#include "src/node/servers/admin/content/catalog.h"
#include "src/node/servers/build_index/routes.h"
#include "src/node/servers/proxy/registry_catalog.h"
#include "storage/backend/backends.h"
#include "tests/unit/src/registry/oci/http_harness.h"
#include "tests/unit/src/registry/oci/recorded_blobs.h"

namespace kraken::catalog {
namespace {

using kraken::test::HttpHarness;
using kraken::test::Reply;

constexpr std::string_view kBackedRepository = "backed/app";

TagName the_tag() { return TagName::parse("v1").value(); }

struct Image {
  std::string text;
  Digest digest;
};

/// Moves or deletes the tag, if it is at `revision`. Revision 0 stands for no condition.
struct TagRequest {
  HttpHarness& http;
  std::string repository;
  const Image& image;
  std::uint64_t revision = 0;

  http::Headers if_match() const {
    http::Headers headers{{"Content-Type", std::string(media_type::kOciManifest)}};
    if (revision != 0) headers.add("If-Match", fmt::format("\"{}\"", revision));
    return headers;
  }
  std::string oci() const { return "/v2/" + repository + "/manifests/v1"; }
  std::string uber() const { return "/tags/" + http::query_escape(repository + ":v1"); }
  std::string admin(std::string query) const {
    if (revision != 0) query += fmt::format("{}if_revision={}", query.empty() ? "?" : "&", revision);
    return "/catalog/tag/" + repository + ":v1" + query;
  }
};

struct TagApi {
  const char* name;
  Reply (*move)(const TagRequest&);
  Reply (*remove)(const TagRequest&);
  Reply (*read)(const TagRequest&, const std::string& query);
  TagAction action;  // of a move, in the history
  bool adds_images;  // it can tag an image that the repository has deleted
  bool reads_stale;
};

Reply remove_as_admin(const TagRequest& request) { return request.http.remove(request.admin("")); }
Reply read_as_admin(const TagRequest& request, const std::string& query) {
  return request.http.get(request.admin(query));
}

const std::array kApis{
    TagApi{.name = "Oci",
           .move = [](const TagRequest& to) { return to.http.put(to.oci(), to.image.text, to.if_match()); },
           .remove = [](const TagRequest& to) { return to.http.remove(to.oci(), to.if_match()); },
           .read = [](const TagRequest& to, const std::string& query) { return to.http.get(to.oci() + query); },
           .action = TagAction::kPush,
           .adds_images = true,
           .reads_stale = true},
    TagApi{.name = "UberKraken",
           .move =
               [](const TagRequest& to) {
                 return to.http.put(to.uber() + "/digest/" + to.image.digest.str(), "", to.if_match());
               },
           .remove = [](const TagRequest& to) { return to.http.remove(to.uber(), to.if_match()); },
           .read = [](const TagRequest& to, const std::string& query) { return to.http.get(to.uber() + query); },
           .action = TagAction::kPush,
           .adds_images = true,
           .reads_stale = true},
    TagApi{.name = "TagSet",
           .move = [](const TagRequest& to) { return to.http.put(to.admin("?to=" + to.image.digest.str())); },
           .remove = remove_as_admin,
           .read = read_as_admin,
           .action = TagAction::kSet,
           .adds_images = false,
           .reads_stale = false},
    TagApi{.name = "TagRevert",
           .move = [](const TagRequest& to) { return to.http.put(to.admin("?revert=previous")); },
           .remove = remove_as_admin,
           .read = read_as_admin,
           .action = TagAction::kRevert,
           .adds_images = true,
           .reads_stale = false},
};

/// Holds only the tag, and is always one look behind the cluster, as if each write-back took that long.
class LaggingBackend final : public backend::Backend {
 public:
  LaggingBackend(metadata::Client& client, std::string key) : client_(client), key_(std::move(key)) {}

  std::string last_shown() const {
    const std::scoped_lock lock(mutex_);
    return shown_;
  }
  net::Task<std::string> read_small(std::string key, std::size_t /*bytes_max*/) override {
    if (key != key_) co_return missing();
    KR_CO_TRY(const auto found, co_await client_.tags.get(Repository::parse(kBackedRepository).value(), the_tag()));
    const std::scoped_lock lock(mutex_);
    shown_ = std::exchange(next_, found.row ? found.row->digest.str() : "");
    if (shown_.empty()) co_return missing();
    co_return shown_;
  }
  net::Task<backend::Object> stat(std::string /*key*/) override { co_return missing(); }
  net::Task<std::unique_ptr<backend::Download>> open(std::string /*key*/, std::uint64_t /*offset*/) override {
    co_return missing();
  }
  net::Task<std::vector<std::string>> list(std::string /*prefix*/, std::size_t /*limit*/) override {
    co_return missing();
  }
  net::Task<> write(std::string /*key*/, backend::File /*file*/) override { co_return missing(); }
  net::Task<> put(std::string /*key*/, std::string /*value*/) override { co_return missing(); }
  net::Task<> remove(std::string /*key*/) override { co_return missing(); }

 private:
  static std::unexpected<Error> missing() { return fail(Code::kNotFound, "no such object"); }

  metadata::Client& client_;
  const std::string key_;
  mutable std::mutex mutex_;
  std::string shown_, next_;
};

struct SwitchedQuota final : QuotaPort {
  bool covers(const Repository& /*repository*/) const override { return is_full; }
  net::Task<Admitted> admit(Addition /*addition*/) override { co_return fail(Code::kDenied, "the quota is used up"); }
  net::Task<> admit_body(Repository /*repository*/, std::uint64_t /*bytes*/) override { co_return Result<>(); }
  std::atomic<bool> is_full = false;
};

class TagRules : public testing::TestWithParam<std::size_t> {
 protected:
  explicit TagRules(Consistency consistency = Consistency::kStrict) : consistency_(consistency) {
    http::Router router;
    registry::add_routes(router, registry_.interfaces(store_, blobs_), registry::Mode::kPushPull);
    build_index::add_routes(router, {.catalog = &catalog_, .store = &store_, .origin_address = ""});
    admin::add_catalog_routes(router, catalog_);
    http_ = std::make_unique<HttpHarness>(std::move(router));
  }

  static const TagApi& api() { return kApis.at(GetParam()); }
  template <class T>
  T must(net::Task<T> task) {
    return net::block_on(loop_.executor(), std::move(task)).value();
  }

  void push_both(std::string_view name = "team/app") {
    repository_ = Repository::parse(name).value();
    for (const Image* image : {&old_, &new_}) {
      const TagRequest push{*http_, repository_.str(), *image};
      EXPECT_EQ(kApis.front().move(push).status, 201);
    }
  }
  TagRequest to_old(std::uint64_t revision = 0) { return {*http_, repository_.str(), old_, revision}; }
  std::optional<TagRow> row() { return must(client_.tags.get(repository_, the_tag())).row; }
  bool is_at(const Image& image) {
    const auto found = row();
    return found && found->digest == image.digest;
  }
  /// Counts the waiting tasks for a remote or a webhook.
  std::ptrdiff_t tasks_for(const std::string& target) {
    const auto found = must(client_.tasks.list(client_.shards().of(repository_), {false, std::nullopt, {}, 100}));
    return std::ranges::count_if(found.tasks, [&](const state::Task& task) { return task.row.target == target; });
  }
  static bool succeeded(const Reply& reply) { return reply.status / 100 == 2; }

  Image make_image(const std::string& seed) {
    const Digest config = blobs_.push(loop_.executor(), "config " + seed);
    const std::string text = fmt::format(
        R"({{"schemaVersion":2,"mediaType":"{}","config":{{"mediaType":"text/plain","digest":"{}","size":1}},"layers":[]}})",
        media_type::kOciManifest, config.str());
    return {text, Digest::of(text)};
  }
  backend::Backends make_backends() {
    const backend::Layout layout(backend::Layout::Names::kDocker, "");
    auto lagging =
        std::make_unique<LaggingBackend>(client_, layout.tag(Repository::parse(kBackedRepository).value(), the_tag()));
    backend_ = lagging.get();
    return backend::Backends::one("^backed/", std::make_unique<const backend::Place>("store", true, true, true, false,
                                                                                     layout, std::move(lagging)));
  }
  Policy make_policy() {
    Policy policy{.consistency = consistency_, .write_through = true, .quotas = &quota_};
    policy.protects = [this](const Repository&, const std::optional<TagName>&) {
      return Protection{is_protected_, is_protected_};
    };
    policy.remotes = [this](const Change&) {
      return has_listeners_ ? std::vector{remote_, webhook_} : std::vector<std::string>();
    };
    return policy;
  }
  static net::Task<> fetch_nothing(Repository /*repository*/, Digest /*digest*/) {
    co_return fail(Code::kNotFound, "no such blob");
  }

  const Consistency consistency_;
  const std::string remote_ = "tokyo";
  const std::string webhook_ = std::string(state::kNotified) + "ci";
  std::atomic<bool> is_protected_ = false, has_listeners_ = false;
  SwitchedQuota quota_;
  net::Loop loop_;
  net::Workers workers_;
  metadata::test::FakePort port_{metadata::Shards::make(2).value()};
  metadata::Client client_{
      port_, port_.shards(), port_.blocks, {.election_max = std::chrono::milliseconds(10), .clock = &system_clock()}};
  registry::test::RecordedBlobs blobs_{client_};
  LaggingBackend* backend_ = nullptr;
  const backend::Backends backends_ = make_backends();
  Catalog catalog_{client_,
                   {registry::test::manifest_reader(&store_), &blobs_},
                   make_policy(),
                   BackendAccess{backends_, fetch_nothing, workers_, loop_.executor()}};
  proxy::RegistryCatalog registry_{catalog_};
  const content::Store store_{port_.blocks, blobs_, registry_};
  const Image old_ = make_image("old"), new_ = make_image("new");
  Repository repository_;
  std::unique_ptr<HttpHarness> http_;
};

TEST_P(TagRules, AProtectedTagNeitherMovesNorGoes) {
  push_both();
  is_protected_ = true;
  EXPECT_EQ(api().move(to_old()).status, 403);
  EXPECT_EQ(api().remove(to_old()).status, 403);
  EXPECT_TRUE(is_at(new_));
}

TEST_P(TagRules, AQuotaRefusesOnlyAnImageThatTheRepositoryLacks) {
  push_both();
  if (api().adds_images) must(catalog_.delete_manifest(repository_, old_.digest));
  quota_.is_full = true;
  if (api().adds_images) {
    const Reply refused = api().move(to_old());
    EXPECT_EQ(refused.status, 403);
    EXPECT_TRUE(refused.body.contains("the quota is used up")) << refused.body;
    EXPECT_TRUE(is_at(new_));
    quota_.is_full = false;
  }
  EXPECT_TRUE(succeeded(api().move(to_old())));
  EXPECT_TRUE(is_at(old_));
}

TEST_P(TagRules, AWriteNeedsItsPrecondition) {
  push_both();
  const std::uint64_t revision = row().value().revision;
  EXPECT_EQ(api().move(to_old(revision + 1)).status, 412);
  EXPECT_EQ(api().remove(to_old(revision + 1)).status, 412);
  EXPECT_TRUE(is_at(new_));
  EXPECT_TRUE(succeeded(api().move(to_old(revision))));
  EXPECT_TRUE(is_at(old_));
  EXPECT_TRUE(succeeded(api().remove(to_old(row().value().revision))));
  EXPECT_FALSE(row());
}

TEST_P(TagRules, WithWriteThroughAMoveWaitsForTheBackend) {
  push_both(kBackedRepository);
  const Reply reply = api().move(to_old());
  EXPECT_TRUE(succeeded(reply)) << reply.body;
  EXPECT_EQ(reply.header("Warning"), "");
  EXPECT_EQ(backend_->last_shown(), old_.digest.str());
}

TEST_P(TagRules, RemotesAndWebhooksHearOfAMove) {
  push_both();
  has_listeners_ = true;
  EXPECT_TRUE(succeeded(api().move(to_old())));
  EXPECT_EQ(tasks_for(remote_), 1);
  EXPECT_EQ(tasks_for(webhook_), 1);
}

TEST_P(TagRules, RemotesAndWebhooksHearOfADelete) {
  push_both();
  has_listeners_ = true;
  EXPECT_TRUE(succeeded(api().remove(to_old())));
  EXPECT_EQ(tasks_for(remote_), 1);
  EXPECT_EQ(tasks_for(webhook_), 1);
}

TEST_P(TagRules, TheHistoryHasEachChange) {
  push_both();
  EXPECT_TRUE(succeeded(api().move(to_old())));
  EXPECT_TRUE(succeeded(api().remove(to_old())));
  const auto events = must(catalog_.history({repository_, the_tag()})).events;
  ASSERT_EQ(events.size(), 4U);
  EXPECT_EQ(events[0].change.action, TagAction::kDelete);
  EXPECT_EQ(events[1].change.action, api().action);
  EXPECT_EQ(events[1].digest, old_.digest);
}

TEST_P(TagRules, AReadIsStrictUnlessItAsksForAReplicasValue) {
  push_both();
  port_.set_stale(7, std::chrono::seconds(5));
  const Reply strict = api().read(to_old(), "");
  EXPECT_EQ(strict.status, 200);
  EXPECT_EQ(strict.header("Kraken-Stale"), "");
  if (api().reads_stale) EXPECT_EQ(api().read(to_old(), "?stale=true").header("Kraken-Stale"), "age=5.000, index=7");
  port_.set_down(true);
  EXPECT_EQ(api().read(to_old(), "").status, 503);
}

class TagRulesWithoutQuorum : public TagRules {
 protected:
  TagRulesWithoutQuorum() : TagRules(Consistency::kWithoutQuorum) {}

  void lose_quorum() {
    port_.set_stale(7, std::chrono::seconds(5));
    port_.set_down(true);
  }
};

TEST_P(TagRulesWithoutQuorum, APullGetsAReplicasValueOnlyWhileNoQuorumResponds) {
  push_both();
  EXPECT_EQ(api().read(to_old(), "").header("Kraken-Stale"), "");
  lose_quorum();
  const Reply reply = api().read(to_old(), "");
  EXPECT_EQ(reply.status, api().reads_stale ? 200 : 503);
  EXPECT_EQ(reply.header("Kraken-Stale"), api().reads_stale ? "age=5.000, index=7" : "");
}

TEST_P(TagRulesWithoutQuorum, ATagThatAReplicaLacksIsNotReportedAsMissing) {
  push_both();
  EXPECT_TRUE(succeeded(api().remove(to_old())));
  EXPECT_EQ(api().read(to_old(), "").status, 404);
  lose_quorum();
  EXPECT_EQ(api().read(to_old(), "").status, 503);
}

std::string api_name(const testing::TestParamInfo<std::size_t>& one) { return kApis.at(one.param).name; }

INSTANTIATE_TEST_SUITE_P(EachApi, TagRules, testing::Range<std::size_t>(0, kApis.size()), api_name);
INSTANTIATE_TEST_SUITE_P(EachApi, TagRulesWithoutQuorum, testing::Range<std::size_t>(0, kApis.size()), api_name);

}  // namespace
}  // namespace kraken::catalog
