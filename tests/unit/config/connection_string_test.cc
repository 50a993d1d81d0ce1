// Connection strings as Go's MySQL driver reads them.

#include "config/connection_string.h"

#include <gmock/gmock.h>

namespace kraken::config {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(ConnectionString, StocksFormIsRead) {
  const MysqlServer server = parse_mysql_server("user:pass@tcp(db.example:3307)/kraken?parseTime=True").value();
  EXPECT_EQ(server.user, "user");
  EXPECT_EQ(server.password, "pass");
  EXPECT_EQ(server.host, "db.example");
  EXPECT_EQ(server.port, 3307);
  EXPECT_EQ(server.database, "kraken");
  EXPECT_EQ(server.tls, MysqlServer::Tls::kIfOffered);
}

TEST(ConnectionString, WhatIsLeftOutIsAsInGosDriver) {
  const MysqlServer server = parse_mysql_server("/kraken").value();
  EXPECT_EQ(server.user + server.password, "");
  EXPECT_EQ(server.host, "127.0.0.1");
  EXPECT_EQ(server.port, 3306);
  EXPECT_EQ(parse_mysql_server("tcp(db)/x").value().port, 3306);
  EXPECT_EQ(parse_mysql_server("tcp([::1]:3307)/x").value().host, "::1");
  EXPECT_EQ(parse_mysql_server("tcp([::1])/x").value().port, 3306);
  EXPECT_EQ(parse_mysql_server("u@unix(/run/mysqld/s.sock)/x").value().socket, "/run/mysqld/s.sock");
}

TEST(ConnectionString, APasswordMayHaveAnyCharacter) {
  for (const char* password : {"a:b", "a@b", "a/b", "a(b)c", "tcp(x)/y", "?&=%", "@", ""}) {
    const auto server = parse_mysql_server(fmt::format("u:{}@tcp(db:1)/x?tls=true", password));
    ASSERT_TRUE(server) << password;
    EXPECT_EQ(server->password, password);
    EXPECT_EQ(server->host, "db");
    EXPECT_EQ(server->tls, MysqlServer::Tls::kVerified);
  }
}

TEST(ConnectionString, ParametersThatMeanSomethingHereAreTaken) {
  const auto server =
      parse_mysql_server("/x?tls=skip-verify&timeout=5s&readTimeout=1m&loc&&allowCleartextPasswords=true").value();
  EXPECT_EQ(server.tls, MysqlServer::Tls::kUnverified);
  EXPECT_EQ(server.timeout, std::chrono::seconds(5));
  EXPECT_EQ(server.read_timeout, std::chrono::minutes(1));
  EXPECT_TRUE(server.clear_password);
}

TEST(ConnectionString, WhatIsWrongIsSaidAndNothingOfItRepeated) {
  for (const char* text : {"", "u:hidden", "u:hidden@tcp(db:3306)", "u:hidden@tcp(db:3306)/", "u:hidden@tcp(db:x)/k",
                           "u:hidden@tcp(db:0)/k", "u:hidden@tcp(db:65536)/k", "u:hidden@tcp(db:3306/k",
                           "u:hidden@udp(db:3306)/k", "u:hidden@tcp(db:1)/k?tls=hidden", "/k?timeout=hidden"}) {
    const auto server = parse_mysql_server(text);
    ASSERT_FALSE(server) << text;
    EXPECT_THAT(server.error().detail, Not(HasSubstr("hidden")));
  }
}

/// Any text has an answer: here every one that a cut, a doubled or a changed character makes of a long one.
TEST(ConnectionString, EveryTextHasAnAnswer) {
  const std::string whole = "u:p@tcp([::1]:3306)/k?tls=true&timeout=5s&a=b";
  std::size_t good = 0;
  for (std::size_t at = 0; at < whole.size(); ++at) {
    for (const char other : std::string_view("\0 :@/()[]?&=%x", 14)) {
      std::string text = whole;
      text[at] = other;
      good += parse_mysql_server(text) ? 1 : 0;
      good += parse_mysql_server(text.substr(0, at + 1)) ? 1 : 0;
      good += parse_mysql_server(text.substr(at)) ? 1 : 0;
      good += parse_mysql_server(text.insert(at, 1, other)) ? 1 : 0;
    }
  }
  EXPECT_GT(good, 100U);
}

TEST(ConnectionString, AFileOfSqliteIsWithoutTheParametersOfGosDriver) {
  EXPECT_EQ(sqlite_file("/var/lib/tags.db?_busy_timeout=5"), "/var/lib/tags.db");
  EXPECT_EQ(sqlite_file("file:/var/lib/tags.db?mode=rw"), "file:/var/lib/tags.db?mode=rw");
}

}  // namespace
}  // namespace kraken::config
