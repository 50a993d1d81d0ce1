#include <boost/preprocessor/cat.hpp>

#include "tools/command.h"

// A name in a section stands for the function `Commands <name>_commands()`, which a file below tools defines.
#define KR_ADD_COMMANDS(r, data, name)             \
  extern Commands BOOST_PP_CAT(name, _commands)(); \
  sections.back().lists.push_back(BOOST_PP_CAT(name, _commands));
#define KR_HELP_SECTION(heading, ...) \
  sections.push_back({heading, {}});  \
  KR_FOR_EACH(KR_ADD_COMMANDS, , __VA_ARGS__)

namespace kraken::tools {

std::vector<HelpSection> help_sections() {
  std::vector<HelpSection> sections;
  KR_HELP_SECTION("Everyday", serve, status, login, transfer, catalog, repository, preheat, where, policy, help)
  KR_HELP_SECTION("Set up and run", daemon, config, from_env, zone, schema, runtime, unpack)
  KR_HELP_SECTION("Monitor and diagnose", agents, health, top, events, doctor, explain_pull, explain_access, swarm,
                  canary, tune, inspect, debug)
  KR_HELP_SECTION("Storage and background work", gc, retention, cache, backend, registry_import, replicate, job, task)
  KR_HELP_SECTION("Change and recover a cluster", ring, rollout, rollout_next, rollout_check, heal, repair, backup)
  KR_HELP_SECTION("Access control", user, grant, token, cert, cert_automation, cert_token, cert_revoke, cert_show)
  KR_HELP_SECTION("Quotas and blocks", usage, block)
  KR_HELP_SECTION("Other", testfs, routes, manual)
  return sections;
}

}  // namespace kraken::tools

#undef KR_HELP_SECTION
#undef KR_ADD_COMMANDS
