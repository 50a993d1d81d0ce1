#include "src/registry/auth/challenge.h"

#include "src/base/printable.h"
#include "src/base/text.h"
#include "src/registry/oci/answers.h"

namespace kraken::access {

std::string_view credentials(const http::Operation& head, std::string_view scheme) {
  const std::string_view text = head.headers.first("Authorization");
  if (text.size() <= scheme.size() || text[scheme.size()] != ' ' ||
      !http::equal_ignoring_case(text.substr(0, scheme.size()), scheme))
    return {};
  return trim_start(text.substr(scheme.size()), " ");
}

http::Answer error_response(const http::Operation& operation, int status, std::string_view code,
                            const std::string& message) {
  if (operation.route.api == http::Api::kOci) return registry::refuse(status, code, printable(message));
  return {
      .status = status, .headers = {{"Content-Type", "text/plain; charset=utf-8"}}, .body = printable(message) + "\n"};
}

}  // namespace kraken::access
