// Text and values in configuration files.

#include "config/address.h"
#include "config/connection_string.h"
#include "config/expression.h"
#include "config/host_list.h"
#include "config/text.h"
#include "config/values.h"
#include "tests/fuzz/target.h"

using namespace kraken;
using namespace kraken::fuzz;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = text_of(data, size);
  using namespace config;
  ignore(plain_text(std::string(text)), is_utf8(text), tabbed_line(text));
  if (!text.empty()) ignore(quote_at(text, 0, 1), quote_at(text, size / 2, 1));
  ignore(parse_boolean(text), parse_integer(text), parse_bits(text), parse_mysql_server(text), sqlite_file(text));
  ignore(has_user_part(text), is_plaintext(text, false), check_web_address(text), check_host_and_port(text));
  ignore(check_search_expression(std::string(text)));
  if (const auto duration = parse_duration(text))
    require(*duration >= Duration::zero() && !format_duration(*duration).empty());
  if (const auto bytes = parse_bytes(text)) require(parse_bytes(format_bytes(*bytes)).value() == *bytes);
  if (const auto hosts = HostList::parse({std::string(text)})) ignore(hosts->has(text, "10.0.0.1"));
  return 0;
}
