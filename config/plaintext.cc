#include "config/plaintext.h"

#include <algorithm>

#include "config/address.h"
#include "config/text.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

std::unexpected<Error> plaintext_refusal(std::string_view secret, std::string_view remedy) {
  return fail(Code::kInvalidArgument,
              "would send {} to another host without TLS; {}, or add `plaintext: true` to the entry if the network is "
              "trusted",
              secret, remedy);
}

bool any_is_plaintext(const std::vector<std::string>& addresses, bool uses_tls) {
  return std::ranges::any_of(addresses, [&](const std::string& one) { return is_plaintext(one, uses_tls); });
}

Result<> check_secrets(const RegistryBackend& registry) {
  const bool has_login = registry.has_login();
  if (!(has_login || registry.passthrough) || !is_plaintext(registry.address, !registry.plain)) return {};
  return plaintext_refusal(has_login ? "its password" : "pull secrets", "use an https:// address");
}

Result<> check_secrets(const HuggingFaceBackend& hub) {
  if (hub.token_file.empty() || !is_plaintext(hub.address, true)) return {};
  return plaintext_refusal("its token", "use an https:// address");
}

Result<> check_secrets(const HdfsBackend& hdfs) {
  if (hdfs.delegation_token.empty() || !any_is_plaintext(hdfs.namenodes, hdfs.https)) return {};
  return plaintext_refusal("its delegation token", "set `https: true`");
}

Result<> check_secrets(const RedisBackend& redis) {
  const bool has_password =
      !redis.password.text.empty() || !redis.password_file.empty() || !redis.redis_sentinel.password.text.empty();
  if (!has_password || !any_is_plaintext(addresses_of(redis), redis.tls)) return {};
  return plaintext_refusal("its password", "set `tls: true` beside it");
}

Result<> check_secrets(const GcsBackend& gcs) {
  const bool has_login = !gcs.access_blob.text.empty() || !gcs.access_file.empty() || !gcs.credentials.empty();
  if (!has_login || !is_plaintext(gcs.endpoint, true)) return {};
  return plaintext_refusal("its access token", "use an https:// endpoint");
}

/// The secret key only signs, and is never sent.
Result<> check_secrets(const S3Backend& s3) {
  if (s3.aws_session_token.text.empty() || !is_plaintext(s3.endpoint, !s3.disable_ssl)) return {};
  return plaintext_refusal("its session token", "remove `disable_ssl`");
}

/// Any parameter may be a credential, whatever its name, except the one that takes the digest.
Result<> check_query(const std::string& url) {
  const std::size_t query = url.find('?');
  if (query == std::string::npos || !is_plaintext(url, false)) return {};
  if (url.find("%s", query) != std::string::npos && url.find('&', query) == std::string::npos) return {};
  return plaintext_refusal("the query of its URL, which may hold a token,", "use https://");
}

Result<> check_secrets(const HttpBackend& files) { return check_query(files.download_url.text); }

Result<> check_secrets(const ShadowBackend& shadow) {
  for (const Backend& side : shadow.sides) KR_CHECK(check_plaintext(side));
  return {};
}

/// Any other header may be a credential, whatever its name.
bool is_public_header(const std::string& name) {
  const std::string lower = lower_case(name);
  return lower == "accept" || lower == "content-type" || lower == "host" || lower == "user-agent";
}

}  // namespace

Result<> check_plaintext(const Backend& entry) {
  const bool has_redis_tls = std::holds_alternative<RedisBackend>(entry.settings) && entry.tls != OutboundTls();
  if (entry.plaintext || has_redis_tls) return {};
  const auto check_type = [](const auto& settings) -> Result<> {
    if constexpr (requires { check_secrets(settings); }) return check_secrets(settings);
    return {};
  };
  return std::visit(check_type, entry.settings);
}

Result<> check_plaintext(const Remote& remote) { return remote.plaintext ? Result<>() : check_secrets(remote.server); }

Result<> check_plaintext(const NotifiedEndpoint& endpoint) {
  if (endpoint.plaintext || !is_plaintext(endpoint.url, false)) return {};
  for (const auto& header : endpoint.headers)
    if (!is_public_header(header.first)) return plaintext_refusal("its header " + header.first, "use an https:// url");
  return check_query(endpoint.url);
}

}  // namespace kraken::config
