#include "tools/client/secrets.h"

#include <re2/re2.h>

#include <algorithm>

#include "src/base/file.h"
#include "tools/client/transfer.h"

namespace kraken::client {
namespace {

constexpr std::uint64_t kKeyFileBytesMax = 32 << 10;

bool has_secret_name(const std::string& path) {
  static const RE2 directory(R"((?i)/\.(ssh|gnupg|aws|azure|kube|password-store|config/(gcloud|gh|kraken|rclone))/)");
  static const RE2 name(R"((?i)/()"
                        R"(\.env([._~-][^/]*)?|\.envrc|[._]netrc|\.git-credentials|\.git/config|\.npmrc|\.pypirc|)"
                        R"(\.pgpass|\.my\.cnf|\.htpasswd|\.s3cfg|\.boto|\.vault-token|\.terraformrc|\.dockercfg|)"
                        R"(\.docker/config\.json|containers/auth\.json|kubeconfig|kaggle\.json|)"
                        R"(\.?huggingface/token|stored_tokens|\.(cargo|gem)/credentials[^/]*|)"
                        R"((application_default_)?credentials\.json|secrets\.(toml|ya?ml|json)|)"
                        R"(id_(rsa|dsa|ecdsa|ed25519)(_sk)?|[^/]*\.(env|key|p12|pfx|jks|ppk|password|tfstate))"
                        R"()$)");
  static const RE2 sample(R"((?i)/\.env\.(example|sample|template)$)");
  const std::string rooted = "/" + path;
  return RE2::PartialMatch(rooted, directory) ||
         (RE2::PartialMatch(rooted, name) && !RE2::PartialMatch(rooted, sample));
}

Result<bool> holds_secret(const std::filesystem::path& root, const artifact::File& file) {
  // In PEM, also as a string of JSON; or a file with only a token of the Hugging Face Hub.
  static const RE2 content(
      R"(-----BEGIN [A-Z0-9 ]*PRIVATE KEY[A-Z ]*-----(\s*\n|\\n)\s*[A-Za-z0-9+/]|^hf_[A-Za-z0-9]{30,}\s*$)",
      RE2::Latin1);
  std::error_code error;
  const std::filesystem::path real = std::filesystem::canonical(root / file.path, error);
  if (error) return fail_errno(error.value(), "read " + file.path);
  if (has_secret_name(file.path) || has_secret_name(real.string())) return true;
  if (file.bytes > kKeyFileBytesMax) return false;
  KR_TRY(const std::string text, file::read_all(real, kKeyFileBytesMax));
  return RE2::PartialMatch(text, content);
}

bool is_named(const std::string& path, const Selection& selection) {
  return std::ranges::any_of(selection.include, [&](const std::string& pattern) {
    std::string literal = pattern;
    std::erase(literal, '*');
    return pattern == path || (artifact::is_included(path, {pattern}) && has_secret_name(literal));
  });
}

}  // namespace

Result<> refuse_secrets(const std::filesystem::path& root, const std::vector<artifact::File>& files,
                        const Selection& selection) {
  std::vector<std::string> found;
  for (const artifact::File& file : files) {
    if (is_named(file.path, selection)) continue;
    KR_TRY(const bool is_secret, holds_secret(root, file));
    if (is_secret) found.push_back(file.path);
  }
  if (found.empty()) return {};
  std::ranges::sort(found);
  return fail(Code::kInvalidArgument,
              "nothing was pushed, because these files may hold secrets:{}\nleave each out with --exclude NAME, or "
              "publish it with {}--include PATH",
              as_lines(found), selection.include.empty() ? "--include '*' " : "");
}

}  // namespace kraken::client
