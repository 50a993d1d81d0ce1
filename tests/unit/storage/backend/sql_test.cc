// What databases do beyond the contract of tags: tables that stock made, collations, races, and servers that go away.

#include "storage/backend/sql/sql.h"

#include <gmock/gmock.h>

#include <atomic>
#include <csignal>
#include <thread>

#include "config/backends.h"
#include "config/tree.h"
#include "http/client.h"
#include "src/net/loop.h"
#include "src/net/parallel.h"
#include "storage/backend/factory.h"
#include "storage/backend/sql/sql_mysql.h"
#include "storage/backend/sql/sql_sqlite.h"
#include "tests/unit/storage/backend/entries.h"
#include "tests/unit/storage/backend/mysql_server.h"

namespace kraken::backend {
namespace {

using test::MysqlServer;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using namespace std::chrono_literals;

/// As stock makes it, in a database of the usual kind.
constexpr const char* kStocksTable =
    "CREATE TABLE tags (id bigint unsigned AUTO_INCREMENT, repository varchar(255) NOT NULL, tag varchar(128) NOT NULL,"
    " image_id varchar(2056) NOT NULL, created_at DATETIME NULL, updated_at DATETIME NULL, PRIMARY KEY (id),"
    " INDEX repository (repository), UNIQUE INDEX repository_tag (repository, tag)) COLLATE utf8mb4_general_ci";

/// Connections to the tests' own database, whatever else a server has.
constexpr const char* kOthers =
    "SELECT id FROM information_schema.PROCESSLIST WHERE db = DATABASE() AND id <> CONNECTION_ID()";

class SqlTest : public ::testing::Test {
 protected:
  ~SqlTest() override { loops_.stop(); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  Result<std::string> value(Backend& backend, const std::string& key) { return run(backend.read_small(key, 100)); }

  static std::vector<config::Backend> entries(const std::string& yaml) { return test::parse_entries(yaml).value(); }
  /// As a node has it.
  Result<std::unique_ptr<Backend>> made(const std::string& dialect, const std::string& connection_string,
                                        const std::string& more = "") {
    const auto read =
        entries(fmt::format("[{{namespace: .*, backend: {{sql: {{dialect: {}, connection_string: '{}'{}}}}}}}]",
                            dialect, connection_string, more));
    return make_backend(read[0], {client_, files_});
  }

  net::Loops loops_{1};
  net::FilePool files_{1, 8};
  http::Client client_{files_};
};

TEST_F(SqlTest, UnderACollationThatFoldsCaseNoTagTakesAnothersPlace) {
  const MysqlServer& server = MysqlServer::shared();
  server.empty();
  const auto before = server.open()().value();
  for (const char* statement : {"DROP TABLE tags", kStocksTable}) ASSERT_TRUE(before->run(statement, {}));
  Sql sql(server.open());
  ASSERT_TRUE(run(sql.put("app:v1", "small")));
  const auto refused = run(sql.put("app:V1", "large"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kDenied);
  EXPECT_EQ(value(sql, "app:v1").value(), "small");
  EXPECT_EQ(value(sql, "app:V1").error().code, Code::kNotFound);
  ASSERT_TRUE(run(sql.remove("app:V1")));
  EXPECT_EQ(value(sql, "app:v1").value(), "small");
  for (const char* tag : {"B", "_", "a-b", "a.b"}) ASSERT_TRUE(run(sql.put(fmt::format("app:{}", tag), "x")));
  EXPECT_THAT(run(sql.names("app:", "", 9)).value(), ElementsAre("B", "_", "a-b", "a.b", "v1"));

  const std::string cure = refused.error().detail.substr(refused.error().detail.find("ALTER TABLE"));
  server.say(cure);
  ASSERT_TRUE(run(sql.put("app:V1", "large"))) << cure;
  EXPECT_EQ(value(sql, "app:v1").value(), "small");
  EXPECT_EQ(value(sql, "app:V1").value(), "large");
}

TEST_F(SqlTest, TheFirstInsertsOfATagMayComeAtOnce) {
  const MysqlServer& server = MysqlServer::shared();
  server.empty();
  const kraken::test::TemporaryFolder folder;
  const std::string file = folder.path() / "tags.db";
  for (const OpenSql& open : {server.open(), OpenSql([file] { return open_sqlite(file); })}) {
    Sql one(open);
    Sql other(open);
    std::vector<net::Task<void>> puts;
    for (int i = 0; i < 40; ++i) puts.push_back((i % 2 == 0 ? one : other).put(fmt::format("app:{}", i / 8), "x"));
    const auto together = [](std::vector<net::Task<void>> tasks) -> net::Task<std::vector<Result<>>> {
      auto results = co_await net::parallel(std::move(tasks), 40);
      co_return results;
    };
    for (const Result<>& put : run(together(std::move(puts))).value()) EXPECT_TRUE(put) << put.error().detail;
    EXPECT_THAT(run(one.list("", 100)).value(), ElementsAre("app:0", "app:1", "app:2", "app:3", "app:4"));
    EXPECT_THAT(run(one.names("", "", 100)).value(), ElementsAre("app"));
  }
}

TEST_F(SqlTest, AConnectionThatTheServerClosedIsOpenedAgain) {
  const MysqlServer& server = MysqlServer::shared();
  server.empty();
  Sql sql(server.open());
  ASSERT_TRUE(run(sql.put("app:v1", "one")));
  for (const auto& row : server.say(kOthers)) server.say("KILL " + row[0]);
  const auto put = run(sql.put("app:v1", "other"));
  ASSERT_TRUE(put) << put.error().detail;
  EXPECT_EQ(value(sql, "app:v1").value(), "other");
}

TEST_F(SqlTest, AServerMayGoAndComeBack) {
  MysqlServer server;
  Sql sql(server.open());
  ASSERT_TRUE(run(sql.put("app:v1", "one")));
  server.stop();
  EXPECT_EQ(value(sql, "app:v1").error().code, Code::kUnavailable);
  EXPECT_EQ(run(sql.put("app:v1", "other")).error().code, Code::kUnavailable);
  server.start();
  EXPECT_EQ(value(sql, "app:v1").value(), "one");
}

/// Another transaction holds the row for longer than a lock is waited for, and the statement is killed meanwhile.
TEST_F(SqlTest, ARowThatIsLockedIsWaitedForAndAKilledStatementRepeated) {
  const MysqlServer& server = MysqlServer::shared();
  server.empty();
  Sql sql(server.open());
  ASSERT_TRUE(run(sql.put("app:v1", "one")));
  const auto holder = server.open()().value();
  ASSERT_TRUE(holder->run("SET autocommit = 0", {}));
  ASSERT_TRUE(holder->run("UPDATE tags SET image_id = 'held'", {}));
  std::jthread release([&] {
    const std::string waiting = std::string(kOthers) + " AND info LIKE 'INSERT INTO tags%'";
    std::vector<SqlClient::Row> found;
    for (int tries = 0; tries < 100 && found.empty(); ++tries) {
      std::this_thread::sleep_for(20ms);
      found = server.say(waiting);
    }
    EXPECT_THAT(found, ::testing::SizeIs(1));
    for (const auto& row : found) server.say("KILL QUERY " + row[0]);
    std::this_thread::sleep_for(2500ms);
    EXPECT_TRUE(holder->run("COMMIT", {}));
  });
  const auto put = run(sql.put("app:v1", "other"));
  EXPECT_TRUE(put) << put.error().detail;
  EXPECT_EQ(value(sql, "app:v1").value(), "other");
}

TEST_F(SqlTest, TlsIsUsedAndItsCertificateLookedAtWhereThatIsWanted) {
  const MysqlServer server;
  config::MysqlServer settings = server.settings();
  const auto cipher = [&](const std::string& ca) -> Result<std::string> {
    KR_TRY(const auto client, open_mysql(settings, {.ca = ca, .cert = "", .key = ""}));
    KR_TRY(const auto rows, client->run("SHOW SESSION STATUS LIKE 'Ssl_cipher'", {}));
    return rows.at(0).at(1);
  };
  EXPECT_NE(cipher("").value(), "");
  EXPECT_NE(cipher(server.certificate()).value(), "");
  EXPECT_EQ(cipher(MysqlServer().certificate()).error().code, Code::kDenied) << "a CA is named, and it is another";
  settings.tls = config::MysqlServer::Tls::kNone;
  EXPECT_EQ(cipher("").value(), "");
  settings.tls = config::MysqlServer::Tls::kVerified;
  EXPECT_EQ(cipher("").error().code, Code::kDenied) << "nobody vouches for it";
  const auto verified = cipher(server.certificate());
  ASSERT_TRUE(verified) << verified.error().detail;
  EXPECT_NE(*verified, "");
}

TEST_F(SqlTest, APasswordIsNeverShown) {
  const MysqlServer& server = MysqlServer::shared();
  std::string wrong = server.connection_string();
  wrong.insert(wrong.rfind('@'), "-word");
  const auto denied = made("mysql", wrong).value();
  const Error error = run(denied->put("app:v1", "x")).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, Not(HasSubstr("-word")));

  const auto read = entries(R"(
- {namespace: .*, backend: {sql: {dialect: mysql, connection_string: 'u:hidden1@tcp(db:3306)/kraken?a=b', user: v, password: hidden2}}}
)");
  const std::string errors = test::errors_in_entries(
      "[{namespace: .*, backend: {sql: {dialect: mysql, connection_string: 'u:hidden3@tcp(db:3307/kraken'}}}]");
  EXPECT_EQ(read[0].name, "sql:mysql/db/kraken");
  EXPECT_NE(errors, "");
  config::Tree file;
  file.at_path("backends") = test::print_entries(read);
  const std::string shown = config::to_yaml(file) + errors;
  EXPECT_THAT(shown, HasSubstr("***"));
  EXPECT_THAT(shown, Not(HasSubstr("hidden")));
}

TEST_F(SqlTest, ItsLoginMayStandBesideTheConnectionString) {
  const MysqlServer& server = MysqlServer::shared();
  server.empty();
  const config::MysqlServer settings = server.settings();
  const std::string address = fmt::format("nobody:x@tcp({}:{})/{}", settings.host, settings.port, settings.database);
  const auto sql =
      made("mysql", address, fmt::format(", user: {}, password: {}", settings.user, settings.password)).value();
  EXPECT_TRUE(run(sql->put("app:v1", "x")));
}

TEST_F(SqlTest, OnlyTagsAreKept) {
  const kraken::test::TemporaryFolder folder;
  const std::string file = folder.path() / "tags.db";
  const auto read =
      entries(fmt::format("[{{namespace: .*, backend: {{sql: {{dialect: sqlite3, connection_string: {}}}}}}}]", file));
  EXPECT_TRUE(read[0].keeps_tags());
  EXPECT_FALSE(read[0].keeps_blobs());
  EXPECT_EQ(read[0].name, "sql:sqlite3/" + file);
  const auto sql = make_backend(read[0], {client_, files_}).value();
  EXPECT_EQ(run(sql->write("a:b", {})).error().code, Code::kUnsupported);
  EXPECT_EQ(run(sql->stat(Digest::of("").hex())).error().code, Code::kUnsupported);
  for (const char* wrong :
       {"{}", "{dialect: mysql}", "{dialect: postgres, connection_string: x}",
        "{dialect: sqlite3, connection_string: ':memory:'}", "{dialect: sqlite3, connection_string: x, password: y}"})
    EXPECT_FALSE(test::parse_entries(fmt::format("[{{namespace: .*, backend: {{sql: {}}}}}]", wrong))) << wrong;
}

TEST_F(SqlTest, ConnectionsLeaveAPrimaryThatIsDemotedOrHangs) {
  const MysqlServer old;
  const MysqlServer& promoted = MysqlServer::shared();
  for (const bool hangs : {false, true}) {
    promoted.empty();
    std::atomic<const MysqlServer*> primary = &old;  // as a DNS name would lead
    Sql sql([&] {
      config::MysqlServer settings = primary.load()->settings();
      if (primary == &old) settings.read_timeout = 3s;
      return open_mysql(settings, {});
    });
    ASSERT_TRUE(run(sql.put("app:v1", "before")));
    primary = &promoted;
    hangs ? old.signal(SIGSTOP) : old.set_read_only(true);
    EXPECT_TRUE(run(sql.put("app:v2", "after")));
    hangs ? old.signal(SIGCONT) : old.set_read_only(false);
    EXPECT_THAT(promoted.say("SELECT image_id FROM tags"), ElementsAre(ElementsAre("after")));
  }
}

}  // namespace
}  // namespace kraken::backend
