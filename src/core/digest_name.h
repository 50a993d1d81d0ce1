#pragma once
// Digests as clients and manifests write them: `sha256:<64 hexadecimal digits>` or `sha512:<128>` (OCI image-spec
// "Digests"). Content is stored under its SHA-256 alone; src/node/metadata/aliases.h knows which one a SHA-512 stands
// for. Threads: plain values; a hasher has one owner.

#include <compare>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/error.h"
#include "src/core/digest.h"
#include "src/core/name_formatter.h"

namespace kraken {

class DigestName {
 public:
  /// Whatever has a SHA-256 has a name.
  DigestName(const Digest& digest) : key_(digest) {}  // NOLINT(google-explicit-constructor,hicpp-explicit-conversions)
  /// Either case of hexadecimal digits; kInvalidArgument for other algorithms, too.
  static Result<DigestName> parse(std::string_view text);
  static DigestName sha512_of(std::string_view bytes);

  bool is_sha512() const { return !sha512_.empty(); }
  /// The name itself, unless it is a SHA-512.
  std::optional<Digest> sha256() const { return is_sha512() ? std::nullopt : std::optional(key_); }
  /// Stands for the name where only a SHA-256 fits, as in keys: itself, or the SHA-256 of a SHA-512's text.
  const Digest& key() const { return key_; }
  /// In lower case.
  std::string str() const { return is_sha512() ? sha512_ : key_.str(); }

  friend auto operator<=>(const DigestName&, const DigestName&) = default;

 private:
  friend class Sha512;
  /// REQUIRES: the whole name, in lower case.
  explicit DigestName(std::string sha512) : key_(Digest::of(sha512)), sha512_(std::move(sha512)) {}

  Digest key_;
  std::string sha512_;  // "": key_ is the name
};

/// SHA-512 over a stream. `finish` may be called once.
class Sha512 {
 public:
  Sha512();
  ~Sha512();
  Sha512(Sha512&&) noexcept;
  Sha512& operator=(Sha512&&) noexcept;
  void update(std::string_view bytes);
  DigestName finish();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace kraken

template <>
struct fmt::formatter<kraken::DigestName> : kraken::NameFormatter {};
