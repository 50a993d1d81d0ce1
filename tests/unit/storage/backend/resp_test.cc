#include "storage/backend/redis/resp.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace kraken::backend::resp {
namespace {

using ReplyKind = Reply::Kind;

/// Gives the text in steps of so many bytes. What stands behind the reply is left.
Result<Reply> parse(std::string_view text, std::size_t step) {
  Parser parser;
  while (!parser.is_done() && !text.empty()) {
    KR_TRY(const std::size_t used, parser.put(text.substr(0, step)));
    if (used < std::min(step, text.size()) && !parser.is_done()) return fail(Code::kInternal, "bytes were left");
    text.remove_prefix(used);
  }
  if (!parser.is_done()) return fail(Code::kClosed, "the reply is not over");
  return parser.take();
}

TEST(Resp, CommandsAreListsOfTheirWords) {
  EXPECT_EQ(command(std::vector<std::string>{"GET", "a b"}), "*2\r\n$3\r\nGET\r\n$3\r\na b\r\n");
  EXPECT_EQ(command_before(std::vector<std::string>{"SET", "a"}, 5), "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5\r\n");
}

TEST(Resp, ARepliesPiecesMayHaveAnySize) {
  const std::string text = "*6\r\n+OK\r\n-ERR no\r\n:-7\r\n$4\r\n\r\n\r\n\r\n$-1\r\n*2\r\n*0\r\n$0\r\n\r\n";
  for (const std::size_t step : {1UL, 2UL, 3UL, 7UL, text.size()}) {
    const auto reply = parse(text, step);
    ASSERT_TRUE(reply) << step;
    ASSERT_EQ(reply->items.size(), 6U);
    EXPECT_EQ(reply->items[0].text, "OK");
    EXPECT_EQ(reply->items[1].kind, ReplyKind::kError);
    EXPECT_EQ(reply->items[1].text, "ERR no");
    EXPECT_EQ(reply->items[2].number, -7);
    EXPECT_EQ(reply->items[3].text, "\r\n\r\n");
    EXPECT_EQ(reply->items[4].kind, ReplyKind::kNothing);
    ASSERT_EQ(reply->items[5].items.size(), 2U);
    EXPECT_EQ(reply->items[5].items[0].kind, ReplyKind::kList);
    EXPECT_EQ(reply->items[5].items[1].kind, ReplyKind::kText);
  }
}

TEST(Resp, WhatFollowsAReplyIsLeft) {
  Parser parser;
  EXPECT_EQ(parser.put(":1\r\n:2\r\n").value(), 4U);
  EXPECT_EQ(parser.take().number, 1);
}

TEST(Resp, WhatIsNoReplyIsRefused) {
  std::string deep;
  for (int i = 0; i < 9; ++i) deep += "*1\r\n";
  for (const std::string& text :
       {std::string("HTTP/1.1 400 Bad Request\r\n"), std::string("\r\n"), std::string("+OK\n"), std::string(":1x\r\n"),
        std::string(":\r\n"), std::string("$536870913\r\n"), std::string("$-2\r\n"),
        std::string("$99999999999999999999\r\n"), std::string("*1000001\r\n"), std::string("$1\r\nabc"),
        std::string("+" + std::string(70'000, 'a')), deep})
    EXPECT_EQ(parse(text, 4096).error().code, Code::kProtocol) << text.substr(0, 40);
}

TEST(Resp, TheBoundsAreThoseOfAWholeReply) {
  EXPECT_EQ(parse("*2\r\n$1\r\na\r\n$536870912\r\n", 4096).error().code, Code::kProtocol);
  EXPECT_EQ(parse("*2\r\n*600000\r\n*600000\r\n", 4096).error().code, Code::kProtocol);
}

TEST(Resp, AnyBytesEndInAReplyOrAnError) {
  std::mt19937 random(7);  // NOLINT: the same bytes in every run
  constexpr std::string_view kAlphabet = "+-:$*0123456789\r\n\r\n\r\nab";
  std::size_t replies = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string text(random() % 40, '\0');
    for (char& c : text) c = kAlphabet[random() % kAlphabet.size()];
    const auto whole = parse(text, text.size() + 1);
    const auto bytewise = parse(text, 1);
    ASSERT_EQ(whole.has_value(), bytewise.has_value()) << text;
    replies += whole ? 1 : 0;
    if (!whole) ASSERT_EQ(whole.error().code, bytewise.error().code) << text;
  }
  EXPECT_GT(replies, 10U);
}

}  // namespace
}  // namespace kraken::backend::resp
