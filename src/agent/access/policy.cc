#include "src/agent/access/policy.h"

#include "src/base/file.h"
#include "src/base/log.h"

namespace kraken::agent {

Policy::Policy(std::filesystem::path file, Cluster& cluster) : file_(std::move(file)), cluster_(cluster) {
  constexpr std::size_t kPolicyBytesMax = 16 << 20;
  std::error_code error;
  if (!std::filesystem::exists(file_, error)) return;
  if (const auto saved = parse_message<AgentPolicy>(file::read_all(file_, kPolicyBytesMax).value_or(""))) {
    apply(*saved);
    version_ = saved->version;
    return;
  }
  log::warn("agent.policy_unreadable", "file={} what=\"no content is served until a node responds\"", file_.string());
  blocks_.set(fail(Code::kUnavailable, "the agent's {} file is damaged, and no node has replaced it yet",
                   file_.filename().string()));
  cluster_.set_checks_pull_secrets(true);
  version_ = "unreadable";  // so that the nodes send theirs
}

void Policy::apply(const AgentPolicy& policy) {
  blocks_.set(policy.blocks);
  cluster_.set_checks_pull_secrets(policy.passthrough);
}

Result<bool> Policy::learn(const api::HeartbeatReply& reply) {
  if (!reply.policy) return false;
  apply(*reply.policy);
  version_ = "unsaved";  // so that the nodes send it again, and do not count this agent
  KR_CHECK(file::replace(file_, message_text(*reply.policy)));
  version_ = reply.policy->version;
  return true;
}

}  // namespace kraken::agent
