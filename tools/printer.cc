#include "tools/printer.h"

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <sstream>
#include <system_error>

#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/base/printable.h"
#include "tools/image_names.h"
#include "tools/output.h"

namespace kraken::tools {
namespace {

struct PrintedLines {
  std::string schema = "kraken.result/1";
  int exit_code = 0;
  std::vector<std::string> lines{};
  void fields(this auto& s, auto each) { KR_REQUIRED(schema, exit_code, lines) }
};

}  // namespace

void Printer::emit(const Value& value) {
  if (format_ == Output::kLines) {
    lines_ += value.text;
  } else if (format_ == Output::kText || !value.json) {
    fmt::print("{}", value.text);
  } else if (!value.json->empty()) {
    fmt::print("{}{}", *value.json, value.json->ends_with('\n') ? "" : "\n");
  }
}

void Printer::redraw(const Value& value) {
  if (format_ == Output::kText && ::isatty(STDOUT_FILENO) != 0) clear_screen();
  emit(value);
}

void Printer::progress(std::string_view line) const {
  if (format_ == Output::kText) fmt::print(stderr, "{}\n", line);
}

ExitCode Printer::conclude(const Outcome& outcome) {
  emit(outcome.value);
  if (outcome.error) report(*outcome.error);
  for (const std::string& note : outcome.notes) fmt::print(stderr, "{}\n", note);
  return outcome.code;
}

void Printer::finish(ExitCode code) {
  if (format_ != Output::kLines) return;
  PrintedLines result{.exit_code = code};
  std::istringstream text(take_printable(lines_));
  for (std::string line; std::getline(text, line);) result.lines.push_back(line);
  fmt::print("{}\n", message_text(result, 2));
}

void report(const Error& error, std::string_view what) {
  std::istringstream lines(what.empty() ? error.detail : error.within(what).detail);
  log::flush();  // The reason comes last.
  for (std::string line; std::getline(lines, line);) fmt::print(stderr, "kraken: {}\n", quote_node(printable(line)));
  if (error.code == Code::kDenied && error.detail.contains("cannot verify the certificate"))
    fmt::print(stderr, "kraken: if it has a private CA, check that --ca or KRAKEN_CA names that file\n");
}

void flush_output() {
  if (std::fflush(stdout) != 0)
    throw std::system_error(errno, std::generic_category(), "standard output cannot be written");
}

}  // namespace kraken::tools
