// URLs, header values, names and JSON bodies from clients.

#include "config/host.h"
#include "http/forwarded.h"
#include "http/range.h"
#include "http/url.h"
#include "src/base/json.h"
#include "src/base/printable.h"
#include "src/core/join_token.h"
#include "src/core/manifest.h"
#include "src/core/metainfo.h"
#include "src/node/tracker/announce.h"
#include "src/registry/oci/handlers.h"
#include "tests/fuzz/target.h"

using namespace kraken;
using namespace kraken::fuzz;

namespace {

template <class... Names>
void check_round_trips(std::string_view text) {
  const auto check = []<class Name>(const Result<Name>& name) {
    require(!name || Name::parse(name->str()).value().str() == name->str());
  };
  (check(Names::parse(text)), ...);
}

void check_urls(std::string_view text) {
  require(http::path_unescape(http::path_escape(text)).value() == text);
  require(http::query_unescape(http::query_escape(text)).value() == text);
  ignore(http::parse_url(text), http::parse_query(text), http::unescape_param(text),
         http::resolve({"https", "host", 443, "/a/b?c"}, text));
}

void check_headers(std::string_view text) {
  constexpr std::uint64_t kSize = 1000;
  if (const auto ranges = registry::parse_ranges(text, kSize))
    for (const http::Range& range : *ranges) require(range.offset <= kSize && range.length <= kSize - range.offset);
  ignore(http::parse_range(text, 0), http::parse_content_range(text));
  for (const char* name : {"If-Match", "If-None-Match"})
    ignore(registry::parse_precondition({{name, std::string(text)}}));

  static const auto proxies = config::HostList::parse({"10.0.0.0/8"}).value();
  const http::Headers headers{{"X-Forwarded-For", std::string(text)}};
  require(!http::forwarded_client(headers, "192.0.2.1", proxies));
  require(config::is_address(http::forwarded_client(headers, "10.0.0.1", proxies).value_or("::1")));
}

void check_bodies(std::string_view text) {
  if (Manifest::parse(text, "")) require(scan_json(text, {}).has_value());
  if (const auto info = MetaInfo::parse(text)) require(MetaInfo::parse(info->json()).value() == *info);
  if (const auto announce = parse_message<api::Announce>(text)) ignore(tracker::announce_of(*announce));
  ignore(parse_message<api::DigestAnnounce>(text), parse_message<api::Seeds>(text), parse_message<api::Lookup>(text));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = text_of(data, size);
  check_round_trips<Repository, TagName, QualifiedTag, Namespace, UploadId, DigestName, JoinToken>(text);
  check_urls(text);
  check_headers(text);
  check_bodies(text);
  const std::string shown = printable(text);
  require(printable(shown) == shown && shown.find_first_of("\n\r\x1b") == std::string::npos);
  return 0;
}
