#include "src/node/shared_settings.h"

#include <utility>

#include "src/metadata/settings.h"

namespace kraken::node {

net::Task<std::vector<access::SharedRows::Row>> SharedSettings::list(std::string prefix) {
  if (!metadata_.keeps_settings())
    co_return fail(Code::kUnavailable, "this operation requires cluster version 2; run `kraken rollout finish`");
  KR_CO_TRY(auto found, co_await metadata::list_settings(metadata_, std::move(prefix), metadata::Read::kLinearizable));
  std::vector<Row> rows;
  rows.reserve(found.size());
  for (metadata::state::NamedSetting& setting : found)
    rows.push_back(
        {.name = std::move(setting.name), .value = std::move(setting.row.value), .revision = setting.row.revision});
  co_return rows;
}

net::Task<bool> SharedSettings::put(std::string name, std::optional<std::string> value, std::uint64_t revision) {
  metadata::state::PutSetting command{.name = std::move(name), .value = std::move(value), .revision = revision};
  KR_CO_TRY(const auto written, co_await metadata::put_setting(metadata_, std::move(command)));
  co_return written.has_value();
}

}  // namespace kraken::node
