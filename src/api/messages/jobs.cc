#include "src/api/messages/jobs.h"

#include <nlohmann/json.hpp>

namespace kraken::jobs {

constexpr std::array kStateNames{"PENDING", "RUNNING", "SUCCESS", "FAIL", "CANCELLED"};

std::string name(State state) { return kStateNames.at(std::to_underlying(state)); }
void to_json(nlohmann::json& json, State state) { json = name(state); }
void from_json(const nlohmann::json& json, State& state) {
  const auto* const found = std::find(kStateNames.begin(), kStateNames.end(), json.get<std::string>());
  state = found == kStateNames.end() ? State::kFail : static_cast<State>(found - kStateNames.begin());
}

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Record, id, kind, subject, node, by, dry_run, state, started_ms, updated_ms, phase,
                                   done, total, counts, error)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ScheduleStatus, kind, subject, interval_ms, last_ms, next_ms, paused)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Listing, jobs, schedules)

std::vector<Record> take_old(std::vector<Record>& records) {
  constexpr int kKept = 10;
  std::map<std::pair<std::string, bool>, int> ended;  // dry runs must not displace real ones
  std::vector<Record> old;
  for (Record& record : std::exchange(records, {}))
    (record.is_active() || ++ended[{record.kind, record.dry_run}] <= kKept ? records : old)
        .push_back(std::move(record));
  return old;
}

template <class Message>
Result<Message> decode(std::string_view text) {
  try {
    return nlohmann::json::parse(text).get<Message>();
  } catch (const nlohmann::json::exception& error) {
    return fail(Code::kProtocol, "invalid job record: {}", error.what());
  }
}

template <class Message>
std::string encode(const Message& message) {
  return nlohmann::json(message).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

template Result<Record> decode(std::string_view);
template Result<Listing> decode(std::string_view);
template std::string encode(const Record&);
template std::string encode(const Listing&);

}  // namespace kraken::jobs
