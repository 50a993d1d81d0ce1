#include "src/registry/oci/answers.h"

#include <nlohmann/json.hpp>

#include "http/errors.h"
#include "src/base/human.h"
#include "src/base/number.h"
#include "src/registry/oci/registry.h"

namespace kraken::registry {

namespace {

/// Agents recognise a backend's staleness by this text.
constexpr std::string_view kBackendStale = "stale: the backend of this repository has not confirmed this";

std::string stale_text(const Staleness& stale) {
  if (stale.is_backends) return std::string(kBackendStale);
  if (!stale.age)
    return stale.remembered ? "stale: remembered by this agent since an unknown time"
                            : "stale: the replica has had no contact with a leader since it started";
  const double seconds = in_seconds(*stale.age);
  return stale.remembered ? fmt::format("stale: the cluster is unreachable, last confirmed to this agent {:.3f} s ago", seconds)
                          : fmt::format("stale: the replica was up to date {:.3f} s ago", seconds);
}

std::string_view code_of(const Error& error, ErrorNames names) {
  switch (error.code) {
    case Code::kNotFound:
      return names.not_found;
    case Code::kInvalidArgument:
      return names.invalid;
    case Code::kDigestMismatch:
      return "DIGEST_INVALID";
    case Code::kRangeNotSatisfiable:
      return "BLOB_UPLOAD_INVALID";
    case Code::kTooLarge:
      return "SIZE_INVALID";
    case Code::kOverloaded:
      return "TOOMANYREQUESTS";
    case Code::kDenied:
      return "DENIED";
    case Code::kUnsupported:
      return "UNSUPPORTED";
    case Code::kConflict:
    case Code::kAlreadyExists:
      return "CONFLICT";
    case Code::kUnavailable:
    case Code::kDeadlineExceeded:
    case Code::kOutcomeUnknown:
    case Code::kDiskFull:
    case Code::kNotLeader:
    case Code::kCancelled:
    case Code::kClosed:
      return "UNAVAILABLE";
    default:
      return "UNKNOWN";
  }
}

std::string_view advice(Code code) {
  switch (code) {
    case Code::kUnavailable:
    case Code::kDeadlineExceeded:
    case Code::kNotLeader:
    case Code::kCancelled:
    case Code::kClosed:
    case Code::kOverloaded:
      return "; it is safe to retry";
    case Code::kOutcomeUnknown:
      return "; the write may or may not have been applied: read it back or retry";
    case Code::kDiskFull:
      return "; reads still work";
    default:
      return "";
  }
}

}  // namespace

http::Headers base_headers() { return {{"Docker-Distribution-Api-Version", "registry/2.0"}}; }

http::Answer refuse(int status, std::string_view code, std::string message, const nlohmann::json& detail) {
  nlohmann::ordered_json entry;
  entry["code"] = code;
  entry["message"] = std::move(message);
  if (!detail.is_null()) entry["detail"] = detail;
  nlohmann::ordered_json body;
  body["errors"] = nlohmann::ordered_json::array({std::move(entry)});
  http::Answer answer;
  answer.status = status;
  answer.headers = base_headers();
  answer.headers.add("Content-Type", "application/json");
  if (status == 429 || status == 503) answer.headers.add("Retry-After", "1");
  // Names come from outside and may be no UTF-8: replaced, never an exception.
  answer.body = body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
  return answer;
}

http::Answer refuse(int status, std::string_view code, std::string message) {
  return refuse(status, code, std::move(message), nlohmann::json());
}

http::Answer answer_of(const Error& cause, ErrorNames names) {
  const Error error = http::for_client(cause);
  int status = http::status_of(error.code);
  // A peer that closed, or our own stop, is no fault of this client: it may try again.
  if (error.code == Code::kClosed || error.code == Code::kCancelled || error.code == Code::kNotLeader ||
      error.code == Code::kDeadlineExceeded)
    status = 503;
  if (error.code == Code::kDigestMismatch) status = 400;
  if (error.code == Code::kUnsupported) status = 405;
  http::Answer answer = refuse(status, code_of(error, names), error.detail + std::string(advice(error.code)));
  http::add_refusal(answer.headers, error);
  return answer;
}

bool is_registry_path(std::string_view path) { return path == "/v2" || path.starts_with("/v2/"); }

http::Answer error_answer(const http::Operation&, const Error& error) {
  return answer_of(error, ErrorNames{"NAME_UNKNOWN", "NAME_INVALID"});
}

net::Task<> send(http::Exchange& exchange, http::Answer answer) {
  return exchange.reply(answer.status, std::move(answer.headers), std::move(answer.body));
}

void add_stale_headers(http::Headers& headers, const Staleness& stale) {
  const std::string age = stale.age ? fmt::format("{:.3f}", in_seconds(*stale.age)) : "unknown";
  headers.add("Kraken-Stale", fmt::format("age={}, index={}", age, stale.is_backends ? 0 : stale.index));
  if (stale.age && !stale.is_backends)
    headers.add("Age", std::to_string(std::chrono::duration_cast<std::chrono::seconds>(*stale.age).count()));
  headers.add("Warning", warning_of(stale_text(stale)));
}

void add_staleness(std::optional<Staleness>& all, const std::optional<Staleness>& part) {
  const auto age = [](const Staleness& stale) { return stale.age.value_or(Duration::max()); };
  if (part && (!all || age(*all) < age(*part))) all = part;
}

std::optional<Staleness> stale_headers(const http::Headers& headers) {
  std::string_view text = headers.first("Kraken-Stale");
  constexpr std::string_view kAge = "age=", kIndex = ", index=";
  if (!text.starts_with(kAge)) return std::nullopt;
  text.remove_prefix(kAge.size());
  const auto cut = text.find(kIndex);
  if (cut == std::string_view::npos) return std::nullopt;
  const std::string_view age = text.substr(0, cut);
  const auto index = parse_number<std::uint64_t>(text.substr(cut + kIndex.size()));
  Staleness stale;
  stale.is_backends = headers.first("Warning").contains(kBackendStale);
  if (!index) return std::nullopt;
  stale.index = *index;
  if (age == "unknown") return stale;
  const double seconds = parse_number<double>(age).value_or(-1.0);
  // A hundred years: beyond, it is no age, and would not fit.
  if (seconds < 0 || seconds >= 3.2e9) return std::nullopt;
  stale.age = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
  return stale;
}

Result<bool> stale_asked(const http::RequestHead& request) {
  const std::string text = request.query("stale").value_or("false");
  if (text == "true") return true;
  if (text == "false" || text.empty()) return false;
  return fail(Code::kInvalidArgument, "invalid stale={}: expected true or false", text);
}

std::string warning_of(std::string_view text) {
  constexpr std::size_t kBytesMax = 2000;  // The specification allows 4096 for all warnings of a response.
  std::string quoted(text.substr(0, kBytesMax));
  std::ranges::replace(quoted, '"', '\'');
  std::ranges::replace(quoted, '\\', '/');
  return "299 - \"" + quoted + "\"";
}

}  // namespace kraken::registry
