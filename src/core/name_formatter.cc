#include "src/core/name_formatter.h"

namespace kraken {

fmt::appender NameFormatter::write(std::string_view text, fmt::format_context& context) const {
  return fmt::formatter<fmt::string_view>::format(text, context);
}

}  // namespace kraken
