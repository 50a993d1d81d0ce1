// What is wrong, in one list: a table row for each kind, of a node alone and of a cluster.

#include "src/admin/problems.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;
using testing::HasSubstr;

json node(const char* label) {
  return {{"label", label},
          {"up", true},
          {"ready", true},
          {"groups", {{"total", 129}, {"without_leader", json::array()}}},
          {"peers", json::array({{{"label", "x"}, {"up", true}}})},
          {"repair", {{"without_copy", 0}}}};
}

json whole() {
  return {{"nodes", {node("a"), node("b"), node("c")}},
          {"summary", {{"without_leader", json::array()}}},
          {"links", json::array()},
          {"repair", {{"without_copy", 0}}}};
}

TEST(Problems, AHealthyClusterHasNone) {
  EXPECT_TRUE(problems_of_node(node("a")).empty());
  EXPECT_EQ(json::array(), problems_of(whole()));
}

struct Case {
  const char* code;
  const char* severity;
  const char* text;
  void (*node)(json&);
  void (*status)(json&);
};

TEST(Problems, EachKindIsSaidOfTheNodeAndOnceOfTheCluster) {
  const Case cases[] = {
      {"not_ready", "ticket", "shard 3 has no leader",
       [](json& one) { one["ready"] = false, one["not_ready"] = "shard 3 has no leader"; }, nullptr},
      {"no_pushes", "page", "the disk of /x is full",
       [](json& one) { one["takes_no_pushes"] = "pushes are refused: the disk of /x is full"; }, nullptr},
      {"fenced", "ticket", "shard 7 is fenced: odd",
       [](json& one) { one["fenced"] = json::array({{{"shard", 7}, {"why", "odd"}}}); }, nullptr},
      {"backend", "ticket", "write-back to backend s3:x is delayed: no login",
       [](json& one) { one["backends"] = json::array({{{"name", "s3:x"}, {"why", "no login"}}}); }, nullptr},
      {"refused", "ticket", "x: another cluster's", [](json& one) { one["peers"][0]["refused"] = "another cluster's"; },
       nullptr},
      {"no_leader", "page", "shards without a leader (4, 5)",
       [](json& one) { one["groups"]["without_leader"] = {4, 5}; },
       [](json& all) { all["summary"]["without_leader"] = {4, 5}; }},
      {"no_copy", "page", "2 blobs have no healthy replica", [](json& one) { one["repair"]["without_copy"] = 2; },
       [](json& all) { all["repair"]["without_copy"] = 2; }},
      {"link_cut", "ticket", "a and c cannot reach each other",
       [](json& one) { one["links"] = json::array({{{"between", {"a", "c"}}, {"way", "b"}}}); },
       [](json& all) { all["links"] = json::array({{{"between", {"a", "c"}}, {"way", "b"}}}); }},
  };
  for (const Case& one : cases) {
    json alone = node("a");
    one.node(alone);
    const auto found = problems_of_node(alone);
    ASSERT_EQ(1U, found.size()) << one.code;
    EXPECT_EQ(one.code, found[0].code);
    EXPECT_THAT(found[0].text, HasSubstr(one.text));

    json status = whole();
    one.node(status["nodes"][0]);
    if (one.status != nullptr) one.status(status);
    const json all = problems_of(status);
    ASSERT_EQ(1U, all.size()) << all;
    EXPECT_EQ(one.code, all[0]["code"]);
    EXPECT_EQ(one.severity, all[0]["severity"]);
    EXPECT_THAT(all[0]["text"].get<std::string>(), HasSubstr(one.text));
    EXPECT_EQ(one.status == nullptr, all[0].contains("node"));
  }
}

TEST(Problems, ANodeThatDoesNotAnswerIsDown) {
  json status = whole();
  status["nodes"][1] = {{"label", "b"}, {"up", false}, {"error", "refused"}};
  const json all = problems_of(status);
  ASSERT_EQ(1U, all.size()) << all;
  EXPECT_EQ((json{{"code", "down"},
                  {"severity", "ticket"},
                  {"node", "b"},
                  {"subject", "b"},
                  {"text", "unreachable: refused"},
                  {"since", nullptr},
                  {"next", "kraken heal"}}),
            all[0]);
}

TEST(Problems, ACauseThatSeveralNodesSeeIsListedOnceWithItsEarliestStart) {
  json status = whole();
  status["nodes"][0]["problems"] = problem_rows({{"backend", "a", "s3", "403", "", WallTime(std::chrono::hours(2))}});
  status["nodes"][1]["problems"] = problem_rows({{"backend", "b", "s3", "503", "", WallTime(std::chrono::hours(1))}});
  const json all = problems_of(status);
  ASSERT_EQ(1U, all.size()) << all;
  EXPECT_EQ("1970-01-01T01:00:00Z", all[0]["since"]);
  EXPECT_FALSE(all[0].contains("node"));
}

// It is on its way out, and what it waits for is nobody's business.
TEST(Problems, ANodeThatLeavesMayBeUnready) {
  json status = whole();
  status["nodes"][2].update({{"leaves", true},
                             {"ready", false},
                             {"not_ready", "not in the ring"},
                             {"takes_no_pushes", "pushes are refused"}});
  EXPECT_EQ(json::array(), problems_of(status));
}

}  // namespace
}  // namespace kraken::admin
