#include "config/backends/common.h"

#include <fmt/format.h>

#include "config/address.h"
#include "config/as.h"
#include "config/host_list.h"

namespace kraken::config {

Field name_path_field(std::string& member) {
  return {"name_path", as::choice(member, {"", "docker_tag", "sharded_docker_blob", "identity"}),
          "Layout of the names. If empty, that of a Docker registry."};
}

Field root_directory_field(std::string& member) { return {"root_directory", as::text(member), "Prefix of all names."}; }

Field ca_field(std::string& member) { return {"ca", as::path(member), "PEM file of an additional CA."}; }

Field tls_field(OutboundTls& tls) {
  const Binding files = as::section({
      ca_field(tls.ca),
      {"cert", as::path(tls.cert), "PEM file with the client certificate."},
      {"key", as::path(tls.key), "PEM file with its private key, unless `cert` has it."},
  });
  const auto check_pair = [&tls](const Tree&) -> Result<> {
    if (tls.key.empty() || !tls.cert.empty()) return {};
    return fail(Code::kInvalidArgument, "it sets tls.key without tls.cert");
  };
  return {"tls", as::then(files, check_pair), "Certificates for connections to the service."};
}

Field allow_redirect_field(std::vector<std::string>& hosts) {
  return {"allow_redirect", host_list_binding(hosts),
          "Private hosts or networks to which a public service may redirect."};
}

Field plaintext_field(bool& member) {
  return {"plaintext", as::flag(member), "Let the secrets go to another host without TLS."};
}

Binding host_list_binding(std::vector<std::string>& hosts) {
  return as::separated(as::list(hosts, [](const std::string& host) -> Result<> {
    KR_CHECK(HostList::parse({host}));
    return {};
  }));
}

void BackendCheck::web_address(std::string_view key, const std::string& value) {
  if (const auto valid = check_web_address(value); !valid && !value.empty())
    wrong.push_back(fmt::format("has an invalid `{}`; {}", key, valid.error().detail));
}

void BackendCheck::host_and_port(std::string_view key, const std::string& value) {
  if (const auto valid = check_host_and_port(value); !valid && !value.empty())
    wrong.push_back(fmt::format("has an invalid address in `{}`; {}", key, valid.error().detail));
}

}  // namespace kraken::config
