#include "storage/backend/hdfs/hdfs_json.h"

#include <gtest/gtest.h>

namespace kraken::backend::hdfs_json {
namespace {

constexpr std::string_view kStrange[] = {
    "",
    "<html>",
    "[]",
    "null",
    R"({"FileStatus":[],"FileStatuses":7,"RemoteException":"no","boolean":"true"})",
    R"({"FileStatus":{"length":-1},"DirectoryListing":{"partialListing":{"FileStatuses":{"FileStatus":{}}}}})"};

TEST(HdfsJson, WhatHdfsNeverSaysIsAnError) {
  for (const std::string_view json : kStrange) {
    EXPECT_EQ(parse_status(json).error().code, Code::kProtocol) << json;
    EXPECT_EQ(parse_listing(json).error().code, Code::kProtocol) << json;
    EXPECT_FALSE(parse_refusal(json)) << json;
    EXPECT_EQ(is_done(json), json.empty()) << json;
  }
}

TEST(HdfsJson, ARefusalIsItsFirstLine) {
  const auto refusal = parse_refusal(
      R"({"RemoteException":{"exception":"StandbyException","javaClassName":"x","message":"It stands by.\n\tat java"}})");
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->exception, "StandbyException");
  EXPECT_EQ(refusal->message, "It stands by.");
}

TEST(HdfsJson, AListingSaysWhereItGoesOn) {
  const auto part = parse_listing(
      R"({"DirectoryListing":{"partialListing":{"FileStatuses":{"FileStatus":[)"
      R"({"pathSuffix":"a","type":"DIRECTORY","length":0},{"pathSuffix":"b","type":"FILE","length":7}]}},"remainingEntries":1}})");
  ASSERT_TRUE(part);
  ASSERT_EQ(part->entries.size(), 2U);
  EXPECT_TRUE(part->entries[0].is_folder);
  EXPECT_EQ(part->entries[1].bytes, 7U);
  EXPECT_EQ(part->next, "b");
  EXPECT_EQ(parse_listing(R"({"FileStatuses":{"FileStatus":[]}})").value().next, "");
}

}  // namespace
}  // namespace kraken::backend::hdfs_json
