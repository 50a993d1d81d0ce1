#include "src/node/teams/other_nodes.h"

#include <algorithm>

#include "src/api/teams.h"

namespace kraken::teams {

net::Task<Names> OtherNodes::lent_secrets(std::string repository) const {
  const peers::Broadcast to_those_up{.with_leaving = true, .only = is_up};
  KR_CO_TRY(auto responses,
            co_await nodes.call_all(api::kTeams.lent_secrets({repository}), peers::ready(NameList()), to_those_up));
  Names secrets;
  for (NameList& node : responses.values) std::ranges::move(node.names, std::back_inserter(secrets));
  co_return secrets;
}

net::Task<std::vector<Usage>> OtherNodes::open_uploads() const {
  const peers::Broadcast to_those_up{.timeout = std::chrono::seconds(1), .only = is_up};
  KR_CO_TRY(const auto responses,
            co_await nodes.call_all(api::kTeams.node_traffic(), peers::ready(UsageReport()), to_those_up));
  std::vector<Usage> uploads;
  for (const UsageReport& node : responses.values)
    std::ranges::copy_if(node.repositories, std::back_inserter(uploads),
                         [](const Usage& one) { return one.uploads > 0; });
  co_return uploads;
}

}  // namespace kraken::teams
