#include "config/cron.h"

#include <re2/re2.h>

#include <sstream>
#include <vector>

#include "src/base/text.h"

namespace kraken::config {
namespace {

struct CronField {
  const char* name;
  unsigned least, most;
};
constexpr CronField kCronFields[] = {
    {"minute", 0, 59}, {"hour", 0, 23}, {"day", 1, 31}, {"month", 1, 12}, {"weekday", 0, 7}};

Result<std::bitset<60>> parse_cron_field(const std::string& text, const CronField& field) {
  static const re2::RE2 kItem(R"((?:\*|(\d\d?)(?:-(\d\d?))?)(?:/(\d\d?))?)");
  const auto invalid = fail(Code::kInvalidArgument, "invalid {} \"{}\"; use *, numbers from {} to {}, ranges and steps",
                            field.name, text, field.least, field.most);
  std::bitset<60> values;
  for (const std::string_view item : split(text, ',')) {
    std::string from, to, every;
    if (!re2::RE2::FullMatch(std::string(item), kItem, &from, &to, &every)) return invalid;
    const std::size_t first = from.empty() ? field.least : std::stoul(from);
    std::size_t last = from.empty() || !every.empty() ? field.most : first;
    if (!to.empty()) last = std::stoul(to);
    const std::size_t step = every.empty() ? 1 : std::stoul(every);
    if (first < field.least || first > last || last > field.most || step == 0) return invalid;
    for (std::size_t value = first; value <= last; value += step) values.set(value);
  }
  return values;
}

}  // namespace

Result<Cron> Cron::parse(const std::string& text) {
  std::vector<std::string> words;
  std::istringstream stream(text);
  for (std::string word; stream >> word;) words.push_back(word);
  if (words.size() != 5)
    return fail(Code::kInvalidArgument, "\"{}\" must have five cron fields, such as \"0 2 * * *\"", text);
  Cron cron;
  for (std::size_t i = 0; i < words.size(); ++i) {
    KR_TRY(cron.fields_[i], parse_cron_field(words[i], kCronFields[i]));
  }
  if (cron.fields_[4][7]) cron.fields_[4].set(0);  // Sunday
  cron.either_day_ = !words[2].starts_with('*') && !words[4].starts_with('*');
  if (cron.next({}) == WallTime::max()) return fail(Code::kInvalidArgument, "\"{}\" matches no date", text);
  return cron;
}

WallTime Cron::next(WallTime time) const {
  namespace chrono = std::chrono;
  constexpr chrono::days kCalendarCycle(28 * 366);
  const auto& [minutes, hours, days, months, weekdays] = fields_;
  const chrono::sys_days today = chrono::floor<chrono::days>(time);
  for (chrono::sys_days day = today; day < today + kCalendarCycle; day += chrono::days(1)) {
    const chrono::year_month_day date(day);
    const bool by_date = days[unsigned(date.day())], by_weekday = weekdays[chrono::weekday(day).c_encoding()];
    if (!months[unsigned(date.month())] || !(either_day_ ? by_date || by_weekday : by_date && by_weekday)) continue;
    for (unsigned minute = 0; minute < 24 * 60; ++minute) {
      const WallTime candidate = day + chrono::minutes(minute);
      if (hours[minute / 60] && minutes[minute % 60] && candidate > time) return candidate;
    }
  }
  return WallTime::max();
}

}  // namespace kraken::config
