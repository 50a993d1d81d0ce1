#include "src/base/time_text.h"

#include <algorithm>
#include <format>
#include <sstream>
#include <utility>

namespace kraken {
namespace {

/// These spell out %T, for which libstdc++ would accept the minute 60.
const char* time_pattern(TimeForm form) {
  switch (form) {
    case TimeForm::kRfc3339:
      return "%FT%H:%M:%SZ";
    case TimeForm::kDateTime:
      return "%FT%H:%M:%S";
    case TimeForm::kDate:
      return "%F";
    case TimeForm::kCompact:
      return "%Y%m%dT%H%M%SZ";
    case TimeForm::kHttp:
      return "%a, %d %b %Y %H:%M:%S GMT";
  }
  std::unreachable();
}

constexpr std::chrono::sys_seconds start_of_year(int year) {
  return std::chrono::sys_days(std::chrono::year(year) / 1 / 1);
}

}  // namespace

std::string format_time(std::chrono::sys_seconds time, TimeForm form) {
  time = std::clamp(time, start_of_year(0), start_of_year(10'000) - std::chrono::seconds(1));
  return std::vformat(std::string("{:") + time_pattern(form) + "}", std::make_format_args(time));
}

std::optional<WallTime> parse_time(std::string_view text, TimeForm form, TimeParsing parsing) {
  // RFC 3339 and HTTP allow a leap second, as in 23:59:60, which chrono refuses. We read it as the next minute's first.
  std::string accepted(text);
  const std::size_t sixty = accepted.find(":60");
  const bool is_leap = sixty != std::string::npos && sixty == accepted.find(':') + 3;
  if (is_leap) accepted.replace(sixty, 3, ":59");

  std::istringstream in(std::move(accepted));
  std::chrono::sys_seconds time;
  if (!std::chrono::from_stream(in >> std::ws, time_pattern(form), time)) return std::nullopt;
  if (is_leap) time += std::chrono::seconds(1);

  const bool is_acceptable = parsing == TimeParsing::kStrict
                                 ? in.peek() == std::istringstream::traits_type::eof() && time < start_of_year(2262)
                                 : time <= from_unix_seconds(9'000'000'000);
  if (!is_acceptable || time < start_of_year(1970)) return std::nullopt;
  return time;
}

}  // namespace kraken
