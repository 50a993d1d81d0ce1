#include "src/node/metadata/raft_priority.h"

#include <sys/resource.h>
#include <unistd.h>

#include <vector>

#include "src/base/file.h"
#include "src/base/log.h"

namespace kraken::metadata {

void prefer_raft_loop() {
  constexpr int kNiceSteps = 10;  // about ten times the share of CPU time
  const int usual = ::getpriority(PRIO_PROCESS, 0);
  std::vector<id_t> others;
  bool is_raised = false;
  std::error_code ec;
  for (std::filesystem::directory_iterator at("/proc/self/task", ec), end; !ec && at != end; at.increment(ec)) {
    const auto thread = static_cast<id_t>(std::stoul(at->path().filename().string()));
    const std::string name = file::read_all(at->path() / "comm", 64).value_or("");
    if (name == "raft\n") {
      is_raised = ::setpriority(PRIO_PROCESS, thread, usual - kNiceSteps) == 0;
    } else {
      others.push_back(thread);
    }
  }
  if (is_raised) return;
  // Outside a container, a lower priority would also yield to other programs.
  const bool is_container = ::getpid() == 1 || std::filesystem::exists("/.dockerenv", ec);
  if (!is_container) return log::info("node.raft_priority", "what=\"not raised; allow it with LimitNICE=-10\"");
  for (const id_t thread : others) ::setpriority(PRIO_PROCESS, thread, usual + kNiceSteps);
}

}  // namespace kraken::metadata
