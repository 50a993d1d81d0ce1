#include "tools/outcome.h"

#include "src/base/printable.h"

namespace kraken::tools {

ExitCode exit_code_of(const Error& error) {
  switch (error.code) {
    case Code::kUnavailable:
    case Code::kOverloaded:
    case Code::kDeadlineExceeded:
    case Code::kOutcomeUnknown:
    case Code::kClosed:
      return kExitUnavailable;
    case Code::kNotFound:
      return kExitNotFound;
    case Code::kCorrupt:
    case Code::kDigestMismatch:
      return kExitDamaged;
    default:
      return kExitFailed;
  }
}

ExitCode exit_code_at_start(const Error& error) {
  return error.code == Code::kUnsupported ? kExitDamaged : exit_code_of(error);
}

Outcome::Outcome(std::unexpected<Error> failed) : Outcome(refused(failed.error())) {
  if (failed.error().code == Code::kConflict) code = kExitChanged;
}

Outcome Outcome::exits_with(ExitCode exit_code) && {
  code = exit_code;
  return std::move(*this);
}

Outcome Outcome::after(Value result) && {
  value = std::move(result);
  return std::move(*this);
}

Outcome Outcome::except_on(const std::vector<std::string>& hosts, std::string_view prefix) && {
  for (const std::string& host : hosts) notes.push_back(fmt::format("kraken: {}{}", prefix, printable(host)));
  if (!hosts.empty() && code == kExitOk) code = kExitPartial;
  return std::move(*this);
}

Outcome failure(const Error& error, std::string_view what) {
  Outcome outcome(exit_code_of(error));
  outcome.error = what.empty() ? error : error.within(what);
  return outcome;
}

Outcome refused(const Error& error, std::string_view what) {
  return failure(error, what).exits_with(error.code == Code::kInvalidArgument ? kExitUsage : exit_code_of(error));
}

Outcome bad_configuration(const Error& error, std::string_view what) {
  return failure(error, what).exits_with(kExitConfig);
}

Outcome outcome_of(const Result<>& done, std::string_view what) {
  return done ? Outcome() : failure(done.error(), what);
}

}  // namespace kraken::tools
