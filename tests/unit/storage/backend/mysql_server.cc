#include "tests/unit/storage/backend/mysql_server.h"

#include <openssl/pem.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <stdexcept>
#include <thread>

#include "src/base/file.h"
#include "tests/unit/storage/backend/redis_servers.h"

namespace kraken::backend::test {
namespace {

constexpr int kStartTriesMax = 600;  // of 50 ms: a machine may be busy

/// Standard output and error go to `log`.
pid_t spawn_logged(std::vector<std::string> arguments, const std::string& log) {
  std::vector<char*> words;
  for (std::string& argument : arguments) words.push_back(argument.data());
  words.push_back(nullptr);
  const pid_t parent = ::getpid();
  const UniqueFd output = file::open(log, O_WRONLY | O_CREAT | O_APPEND).value();
  const pid_t child = ::fork();
  if (child != 0) return child;
  // Between fork and exec only what is safe in a signal handler.
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);
  ::dup2(output.get(), STDOUT_FILENO);
  ::dup2(output.get(), STDERR_FILENO);
  ::execvp(words.front(), words.data());
  ::_exit(127);
}

}  // namespace

MysqlServer& MysqlServer::shared() {
  static const char* const foreign = std::getenv("KRAKEN_TEST_MYSQL");
  static const std::unique_ptr<MysqlServer> server(foreign == nullptr ? new MysqlServer() : new MysqlServer(foreign));
  return *server;
}

MysqlServer::MysqlServer(std::string foreign) : connection_string_(std::move(foreign)) {
  if (!say("SELECT id FROM tags LIMIT 1").empty())
    throw std::runtime_error("the database of KRAKEN_TEST_MYSQL has tags already, and tests would remove them");
}

MysqlServer::MysqlServer() : port_(free_port()) {
  connection_string_ = fmt::format("kraken:hidden-word@tcp(127.0.0.1:{})/kraken?parseTime=True", port_);
  const net::test::Certificate certificate_of_server("DNS:localhost,IP:127.0.0.1");
  certificate_of_server.write(certificate());
  std::FILE* const key = std::fopen((folder_.path() / "key.pem").c_str(), "w");
  PEM_write_PrivateKey(key, certificate_of_server.key, nullptr, nullptr, 0, nullptr, nullptr);
  std::fclose(key);
  const std::string init =
      "CREATE DATABASE IF NOT EXISTS kraken;\n"
      "CREATE USER IF NOT EXISTS kraken@127.0.0.1 IDENTIFIED BY 'hidden-word';\n"
      "GRANT ALL ON kraken.* TO kraken@127.0.0.1;\n";
  if (!file::replace(folder_.path() / "init.sql", init)) std::abort();
  const std::string folder = folder_.path();
  const pid_t installing =
      spawn_logged({"mariadb-install-db", "--no-defaults", "--auth-root-authentication-method=normal", "--skip-test-db",
                    "--innodb-log-file-size=4M", "--datadir=" + folder + "/data"},
                   folder + "/log");
  ::waitpid(installing, nullptr, 0);
  start();
}

MysqlServer::~MysqlServer() {
  if (port_ == 0) empty();
  stop();
}

void MysqlServer::set_read_only(bool is_on) const {
  const std::string folder = folder_.path();
  ::waitpid(spawn_logged({"mariadb", "--no-defaults", "--socket=" + folder + "/socket", "--user=root", "-e",
                          fmt::format("SET GLOBAL read_only = {}", is_on)},
                         folder + "/log"),
            nullptr, 0);
}

void MysqlServer::signal(int number) const {
  ::kill(process_, number);
  if (number == SIGSTOP) ::waitpid(process_, nullptr, WUNTRACED);  // its threads serve on until each has stopped
}

void MysqlServer::start() {
  const std::string folder = folder_.path();
  std::vector<std::string> arguments{"mariadbd",
                                     "--no-defaults",
                                     "--datadir=" + folder + "/data",
                                     "--socket=" + folder + "/socket",
                                     fmt::format("--port={}", port_),
                                     "--bind-address=127.0.0.1",
                                     "--skip-name-resolve",
                                     "--innodb-log-file-size=4M",
                                     "--innodb-buffer-pool-size=16M",
                                     "--innodb-flush-log-at-trx-commit=2",
                                     "--ssl-cert=" + certificate(),
                                     "--ssl-key=" + folder + "/key.pem",
                                     "--init-file=" + folder + "/init.sql"};
  if (::geteuid() == 0) arguments.emplace_back("--user=root");
  process_ = spawn_logged(std::move(arguments), folder + "/log");
  for (int tries = 0; tries < kStartTriesMax; ++tries) {
    if (open()()) return;
    if (::waitpid(process_, nullptr, WNOHANG) != 0) {
      process_ = -1;
      break;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  stop();
  throw std::runtime_error(
      "mariadbd does not start. It is in Debian's mariadb-server-core; KRAKEN_TEST_MYSQL names another server. It "
      "says: " +
      file::read_all(folder + "/log", 1 << 20).value_or("nothing"));
}

void MysqlServer::stop() {
  if (process_ <= 0) return;
  ::kill(process_, SIGKILL);
  ::waitpid(std::exchange(process_, -1), nullptr, 0);
}

OpenSql MysqlServer::open() const {
  return [server = settings()] { return open_mysql(server, {}); };
}

std::vector<SqlClient::Row> MysqlServer::say(const std::string& statement) const {
  const auto client = open()();
  if (!client) throw std::runtime_error("no MySQL server answers: " + client.error().detail);
  auto rows = (*client)->run(statement, {});
  if (!rows) throw std::runtime_error(statement + ": " + rows.error().detail);
  return *std::move(rows);
}

}  // namespace kraken::backend::test
