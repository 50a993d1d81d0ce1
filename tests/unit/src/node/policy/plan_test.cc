#include <gmock/gmock.h>

#include "src/base/rng.h"
#include "tests/unit/src/node/policy/cluster.h"

namespace kraken::policy {
namespace {

using namespace std::chrono_literals;
using test::administrator_of;
using ::testing::AllOf, ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty, ::testing::Not;

const std::string kSecret = "SECRET-" + std::string(32, 'x');
const std::string kEverything = R"(
name: site
users: {alice: {password_hash: "alice:$2b$04$SECRETghijklmnopqrstuupp9CdJQ17NW5a.LCwOC1mAiF0t8nq8m"}}
groups: {a: [user:alice, robot:ci]}
rules: [{repositories: [a/**, b/**], to: [group:a], may: [push, pull]}]
tokens: {ci: {may: [push], on: [a/**], ttl: 30d, secret: )" +
                                kSecret + R"(}, later: {may: [pull], on: [a/**]}}
quotas: {a/**: 1500MB}
protect: [{repositories: [a/**], tags: ["v.*", "(?i)rel"]}]
retention:
  - {repositories: [a/**], tags: [{match: "pr-.*", keep: {newest: 2}}, {match: ".*", keep: {pulled_within: 30d}}]}
  - {repositories: [a/**], untagged: {keep: {pushed_within: 36h}}}
webhook_hosts: [CI.example]
webhooks: [{name: ci, url: "https://ci.example/SECRET?a=b", headers: {Authorization: "SECRET $${x}"}, pulls: true}]
mirrors: [docker.io, {host: quay.io, username: me, password: "SECRET: #", ca: [/etc/ca.pem], aliases: [q.example]}]
remotes:
  paris: {address: "paris.example:5000", match: ["^a/"], deletes: true, security: {basic: {username: me, password: SECRET}}}
)";

auto is_refused(Code code, const char* words) {
  return ElementsAre(AllOf(HasSubstr(std::string(info(code).name) + ":"), HasSubstr(words)));
}

class Plans : public ::testing::Test, public test::Cluster {
 protected:
  ApplyRequest exported(const Author& caller = {}) const {
    const Export all = make_export(snapshot, {}, caller).value();
    ApplyRequest request;
    for (const ExportedDocument& document : all.documents) request.documents.push_back(document.text);
    return request;
  }
  template <class T>
  const T& only() const {
    return snapshot.all<T>().at(0)->template as<T>();
  }
};

TEST_F(Plans, EveryKindIsStoredAsWrittenAndExportedWithoutItsSecret) {
  const Plan first = plan({{kEverything}}).value();
  ASSERT_TRUE(write(first.writes));
  for (std::size_t kind = 0; kind < kKindCount; ++kind) EXPECT_FALSE(snapshot.table(kind).in_force.empty()) << kind;
  const config::Policy written = read_request({{kEverything}})->documents.at(0).policy;
  EXPECT_EQ(only<config::NotifiedEndpoint>(), written.webhooks.at(0));
  EXPECT_EQ(snapshot.all<config::Mirror>().at(1)->as<config::Mirror>(), written.mirrors.at(1));
  EXPECT_EQ(only<config::Remote>(), written.remotes.at(0));
  EXPECT_EQ(only<config::ProtectRule>(), (config::ProtectRule{{"a/**"}, "v.*|(?i)rel", true, true}));
  EXPECT_EQ(only<Retention>().rule, (config::RetentionRule{{"a/**"}, written.retention.at(0).tags, 36h}));

  now += 24h;
  EXPECT_THAT(plan({{kEverything}})->writes, IsEmpty());
  EXPECT_THAT(plan(exported()).value().writes, IsEmpty());
  EXPECT_THAT(message_text(first.result) + message_text(make_export(snapshot, {}, {}).value()),
              Not(HasSubstr("SECRET")));
  for (const auto& [name, row] : rows)
    if (metadata::is_saved_setting(name) && !metadata::kUsers.has(name))
      EXPECT_THAT(row.text, Not(HasSubstr("SECRET")));

  EXPECT_EQ(apply({.remove = {"site"}}).size(), first.result.changes.size());
  std::erase_if(rows, [](const auto& row) { return !row.second.exists(); });
  EXPECT_THAT(rows,
              ElementsAre(::testing::Key("access/revoked-name/client/alice"), ::testing::Key("policy/review/a/**")));
  EXPECT_THAT(plan({.remove = {"site"}})->result.unknown, ElementsAre("site"));
}

TEST_F(Plans, ARestoredEntryWaitsForItsSecret) {
  apply_text(kEverything);
  const ApplyRequest hidden = exported();
  ASSERT_TRUE(write({{metadata::kSecrets.of("policy/remote/paris")}}));
  EXPECT_THAT(snapshot.all<config::Remote>().at(0)->problem, HasSubstr("secret"));
  EXPECT_THAT(apply(hidden), is_refused(Code::kInvalidArgument, "remote paris"));
  EXPECT_THAT(apply_text(kEverything), ElementsAre("change remote paris"));
  EXPECT_EQ(only<config::Remote>().server.password.text, "SECRET");
}

TEST_F(Plans, AHiddenSecretGoesNowhereElse) {
  const auto hook = [](const char* host, const char* header) {
    return fmt::format("{{name: a, webhooks: [{{name: ci, url: 'https://{}', headers: {{X: '{}'}}}}]}}", host, header);
  };
  apply_text(hook("ci.example", "SECRET"));
  EXPECT_THAT(apply_text(hook("ci.example", "***")), IsEmpty());
  EXPECT_THAT(apply_text(hook("mine.example", "***")), is_refused(Code::kInvalidArgument, "give the secret"));
  EXPECT_TRUE(plan({{hook("ci.example", "other")}})->result.changes.at(0).new_secret);
}

TEST_F(Plans, OnlyANewSecretRestartsALifetime) {
  const auto token = [](const char* may, const char* ttl, const std::string& secret) {
    return fmt::format("{{name: a, tokens: {{ci: {{may: [{}], on: [a/**], ttl: {}, secret: {}}}}}}}", may, ttl, secret);
  };
  const WallTime start = now;
  apply_text(token("pull", "10h", kSecret));
  now += 5h;
  apply_text(token("push", "20h", kSecret));
  EXPECT_EQ(only<access::Robot>().secrets.at(0).until, start + 20h);
  apply_text(token("push", "20h", kSecret + "2"));
  EXPECT_EQ(only<access::Robot>().expires, start + 25h);
  EXPECT_EQ(only<access::Robot>().secrets.size(), 1U);
  EXPECT_THAT(apply_text(token("push", "20h", "short")), is_refused(Code::kInvalidArgument, "32 to 256"));
  EXPECT_THAT(apply_text("{name: b, tokens: {b: {may: [pull], on: [b/**], secret: " + kSecret + "2}}}"),
              is_refused(Code::kConflict, "same secret"));
}

TEST_F(Plans, AnEntryOfAnotherSourceIsAConflictUntilItIsTakenOver) {
  config::NodeConfig file;
  file.access.rules = {{{"a/**"}, {"user:bob"}, {"overwrite"}}};
  snapshot = snapshot.with_file(file);
  ASSERT_TRUE(write({{"policy/quota/a/**", "7"}}));
  const std::string quota = "{name: a, quotas: {a/**: 1GB}}";
  const std::string rule = "{name: a/b, rules: [{repositories: [a/**], to: [user:bob], may: [pull]}]}";
  EXPECT_THAT(apply_text(quota), is_refused(Code::kConflict, "by a command"));
  EXPECT_THAT(apply_text(rule), is_refused(Code::kConflict, "node.yaml"));
  EXPECT_THAT(apply({{rule}, {}, true}, administrator_of("a")), is_refused(Code::kConflict, "cluster's administrator"));
  EXPECT_EQ(apply({{quota, rule}, {}, true}).size(), 2U);
  EXPECT_EQ(snapshot.all<config::AccessRule>().size(), 1U);
  EXPECT_THAT(only<config::AccessRule>().may, ElementsAre("pull"));
  EXPECT_THAT(apply({{quota, rule}}), IsEmpty());

  const std::string moved = "{name: site, quotas: {a/**: 1GB}}";
  EXPECT_THAT(apply_text(moved), is_refused(Code::kConflict, "document a;"));
  EXPECT_THAT(apply({{moved}, {"a"}}), ElementsAre("change quota a/**"));
  EXPECT_THAT(plan({.remove = {"a/b"}})->result.warnings,
              ElementsAre(HasSubstr("applies again"), HasSubstr("still has access")));
}

TEST_F(Plans, OfTwoAtOnceForOneDocumentOnlyOneIsWritten) {
  const Plan one = plan({{"{name: a, quotas: {a/x: 1GB}}"}}).value();
  const Plan other = plan({{"{name: a, quotas: {a/y: 1GB}}"}}).value();
  const Plan unrelated = plan({{"{name: b, quotas: {b/x: 1GB}}"}}).value();
  EXPECT_TRUE(write(one.writes));
  EXPECT_FALSE(write(other.writes));
  EXPECT_TRUE(write(unrelated.writes));
}

TEST_F(Plans, ATeamChangesOnlyWhatIsBelowItsPrefix) {
  const Author lead = administrator_of("a");
  apply_text("{name: site, webhook_hosts: [ci.example], tokens: {theirs: {may: [pull], on: [hidden/**]}}}");
  apply_text("{name: a, quotas: {a/**: 1GB}}");
  const auto with = [&](const std::string& more) {
    return apply_text("{name: a, quotas: {a/**: 1GB}, " + more + "}", lead);
  };
  for (const char* outside :
       {"rules: [{repositories: [a/**, b/**], to: [user:x], may: [pull]}]", "groups: {b: [user:x]}",
        "tokens: {t: {may: [pull], on: ['**']}}", "protect: [{repositories: ['a*/**'], tags: v}]",
        "retention: [{repositories: [b/x], untagged: {keep: {pushed_within: 1d}}}]", "webhook_hosts: [mine.example]",
        "users: {x: {password_hash: '***'}}", "mirrors: [quay.io]", "remotes: {r: {address: r.example, match: [.*]}}",
        "webhooks: [{name: w, url: 'https://ci.example'}]",
        "webhooks: [{name: w, url: 'https://ci.example.mine.example', repositories: [a/**]}]",
        "webhooks: [{name: w, url: 'http://ci.example:14002', repositories: [a/**]}]",
        "webhooks: [{name: w, url: 'https://ci.example', repositories: [a/**], tls: {cert: /node.pem}}]"})
    EXPECT_THAT(with(outside), is_refused(Code::kDenied, "")) << outside;
  EXPECT_THAT(apply_text("name: a", lead), is_refused(Code::kDenied, "quota"));
  EXPECT_THAT(apply_text("name: b", lead), is_refused(Code::kDenied, "b/**"));
  EXPECT_THAT(apply({{"{name: a/t, tokens: {theirs: {may: [pull], on: [a/**]}}}"}, {}, true}, lead),
              ElementsAre(AllOf(HasSubstr("another name"), Not(HasSubstr("site")), Not(HasSubstr("hidden")))));
  EXPECT_THAT(with("webhooks: [{name: w, url: 'https://ci.example/x', repositories: [a/**]}]"),
              ElementsAre("add webhook w"));
  EXPECT_THAT(apply(exported(lead), lead), IsEmpty());

  apply_text("{name: a/base, rules: [{repositories: [hidden/**], to: [group:a], may: [pull]}]}");
  const Export seen = make_export(snapshot, {}, lead).value();
  EXPECT_THAT(seen.withheld, ElementsAre("a/base"));
  EXPECT_THAT(message_text(seen), Not(HasSubstr("hidden")));
  EXPECT_THAT(apply({.remove = {"a/base"}}, lead), ElementsAre(AllOf(HasSubstr("outside"), Not(HasSubstr("hidden")))));
}

TEST_F(Plans, NoDocumentReadsANodesSecretsOrFillsAPushWithWebhooks) {
  EXPECT_THAT(apply_text("{name: a, mirrors: [{host: quay.io, username: me, password_file: /etc/key}]}"),
              is_refused(Code::kInvalidArgument, "${file:PATH}"));
  EXPECT_THAT(apply_text("{name: a, mirrors: [{host: quay.io, credential_helper: ecr-login}]}"),
              is_refused(Code::kInvalidArgument, "node.yaml"));
  EXPECT_THAT(apply_text("{name: a, quotas: {a/**: '${HOME}'}}"), is_refused(Code::kInvalidArgument, "not set"));
  const auto add = [&](int number, const char* pattern) {
    return apply_text(
        fmt::format("{{name: d{}, webhooks: [{{name: w, url: 'https://x', repositories: ['{}']}}]}}", number, pattern));
  };
  for (int i = 0; i < 32; ++i) ASSERT_THAT(add(i, i % 2 == 0 ? "a/b/**" : "a/**"), ElementsAre("add webhook w"));
  EXPECT_THAT(add(32, "a/b/c"), is_refused(Code::kTooLarge, "32 webhooks"));
  EXPECT_THAT(add(32, "**"), is_refused(Code::kTooLarge, "32 webhooks"));
  EXPECT_THAT(add(32, "a/c"), ElementsAre("add webhook w"));
}

TEST_F(Plans, AnUnreadableRowCanStillBeReplacedAndRemoved) {
  ASSERT_TRUE(write({{"policy/quota/a", "document a\nmany"}, {"policy/quota/b", "document a\nmany"}}));
  EXPECT_THAT(make_export(snapshot, {}, {})->withheld, ElementsAre("a"));
  EXPECT_THAT(apply_text("{name: a, quotas: {a: 1GB}}"), ElementsAre("change quota a", "remove quota b"));
}

/// The model maps each quota's pattern to its source and size. An empty source is a command.
TEST_F(Plans, RandomRequestsLeaveWhatAModelExpects) {
  Rng rng(7);
  std::map<std::string, std::pair<std::string, std::uint64_t>> model;
  int refused = 0;
  for (int step = 0; step < 500; ++step) {
    const std::string name = fmt::format("d{}", rng.below(3)), pattern = fmt::format("r{}", rng.below(6));
    if (rng.below(4) == 0 && !model.contains(pattern)) {
      ASSERT_TRUE(write({{metadata::kQuotas.of(pattern), "1"}}));
      model[pattern] = {"", 1};
    }
    ApplyRequest request{{"name: " + name + "\nquotas:\n"}, {}, rng.below(3) == 0};
    auto next = model;
    std::erase_if(next, [&](const auto& entry) { return entry.second.first == name; });
    bool conflicts = false;
    for (int i = 0; i < 6; ++i) {
      if (rng.below(4) != 0) continue;
      const std::string own = fmt::format("r{}", i);
      conflicts = conflicts || (next.contains(own) && !request.take_over);
      next[own] = {name, 1 + rng.below(2)};
      request.documents[0] += fmt::format("  {}: {}B\n", own, next[own].second);
    }
    const Names changes = apply(request);
    refused += conflicts ? 1 : 0;
    if (!conflicts) model = next;
    if (!conflicts) ASSERT_THAT(apply(request), IsEmpty());
    if (conflicts) ASSERT_THAT(changes, is_refused(Code::kConflict, "--take-over"));
    decltype(model) found;
    for (const EntryPtr& entry : snapshot.all<config::Quota>())
      found[entry->as<config::Quota>().repositories] = {entry->source.document, entry->as<config::Quota>().bytes};
    ASSERT_EQ(found, model) << step;
  }
  EXPECT_GT(refused, 50);
}

TEST(PolicyRemoval, NamesWhatStillHasAccessBelowItsPrefix) {
  test::Cluster cluster;
  cluster.apply_text("{name: red, quotas: {red/**: 1GB}, protect: [{repositories: [red/**], tags: [v1]}]}");
  cluster.apply_text("{name: red/ci, tokens: {ci: {may: [push], on: [red/app]}}}");
  cluster.apply_text(
      "{name: reddish, tokens: {other: {may: [push], on: [reddish/**]}, all: {may: [pull], on: ['**']}}}");
  EXPECT_EQ(cluster.plan({.remove = {"red"}}).value().result.warnings,
            Names{"token ci still has access to the removed document's repositories; its source is document red/ci"});
  EXPECT_TRUE(cluster.plan({.remove = {"red", "red/ci"}}).value().result.warnings.empty());
  EXPECT_TRUE(cluster.plan({{"{name: red, quotas: {red/**: 1GB}}"}}).value().result.warnings.empty());
}

}  // namespace
}  // namespace kraken::policy
