// Referrers over HTTP: what oras, notation and cosign ask for.

#include <thread>

#include "src/net/loop.h"
#include "tests/unit/src/node/servers/proxy/fixture.h"

namespace kraken::proxy::test {
namespace {

constexpr const char* kRepository = "library/app";

class ReferrersTest : public ProxyTest {
 protected:
  ReferrersTest() {
    http::Router router;
    Deps deps;
    deps.registry = {&store_, &blobs_, &manifests_, &manifests_, &manifests_};
    add_routes(router, std::move(deps));
    http_ = std::make_unique<kraken::test::HttpHarness>(std::move(router));
  }
  /// An artifact as `oras attach` makes it.
  std::string artifact(const Digest& subject, const std::string& type, const std::string& note) {
    const Digest empty = push_blob(kRepository, "{}");
    json body;
    body["schemaVersion"] = 2;
    body["mediaType"] = media_type::kOciManifest;
    if (!type.empty()) body["artifactType"] = type;
    body["config"] = {{"mediaType", "application/vnd.oci.empty.v1+json"}, {"size", 2}, {"digest", empty.str()}};
    body["layers"] = json::array({body["config"]});
    body["subject"] = {{"mediaType", media_type::kOciManifest}, {"size", 7}, {"digest", subject.str()}};
    body["annotations"] = {{"note", note}};
    return body.dump();
  }
  kraken::test::Reply attach(const Digest& subject, const std::string& type, const std::string& note) {
    const std::string body = artifact(subject, type, note);
    return push_manifest(kRepository, Digest::of(body).str(), body, media_type::kOciManifest);
  }
  /// By an entry that gives it no row among its subject's referrers.
  void attach_without_row(const Digest& subject, const std::string& type, const std::string& note) {
    const std::string body = artifact(subject, type, note);
    metadata::state::PutManifest put;
    put.repository = Repository::parse(kRepository).value();
    put.manifest = push_blob(kRepository, body);
    put.push = metadata_.new_push(port_.now());
    put.media_type = media_type::kOciManifest;
    put.size = body.size();
    put.subject = subject;
    net::Loop loop;
    EXPECT_TRUE(net::block_on(loop.executor(), metadata_.propose(put)).value().done());
  }
  kraken::test::Reply ask(const Digest& subject, const std::string& more = "") {
    return http_->get("/v2/" + std::string(kRepository) + "/referrers/" + subject.str() + more);
  }
  static std::multiset<std::string> notes(const kraken::test::Reply& reply) {
    std::multiset<std::string> out;
    for (const json& one : json::parse(reply.body)["manifests"]) out.insert(one["annotations"]["note"]);
    return out;
  }
};

TEST_F(ReferrersTest, AnUnknownSubjectHasNone) {
  const auto reply = ask(Digest::of("nothing"));
  EXPECT_EQ(reply.status, 200);
  EXPECT_EQ(reply.headers.first("Content-Type"), media_type::kOciIndex);
  const json index = json::parse(reply.body);
  EXPECT_EQ(index["schemaVersion"], 2);
  EXPECT_EQ(index["mediaType"], media_type::kOciIndex);
  EXPECT_EQ(index["manifests"], json::array());
  EXPECT_EQ(http_->get("/v2/" + std::string(kRepository) + "/referrers/sha256:12").status, 400);
}

TEST_F(ReferrersTest, WhoAttachesAtOnceLosesNobody) {
  const Digest subject = push_image(kRepository, "v1", "a");
  std::vector<std::jthread> clients;
  for (int i = 0; i < 6; ++i)
    clients.emplace_back([&, i] {
      const auto reply = attach(subject, "application/example", std::to_string(i));
      EXPECT_EQ(reply.status, 201) << reply.body;
      EXPECT_EQ(reply.headers.first("OCI-Subject"), subject.str());
    });
  clients.clear();
  EXPECT_EQ(notes(ask(subject)), (std::multiset<std::string>{"0", "1", "2", "3", "4", "5"}));
}

TEST_F(ReferrersTest, AreFilteredByTypeAndSaySo) {
  const Digest subject = Digest::of("pushed later, or never");
  EXPECT_EQ(attach(subject, "a/sbom", "1").status, 201);
  EXPECT_EQ(attach(subject, "a/signature", "2").status, 201);
  EXPECT_EQ(attach(subject, "", "3").status, 201);
  const auto some = ask(subject, "?artifactType=a/signature");
  EXPECT_EQ(notes(some), (std::multiset<std::string>{"2"}));
  EXPECT_EQ(some.headers.first("OCI-Filters-Applied"), "artifactType");
  EXPECT_EQ(notes(ask(subject, "?artifactType=a/none")).size(), 0U);
  const auto all = ask(subject, "?artifactType=");
  EXPECT_EQ(notes(all), (std::multiset<std::string>{"1", "2", "3"}));
  EXPECT_FALSE(all.headers.has("OCI-Filters-Applied"));
  // Without a type of its own it has its config's.
  EXPECT_EQ(notes(ask(subject, "?artifactType=application/vnd.oci.empty.v1%2Bjson")),
            (std::multiset<std::string>{"3"}));
}

TEST_F(ReferrersTest, LongListsComeInPages) {
  const Digest subject = Digest::of("subject");
  const std::string long_note(3000, 'n');
  for (int i = 0; i < 400; ++i) ASSERT_EQ(attach(subject, "a/b", long_note + std::to_string(i)).status, 201);
  std::multiset<std::string> seen;
  int pages = 0;
  std::string more;
  do {
    const auto reply = ask(subject, more);
    ASSERT_EQ(reply.status, 200);
    EXPECT_LT(reply.body.size(), 1'100'000U);
    seen.merge(notes(reply));
    const std::string link(reply.headers.first("Link"));
    more = link.empty() ? "" : link.substr(link.find('?'), link.find('>') - link.find('?'));
  } while (++pages < 10 && !more.empty());
  EXPECT_EQ(pages, 2);
  EXPECT_EQ(seen.size(), 400U);
}

TEST_F(ReferrersTest, AnnotationsThatAreTooLongForTheirRowAreReadFromTheManifest) {
  const Digest subject = Digest::of("subject");
  const std::string note(metadata::state::kAnnotationsMax, 'n');
  ASSERT_EQ(attach(subject, "a/b", note).status, 201);
  EXPECT_EQ(notes(ask(subject, "?artifactType=a/b")), (std::multiset<std::string>{note}));
}

TEST_F(ReferrersTest, ThoseWithoutARowAndTheEntriesOfTheFallbackTagAreMergedIn) {
  const Digest subject = push_image(kRepository, "v1", "a");
  attach_without_row(subject, "a/b", "early");
  // What has no subject, as some clients make it, and what is of another image.
  const Digest plain = push_image(kRepository, "v2", "b");
  const std::string foreign = artifact(plain, "a/b", "of another");
  ASSERT_EQ(push_manifest(kRepository, Digest::of(foreign).str(), foreign, media_type::kOciManifest).status, 201);
  json list = json::parse(index(media_type::kOciIndex, {plain, Digest::of(foreign)}));
  list["manifests"][0]["artifactType"] = "a/plain";
  list["manifests"][0]["annotations"] = {{"note", "listed"}};
  ASSERT_EQ(push_manifest(kRepository, "sha256-" + subject.hex(), list.dump(), media_type::kOciIndex).status, 201);

  for (int i = 0; i < 2; ++i) EXPECT_EQ(notes(ask(subject)), (std::multiset<std::string>{"early", "listed"}));
  EXPECT_EQ(notes(ask(subject, "?artifactType=a/plain")), (std::multiset<std::string>{"listed"}));
}

TEST_F(ReferrersTest, GoWithTheirManifest) {
  const Digest subject = Digest::of("subject");
  const std::string body = artifact(subject, "a/b", "1");
  const std::string path = "/v2/" + std::string(kRepository) + "/manifests/" + Digest::of(body).str();
  ASSERT_EQ(attach(subject, "a/b", "1").status, 201);
  ASSERT_EQ(attach(subject, "a/b", "2").status, 201);
  EXPECT_EQ(http_->remove(path).status, 202);
  EXPECT_EQ(notes(ask(subject)), (std::multiset<std::string>{"2"}));
}

}  // namespace
}  // namespace kraken::proxy::test
