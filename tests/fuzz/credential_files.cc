// Docker's config.json, the key of a Google service account, and a file with one secret. No helper is run.

#include "src/base/json.h"
#include "src/base/secret.h"
#include "storage/backend/gcs/gcs_account.h"
#include "tests/fuzz/target.h"
#include "tools/access/credential_file.h"

using namespace kraken;
using namespace kraken::fuzz;

namespace {

/// The seeds have it as their password.
constexpr std::string_view kSecret = "hunter2";

template <class T>
void require_discretion(const Result<T>& result) {
  require(result.has_value() || !result.error().detail.contains(kSecret));
}

/// Within the limits, the reader agrees with the library's own.
void check_reader(std::string_view text) {
  const auto plain = parse_json(text);
  const auto ordered = parse_json<nlohmann::ordered_json>(text);
  require(plain.has_value() == ordered.has_value());
  if (!plain) return require(plain.error().detail.contains("more than") || !nlohmann::json::accept(text));
  require(plain->dump() == nlohmann::json::parse(text).dump());
  require(ordered->dump() == nlohmann::ordered_json::parse(text).dump());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = text_of(data, size);
  check_reader(text);
  const auto saved = tools::find_credential(text, "config.json", "registry.test:5000", "team/app");
  require(!saved || saved->password.empty() || saved->helper.empty());
  require_discretion(saved);
  require_discretion(backend::GcsAccount::parse(text));
  require_discretion(secret_of(text));
  return 0;
}
