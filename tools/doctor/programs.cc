#include "tools/doctor/programs.h"

#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/program.h"

namespace kraken::doctor {

std::optional<std::string> find_program(const tools::runtime::HostFiles& files, const std::string& name) {
  for (const char* directory : {"/usr/local/sbin/", "/usr/local/bin/", "/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"})
    if (files.exists(directory + name)) return directory + name;
  return std::nullopt;
}

Result<std::string> output_of(const std::vector<std::string>& command) {
  constexpr std::size_t kOutputBytesMax = 1 << 20;
  net::Loop loop;
  auto running = net::with_deadline(std::chrono::seconds(5), net::run_program(command, std::string(), kOutputBytesMax));
  KR_TRY(auto ended, net::block_on(loop.executor(), std::move(running)));
  if (ended.code != 0) return fail(Code::kIo, "`{}` exited with {}", fmt::join(command, " "), ended.code);
  return std::move(ended.output);
}

}  // namespace kraken::doctor
