#include "src/api/messages/jobs.h"

#include "src/base/json_fields.h"

namespace kraken::jobs {

constexpr std::array kStateNames{"PENDING", "RUNNING", "SUCCESS", "FAIL", "CANCELLED"};

std::string name(State state) { return kStateNames.at(std::to_underlying(state)); }
void to_json(nlohmann::ordered_json& json, State state) { json = name(state); }
void from_json(const nlohmann::ordered_json& json, State& state) {
  const auto* const found = std::find(kStateNames.begin(), kStateNames.end(), json.get<std::string>());
  state = found == kStateNames.end() ? State::kFail : static_cast<State>(found - kStateNames.begin());
}

std::vector<Record> take_old(std::vector<Record>& records) {
  constexpr int kKept = 10;
  std::map<std::pair<std::string, bool>, int> ended;  // dry runs must not displace real ones
  std::vector<Record> old;
  for (Record& record : std::exchange(records, {}))
    (record.is_active() || ++ended[{record.kind, record.dry_run}] <= kKept ? records : old)
        .push_back(std::move(record));
  return old;
}

}  // namespace kraken::jobs

namespace kraken {

KR_MESSAGES(jobs::Record, jobs::Listing)

}  // namespace kraken
