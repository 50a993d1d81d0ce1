// The `kraken` binary. commands.cc lists its commands.

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <exception>
#include <system_error>

#include "tools/access/credential_helper.h"
#include "tools/command_line.h"
#include "tools/output.h"
#include "tools/secret_arguments.h"
#include "tools/words.h"

namespace {

/// A file that a descriptor below three is opened for would get what is printed.
void open_standard_descriptors() {
  for (int fd = 0; fd < 3; ++fd) {
    if (::fcntl(fd, F_GETFD) == -1 && ::open("/dev/null", O_RDWR) != fd) return;
  }
}

int end_output(int code) {
  if (std::fflush(stdout) == 0 || errno == EPIPE) return code;
  std::fprintf(stderr, "kraken: standard output cannot be written: %s\n",
               std::generic_category().message(errno).c_str());
  return code == kraken::tools::kExitOk ? int{kraken::tools::kExitFailed} : code;
}

int parse_and_run(int argc, char** argv) {
  using namespace kraken::tools;
  std::vector<std::string> words = repair_words(rewrite_words(std::vector<std::string>(argv + 1, argv + argc), "coh"));
  hide_secret_arguments(std::span(argv, static_cast<std::size_t>(argc)));
  CommandLine command_line;
  if (const auto code = command_line.parse(std::move(words))) return *code;
  return command_line.run();
}

}  // namespace

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  open_standard_descriptors();
  kraken::tools::escape_output();
  // What is said here must not throw again.
  try {
    if (argc > 0 && std::string_view(argv[0]).ends_with("docker-credential-kraken"))
      return end_output(kraken::tools::run_credential_helper(argc > 1 ? argv[1] : ""));
    return end_output(parse_and_run(argc, argv));
  } catch (const std::system_error& e) {  // of fmt::print, for one
    if (e.code() == std::errc::broken_pipe) return kraken::tools::kExitClosedPipe;
    std::fprintf(stderr, "kraken: %s\n", e.what());
  } catch (const std::exception& e) {
    std::fprintf(stderr, "kraken: %s; this is a bug, please report it with the command line\n", e.what());
  }
  return kraken::tools::kExitFailed;
}
