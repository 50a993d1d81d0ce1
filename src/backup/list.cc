#include "src/backup/operations.h"

namespace kraken::backup {

Json summary_json(const Summary& summary, std::string_view state, std::uint64_t verified_at) {
  const auto known = [&](auto value) { return summary.finished_at == 0 ? Json() : Json(value); };
  return {{"id", summary.id},
          {"state", state == "complete" && summary.is_partial() ? "partial" : state},
          {"finished_at", time_json(summary.finished_at)},
          {"took_seconds", known(static_cast<double>(summary.took_ms) / 1000)},
          {"repositories", known(summary.repositories)},
          {"tags", known(summary.tags)},
          {"blobs", known(summary.blobs)},
          {"new_blobs", known(summary.new_blobs)},
          {"total_bytes", known(summary.total_bytes)},
          {"new_bytes", known(summary.new_bytes)},
          {"missing_blobs", known(summary.missing_blobs)},
          {"depends_on", summary.knows_backends ? Json(summary.depends_on) : Json()},
          {"verified_at", time_json(verified_at)}};
}

net::Task<Json> list(Job& job) {
  KR_CO_TRY(const Location location, co_await Location::open(job, Location::Access::kRead));
  KR_CO_TRY(const auto sets, co_await location.list());
  Json rows = Json::array();
  for (const Listed& one : sets) {
    rows.push_back(summary_json(one.set ? one.set->summary : Summary{.id = one.id}, one.state(), one.verified_at));
    rows.back()["drilled_at"] = time_json(one.drilled_at);
  }
  co_return Json{{"location", location.name()}, {"backups", rows}};
}

}  // namespace kraken::backup
