#include "tests/unit/storage/backend/redis_servers.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <thread>

#include "src/base/file.h"

namespace kraken::backend::test {
namespace {

constexpr int kTriesMax = 600;  // of 50 ms: a machine may be busy
constexpr auto kPause = std::chrono::milliseconds(50);
constexpr std::string_view kMissing =
    "redis-server does not start. It is in Debian's redis-tools (apt-get install redis-tools); "
    "KRAKEN_TEST_REDIS=host:port "
    "names another server";

pid_t spawn(std::vector<std::string> arguments) {
  std::vector<char*> words;
  for (std::string& argument : arguments) words.push_back(argument.data());
  words.push_back(nullptr);
  const pid_t parent = ::getpid();
  const pid_t child = ::fork();
  if (child != 0) return child;
  // Between fork and exec only what is safe in a signal handler.
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);
  ::execvp("redis-server", words.data());
  // The same program under another name, which redis-tools alone brings; it goes by the name it is called by.
  ::execvp("redis-check-rdb", words.data());
  ::_exit(127);
}

}  // namespace

std::uint16_t free_port() {
  const UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof(address);
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  if (::bind(fd.get(), any, size) != 0 || ::getsockname(fd.get(), any, &size) != 0) std::abort();
  return ntohs(address.sin_port);
}

RedisServers::RedisServers(Kind kind, std::vector<std::string> options) : kind_(kind) { start(std::move(options)); }

RedisServers::RedisServers(net::HostPort foreign) : kind_(Kind::kOne), addresses_{std::move(foreign)} {
  is_foreign_ = true;
  nodes_ = std::make_unique<RedisNodes>(addresses_, RedisLogin{}, std::nullopt, *files_);
}

void RedisServers::start(std::vector<std::string> options) {
  for (int i = 0; i < (kind_ == Kind::kCluster ? 3 : 1); ++i) {
    const std::uint16_t port = free_port();
    std::vector<std::string> arguments{"redis-server",
                                       "--port",
                                       std::to_string(port),
                                       "--bind",
                                       "127.0.0.1",
                                       "--save",
                                       "",
                                       "--appendonly",
                                       "no",
                                       "--dir",
                                       folder_.path(),
                                       "--logfile",
                                       fmt::format("{}.log", port)};
    if (kind_ == Kind::kCluster) {
      for (const std::string& word :
           {std::string("--cluster-enabled"), std::string("yes"), std::string("--cluster-port"),
            std::to_string(free_port()), std::string("--cluster-node-timeout"), std::string("5000"),
            std::string("--cluster-config-file"), fmt::format("{}.conf", port)})
        arguments.push_back(word);
    }
    arguments.insert(arguments.end(), options.begin(), options.end());
    processes_.push_back(spawn(std::move(arguments)));
    addresses_.push_back({"127.0.0.1", port});
  }
  nodes_ = std::make_unique<RedisNodes>(addresses_, RedisLogin{}, std::nullopt, *files_);
  for (std::size_t server = 0; server < addresses_.size(); ++server) {
    int tries = 0;
    while (say(server, {"PING"}).kind == resp::Reply::Kind::kNothing && ++tries < kTriesMax) {
      if (::waitpid(processes_[server], nullptr, WNOHANG) != 0) {
        processes_[server] = -1;
        break;
      }
      std::this_thread::sleep_for(kPause);
    }
    if (processes_[server] == -1 || tries == kTriesMax) {
      ADD_FAILURE() << kMissing;
      stop();
      return;
    }
  }
  if (kind_ == Kind::kCluster) join_cluster();
}

void RedisServers::join_cluster() {
  const std::size_t count = addresses_.size();
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t first = kRedisSlots * i / count;
    const std::size_t last = kRedisSlots * (i + 1) / count - 1;
    say(i, {"CLUSTER", "ADDSLOTSRANGE", std::to_string(first), std::to_string(last)});
    say(i, {"CLUSTER", "SET-CONFIG-EPOCH", std::to_string(i + 1)});
  }
  for (std::size_t i = 1; i < count; ++i) {
    const std::string bus = say(i, {"CONFIG", "GET", "cluster-port"}).items.at(1).text;
    say(0, {"CLUSTER", "MEET", addresses_[i].host, std::to_string(addresses_[i].port), bus});
  }
  for (std::size_t i = 0; i < count; ++i) {
    const auto is_ready = [&] {
      const std::string info = say(i, {"CLUSTER", "INFO"}).text;
      return info.contains("cluster_state:ok") && info.contains("cluster_slots_ok:16384") &&
             info.contains("cluster_size:3");
    };
    int tries = 0;
    while (!is_ready() && ++tries < kTriesMax) std::this_thread::sleep_for(kPause);
    if (tries == kTriesMax) ADD_FAILURE() << "the Redis servers do not become a cluster";
  }
}

std::shared_ptr<RedisServers> RedisServers::empty(Kind kind) {
  const char* const foreign = std::getenv("KRAKEN_TEST_REDIS");
  if (kind == Kind::kOne && foreign == nullptr) return std::make_shared<RedisServers>(kind);
  if (kind == Kind::kOne) {
    const std::shared_ptr<RedisServers> servers(new RedisServers(net::parse_host_port(foreign).value()));
    if (servers->keys() == 0) {
      const auto flush = [servers](RedisServers* all) { all->say(0, {"FLUSHDB"}); };
      return {servers.get(), flush};
    }
    ADD_FAILURE()
        << "the server of KRAKEN_TEST_REDIS does not answer, or has keys already, and tests would remove them";
    return servers;
  }
  static std::shared_ptr<RedisServers> cluster;
  if (!cluster || cluster->processes_.empty()) cluster = std::make_shared<RedisServers>(kind);
  for (std::size_t server = 0; server < cluster->addresses_.size(); ++server) cluster->say(server, {"FLUSHALL"});
  return cluster;
}

bool RedisServers::stop() {
  for (const pid_t process : std::exchange(processes_, {})) {
    if (process <= 0) continue;
    ::kill(process, SIGKILL);
    ::waitpid(process, nullptr, 0);
  }
  return !is_foreign_;
}

RedisCluster::Options RedisServers::options() const {
  return {.files = *files_, .addresses = addresses_, .is_cluster = kind_ == Kind::kCluster};
}

resp::Reply RedisServers::say(std::size_t server, std::vector<std::string> words) {
  auto reply = net::block_on(loops_.at(0).executor(), nodes_->ask(addresses_.at(server), {.words = std::move(words)}));
  return reply ? *std::move(reply) : resp::Reply();
}

std::int64_t RedisServers::keys() {
  std::int64_t sum = 0;
  for (std::size_t server = 0; server < addresses_.size(); ++server) {
    const resp::Reply size = say(server, {"DBSIZE"});
    if (size.kind != resp::Reply::Kind::kNumber) return -1;
    sum += size.number;
  }
  return sum;
}

}  // namespace kraken::backend::test
