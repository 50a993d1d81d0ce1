#include "tests/unit/storage/backend/gcs_server.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <sstream>
#include <stdexcept>

#include "src/base/file.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend::test {
namespace {

// No test leaves anything in stock Kraken's form below this folder, which would change what form the others write.
constexpr const char* kRoot = "tests";

std::string variable_named(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

/// Ends with this process, however that ends.
class GcsServer {
 public:
  GcsServer() {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) throw std::runtime_error("no pipe");
    const UniqueFd output(ends[0]);
    UniqueFd input(ends[1]);
    const std::string folder = folder_.path();
    const pid_t parent = ::getpid();
    process_ = ::fork();
    if (process_ == 0) {
      // Between fork and exec only what is safe in a signal handler.
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      if (::getppid() != parent) ::_exit(1);
      ::dup2(input.get(), STDOUT_FILENO);
      ::execlp("python3", "python3", KR_GCS_SERVER, folder.c_str(), nullptr);
      ::_exit(127);
    }
    input.reset();
    std::string said;
    char buffer[1000];
    while (std::ranges::count(said, '\n') < 3) {
      const ssize_t got = ::read(output.get(), buffer, sizeof buffer);
      if (got <= 0) throw std::runtime_error("no server like Google Cloud Storage; why is said above");
      said.append(buffer, static_cast<std::size_t>(got));
    }
    std::istringstream(said) >> settings_.endpoint >> settings_.bucket >> settings_.access_file;
  }
  GcsServer(const GcsServer&) = delete;
  GcsServer& operator=(const GcsServer&) = delete;
  ~GcsServer() {
    ::kill(process_, SIGKILL);
    ::waitpid(process_, nullptr, 0);
  }
  const config::GcsBackend& settings() const { return settings_; }

 private:
  const kraken::test::TemporaryFolder folder_;
  pid_t process_ = -1;
  config::GcsBackend settings_{.root_directory = kRoot};
};

}  // namespace

config::GcsBackend gcs_settings() {
  const std::string endpoint = variable_named("KRAKEN_TEST_GCS_ENDPOINT");
  if (!endpoint.empty())
    return {.bucket = variable_named("KRAKEN_TEST_GCS_BUCKET"),
            .endpoint = endpoint,
            .root_directory = kRoot,
            .access_file = variable_named("KRAKEN_TEST_GCS_KEY")};
  static const GcsServer server;
  return server.settings();
}

bool gcs_fails_when_told() { return variable_named("KRAKEN_TEST_GCS_ENDPOINT").empty(); }

}  // namespace kraken::backend::test
