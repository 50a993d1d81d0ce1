#pragma once
// Lets fmt print a digest or a name without a call of str(). Each type opts in, so that a secret that has a str(), such
// as a join token, cannot reach a log by accident. Threads: any.

#include <fmt/format.h>

#include <string_view>

namespace kraken {

/// Formats `name.str()`, and accepts what a string does, such as "{:.19}" or "{:<30}".
class NameFormatter : public fmt::formatter<fmt::string_view> {
 public:
  fmt::appender format(const auto& name, fmt::format_context& context) const { return write(name.str(), context); }

 private:
  /// This is in the source file so that fmt's padding code is compiled only once.
  fmt::appender write(std::string_view text, fmt::format_context& context) const;
};

}  // namespace kraken
