#include "src/node/backup/operations.h"

namespace kraken::backup {

Overview overview_of(const Summary& summary, std::string_view state, std::uint64_t verified_at) {
  const auto known = [&](auto value) { return summary.finished_at == 0 ? std::nullopt : std::optional(value); };
  Overview out{summary.id,
               std::string(state == "complete" && summary.is_partial() ? "partial" : state),
               time_text(summary.finished_at),
               time_text(verified_at),
               known(static_cast<double>(summary.took_ms) / 1000),
               known(summary.repositories),
               known(summary.tags),
               known(summary.blobs),
               known(summary.new_blobs),
               known(summary.total_bytes),
               known(summary.new_bytes),
               known(summary.missing_blobs)};
  if (summary.knows_backends) out.depends_on.emplace(summary.depends_on.begin(), summary.depends_on.end());
  return out;
}

net::Task<ListResult> list(Job& job) {
  KR_CO_TRY(const Location location, co_await Location::open(job, Location::Access::kRead));
  KR_CO_TRY(const auto sets, co_await location.list());
  ListResult result{location.name()};
  for (const Listed& one : sets)
    result.backups.push_back(
        {overview_of(one.set ? one.set->summary : Summary{.id = one.id}, one.state(), one.verified_at),
         time_text(one.drilled_at)});
  co_return result;
}

}  // namespace kraken::backup
