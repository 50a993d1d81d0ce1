#include "http/errors.h"

#include "src/base/abbreviate.h"
#include "src/base/number.h"
#include "src/base/text.h"

namespace kraken::http {

Error for_client(const Error& error) { return error.refused == Refused::kLogin ? error.as(Code::kUnavailable) : error; }

void add_refusal(Headers& headers, const Error& error) {
  if (error.blame != Blame::kNode)
    headers.set(kBlameHeader, error.blame == Blame::kAccess ? "access" : error.is_withheld() ? "policy" : "backend");
  if (!error.is_refusal()) return;
  headers.set(kRefusedHeader, "1");
  if (error.retry_after_s > 0) headers.set("Retry-After", std::to_string(error.retry_after_s));
}

Error with_refusal(Error error, const Headers& headers) {
  if (const std::string_view blame = headers.first(kBlameHeader); !blame.empty())
    error.blame = blame == "access" ? Blame::kAccess : blame == "policy" ? Blame::kPolicy : Blame::kBackend;
  if (!headers.has(kRefusedHeader)) return error;
  error.refused = Refused::kPaused;
  error.retry_after_s = leading_number(headers.first("Retry-After"));
  return error;
}

std::uint32_t leading_number(std::string_view value) {
  return parse_number<std::uint32_t>(leading_digits(value)).value_or(0);
}

int status_of(Code code) {
  switch (code) {
    case Code::kInternal: return 500;
    case Code::kInvalidArgument: return 400;
    case Code::kNotFound: return 404;
    case Code::kAlreadyExists: return 409;
    case Code::kConflict: return 409;
    case Code::kUnavailable: return 503;
    case Code::kOverloaded: return 429;
    case Code::kDeadlineExceeded: return 503;  // nothing was changed, so repeating is safe
    case Code::kOutcomeUnknown: return 504;
    case Code::kDiskFull: return 507;
    case Code::kDigestMismatch: return 400;
    case Code::kTooLarge: return 413;
    case Code::kCorrupt: return 500;
    case Code::kIo: return 500;
    case Code::kCancelled: return 503;
    case Code::kClosed: return 502;
    case Code::kProtocol: return 502;
    case Code::kUnsupported: return 501;
    case Code::kNotLeader: return 503;
    case Code::kRangeNotSatisfiable: return 416;
    case Code::kDenied: return 403;
    case Code::kPending: return 202;
  }
  return 500;
}

Code code_of(int status) {
  switch (status) {
    case 202: return Code::kPending;
    case 400: return Code::kInvalidArgument;
    case 401: return Code::kDenied;
    case 403: return Code::kDenied;
    case 404: return Code::kNotFound;
    case 409: return Code::kConflict;
    case 412: return Code::kConflict;
    case 413: return Code::kTooLarge;
    case 416: return Code::kRangeNotSatisfiable;
    case 429: return Code::kOverloaded;
    case 501: return Code::kUnsupported;
    case 502: return Code::kUnavailable;
    case 503: return Code::kUnavailable;
    case 504: return Code::kOutcomeUnknown;
    case 507: return Code::kDiskFull;
    default: break;
  }
  return status >= 400 && status < 500 ? Code::kInvalidArgument : Code::kInternal;
}

Error error_from(int status, std::string_view body, std::string_view what) {
  constexpr std::size_t kShown = 400;
  body = trim_end(body, "\r\n");
  return Error{code_of(status), fmt::format("{}: HTTP {}: {}", what, status, body.empty() ? std::string(reason_of(status)) : abbreviate(body, kShown))};
}

std::string_view reason_of(int status) {
  switch (status) {
    case 100: return "Continue";
    case 200: return "OK";
    case 201: return "Created";
    case 202: return "Accepted";
    case 204: return "No Content";
    case 206: return "Partial Content";
    case 301: return "Moved Permanently";
    case 302: return "Found";
    case 303: return "See Other";
    case 304: return "Not Modified";
    case 307: return "Temporary Redirect";
    case 308: return "Permanent Redirect";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 406: return "Not Acceptable";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 410: return "Gone";
    case 411: return "Length Required";
    case 412: return "Precondition Failed";
    case 413: return "Request Entity Too Large";
    case 414: return "Request URI Too Long";
    case 415: return "Unsupported Media Type";
    case 416: return "Requested Range Not Satisfiable";
    case 417: return "Expectation Failed";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 502: return "Bad Gateway";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    case 505: return "HTTP Version Not Supported";
    case 507: return "Insufficient Storage";
    default: return "Unknown";
  }
}

Answer plain_error(const Operation& /*operation*/, const Error& error) {
  Answer out;
  out.status = status_of(for_client(error).code);
  if (out.status == 429 || out.status == 503) out.headers.add("Retry-After", "1");
  add_refusal(out.headers, error);
  if (out.status == 202 || out.status == 404 || out.status == 409) return out;
  out.headers.add("Content-Type", "text/plain; charset=utf-8");
  out.body = error.detail;
  return out;
}

}  // namespace kraken::http
