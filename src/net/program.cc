#include "src/net/program.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <cerrno>

#include "src/base/file.h"
#include "src/net/deadline.h"
#include "src/net/io.h"

namespace kraken::net {

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace {

/// Killed and waited for if it has not ended by then.
class Child {
 public:
  explicit Child(pid_t pid) : pid_(pid) {}
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;
  ~Child() {
    if (pid_ == 0) return;
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
  }
  /// Its exit code, once it has ended.
  std::optional<int> ended() {
    int status = 0;
    if (::waitpid(pid_, &status, WNOHANG) != pid_) return std::nullopt;
    pid_ = 0;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }

 private:
  pid_t pid_;
};

/// `input` may be -1. Its signals are as a shell would leave them, whatever this process does with its
/// own.
Result<pid_t> spawn(const std::vector<std::string>& words, int input, int output) {
  std::vector<char*> arguments;
  for (const auto& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  if (input < 0) {
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
  } else {
    posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
    posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  }
  posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t none;
  sigset_t all;
  ::sigemptyset(&none);
  ::sigfillset(&all);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setsigdefault(&attributes, &all);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  pid_t pid = 0;
  const int error = ::posix_spawnp(&pid, arguments[0], &files, &attributes, arguments.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  if (error == ENOENT) return fail(Code::kNotFound, "executable {} not found in PATH", words[0]);
  if (error != 0) return fail_errno(error, "start " + words[0]);
  return pid;
}

}  // namespace

Task<ProgramEnded> run_program(std::vector<std::string> words, std::optional<std::string> input,
                               std::size_t output_bytes_max) {
  const UniqueFd input_file(input ? ::memfd_create("kraken-input", MFD_CLOEXEC) : -1);
  if (input) KR_CO_CHECK(file::write_at(input_file.get(), *input, 0));
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) co_return fail_errno(errno, "pipe");
  asio::posix::stream_descriptor reading(co_await asio::this_coro::executor, ends[0]);
  UniqueFd writing(ends[1]);
  KR_CO_TRY(const pid_t pid, spawn(words, input_file.get(), writing.get()));
  Child child(pid);
  writing.reset();

  ProgramEnded ended;
  std::string part(4096, '\0');
  for (;;) {
    auto [ec, count] = co_await reading.async_read_some(asio::buffer(part), net::kTuple);
    if (ec == asio::error::eof) break;
    if (ec) co_return std::unexpected(net::error_of(ec, words[0]));
    ended.output.append(part, 0, count);
    if (ended.output.size() > output_bytes_max) ended.output.erase(0, ended.output.size() - output_bytes_max);
  }
  // It has closed its streams, so it ends about now.
  for (;;) {
    if (const auto code = child.ended()) {
      ended.code = *code;
      co_return ended;
    }
    KR_CO_CHECK(co_await net::sleep_for(10ms));
  }
}

}  // namespace kraken::net
