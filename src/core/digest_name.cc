#include "src/core/digest_name.h"

#include <openssl/evp.h>

#include <array>
#include <span>

#include "src/base/assert.h"
#include "src/base/hex.h"

namespace kraken {

namespace {

constexpr std::string_view kSha512 = "sha512:";
using Raw = std::array<std::uint8_t, 64>;

}  // namespace

Result<DigestName> DigestName::parse(std::string_view text) {
  if (text.starts_with(kSha512)) {
    Raw raw;
    if (!from_hex(text.substr(kSha512.size()), raw))
      return fail(Code::kInvalidArgument, "invalid SHA-512 \"{:.150}\": expected 128 hexadecimal digits", text);
    return DigestName(std::string(kSha512) + to_hex(raw));
  }
  if (!text.starts_with("sha256:"))
    return fail(Code::kInvalidArgument,
                "invalid digest \"{:.80}\": expected sha256:<64 hexadecimal digits> or sha512:<128 hexadecimal digits>",
                text);
  KR_TRY(const Digest digest, Digest::parse(text));
  return DigestName(digest);
}

DigestName DigestName::sha512_of(std::string_view bytes) {
  Sha512 hasher;
  hasher.update(bytes);
  return hasher.finish();
}

struct Sha512::State {
  State() : context(EVP_MD_CTX_new()) { KR_ASSERT(context != nullptr); }
  ~State() { EVP_MD_CTX_free(context); }
  State(const State&) = delete;
  State& operator=(const State&) = delete;
  EVP_MD_CTX* context;
};

Sha512::Sha512() : state_(std::make_unique<State>()) {
  KR_ASSERT(EVP_DigestInit_ex(state_->context, EVP_sha512(), nullptr) == 1);
}
Sha512::~Sha512() = default;
Sha512::Sha512(Sha512&&) noexcept = default;
Sha512& Sha512::operator=(Sha512&&) noexcept = default;

void Sha512::update(std::string_view bytes) {
  KR_ASSERT(EVP_DigestUpdate(state_->context, bytes.data(), bytes.size()) == 1);
}

DigestName Sha512::finish() {
  Raw raw;
  unsigned length = 0;
  KR_ASSERT(EVP_DigestFinal_ex(state_->context, raw.data(), &length) == 1 && length == raw.size());
  return DigestName(std::string(kSha512) + to_hex(raw));
}

}  // namespace kraken
