#include <CLI/CLI.hpp>

#include "src/base/assert.h"
#include "tools/cluster/backup_command.h"
#include "tools/command.h"
#include "tools/diagnose/commands.h"

namespace kraken::tools {

void add_commands(CLI::App& app, Invocation& invocation) {
  add_serve(app, invocation);
  add_node(app, invocation);
  add_agent(app, invocation);
  add_config(app, invocation);
  add_runtime(app, invocation);
  add_push(app, invocation);
  add_pull(app, invocation);
  add_repo(app, invocation);
  add_tag(app, invocation);
  add_preheat(app, invocation);
  add_status(app, invocation);
  add_health(app, invocation);
  add_top(app, invocation);
  add_events(app, invocation);
  add_doctor(app, invocation);
  add_explain(app, invocation);
  add_swarm(app, invocation);
  add_canary(app, invocation);
  add_tune(app, invocation);
  add_inspect(app, invocation);
  add_debug(app, invocation);
  add_help(app, invocation);
  add_gc(app, invocation);
  add_retention(app, invocation);
  add_cache(app, invocation);
  add_backend(app, invocation);
  add_replicate(app, invocation);
  add_job(app, invocation);
  add_task(app, invocation);
  add_ring(app, invocation);
  add_rollout(app, invocation);
  add_heal(app, invocation);
  add_repair(app, invocation);
  add_backup(app, invocation);
  add_login(app, invocation);
  add_user(app, invocation);
  add_group(app, invocation);
  add_grant(app, invocation);
  add_revoke(app, invocation);
  add_token(app, invocation);
  add_cert(app, invocation);
  add_usage(app, invocation);
  add_block(app, invocation);
  add_testfs(app, invocation);
  add_routes(app, invocation);
  add_manual(app, invocation);
}

CLI::App* add_command(CLI::App& above, const std::string& name, const std::string& help, std::string_view group) {
  KR_ASSERT(group.empty() == (above.get_parent() != nullptr));
  return above.add_subcommand(name, help)->group(group.empty() ? "Subcommands" : std::string(group));
}

}  // namespace kraken::tools
