#include "src/node/upkeep/usage.h"

#include "src/node/metadata/client_ask.h"

namespace kraken::upkeep {

namespace state = metadata::state;
using metadata::Read;

net::Task<std::optional<state::UsageRow>> usage_of(metadata::Client& metadata, Repository repository) {
  KR_CO_TRY(const auto found,
            co_await ask(metadata, metadata.shards().of(repository), state::GetUsage{repository}, Read::kLinearizable));
  co_return found.upkeep&& found.upkeep->uncounted_at == 0 ? std::optional(found.usage) : std::nullopt;
}

}  // namespace kraken::upkeep
