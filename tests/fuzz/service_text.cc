// Responses of registries, Redis, S3, GCS and HDFS.

#include "storage/backend/gcs/gcs_json.h"
#include "storage/backend/hdfs/hdfs_json.h"
#include "storage/backend/redis/redis_cluster.h"
#include "storage/backend/redis/resp.h"
#include "storage/backend/registry/challenge.h"
#include "storage/backend/s3/s3_xml.h"
#include "tests/fuzz/target.h"

using namespace kraken;
using namespace kraken::fuzz;

namespace {

/// None if the reply is malformed or incomplete.
std::optional<backend::resp::Reply> parse_resp(std::string_view text, std::size_t step) {
  backend::resp::Parser parser;
  while (!text.empty() && !parser.is_done()) {
    const auto used = parser.put(text.substr(0, step));
    if (!used) return std::nullopt;
    require(*used > 0 && *used <= step);
    text.remove_prefix(*used);
  }
  return parser.is_done() ? std::optional(parser.take()) : std::nullopt;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = text_of(data, size);
  using namespace backend;
  const net::HostPort asked{"redis", 6379};
  const auto whole = parse_resp(text, size);
  const auto bytewise = parse_resp(text, 1);
  require(whole.has_value() == bytewise.has_value());
  if (whole) {
    require(whole->text == bytewise->text && whole->items.size() == bytewise->items.size());
    ignore(SlotMap::parse(*whole, asked));
  }
  if (const auto redirect = Redirect::parse(text, asked)) require(redirect->slot < kRedisSlots);

  ignore(parse_challenges(text));
  ignore(s3_xml::parse_refusal(text), s3_xml::parse_role_credentials(text), s3_xml::parse_page(text),
         s3_xml::parse_uploads(text), s3_xml::parse_upload_id(text), s3_xml::is_completion(text));
  ignore(gcs_json::parse_refusal(text), gcs_json::parse_stored(text), gcs_json::parse_page(text),
         gcs_json::parse_token(text), gcs_json::parse_account_token(text));
  ignore(hdfs_json::parse_refusal(text), hdfs_json::parse_status(text), hdfs_json::parse_listing(text),
         hdfs_json::is_done(text));
  return 0;
}
