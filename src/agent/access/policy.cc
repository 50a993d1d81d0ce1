#include "src/agent/access/policy.h"

#include "src/base/file.h"
#include "src/base/json_fields.h"

namespace kraken::agent {
namespace {

struct PolicyEnvelope {
  std::optional<AgentPolicy> policy;
  void fields(this auto& s, auto each) { KR_SPARSE(policy) }
};

}  // namespace

Policy::Policy(std::filesystem::path file, Cluster& cluster) : file_(std::move(file)), cluster_(cluster) {
  constexpr std::size_t kPolicyBytesMax = 16 << 20;
  const auto saved =
      parse_message<AgentPolicy>(file::read_all(file_, kPolicyBytesMax).value_or("")).value_or(AgentPolicy());
  apply(saved);
  version_ = saved.version;
}

void Policy::apply(const AgentPolicy& policy) {
  blocks_.set(policy.blocks);
  cluster_.set_checks_pull_secrets(policy.passthrough);
}

Result<bool> Policy::learn(std::string_view response) {
  KR_TRY(const auto said, parse_message<PolicyEnvelope>(response));
  if (!said.policy) return false;
  apply(*said.policy);
  version_ = "unsaved";  // so that the nodes send it again, and do not count this agent
  KR_CHECK(file::replace(file_, message_text(*said.policy)));
  version_ = said.policy->version;
  return true;
}

}  // namespace kraken::agent
