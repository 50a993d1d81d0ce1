#pragma once
// What agents and other nodes ask about a hub's models (src/registry/hub/imports.h). Threads: plain values.

#include <array>

#include "src/api/codec.h"
#include "src/core/names.h"

namespace kraken::hub {

enum class ImportState : std::uint8_t { kReady, kRunning, kNoRepository, kNoRevision, kGated };

/// It travels as the state's name, a space and the reference.
struct Import {
  ImportState state = ImportState::kReady;
  /// What to read: the tag, that of a listing, `latest` for `main`, or the digest that a commit abbreviates. Empty
  /// means the tag.
  std::string reference = {};

  static Result<Import> parse(std::string_view text);
  std::string str() const;
};

}  // namespace kraken::hub

namespace kraken::api {

struct ImportQuery {
  QualifiedTag tag{};
  std::string spelling{};
  Bit reference{};
  void fields(this auto& s, auto each) { KR_REQUIRED(tag) KR_ADDED(spelling, reference) }
};

struct ByQualifiedTag {
  QualifiedTag tag{};
  void fields(this auto& s, auto each) { KR_REQUIRED(tag) }
};

struct ExcerptQuery {
  Repository repository{};
  Digest digest{};
  std::string bytes{};  // FIRST-LAST
  void fields(this auto& s, auto each) {
    each("namespace", s.repository, Presence::kRequired);
    KR_REQUIRED(digest) KR_ADDED(bytes)
  }
};

struct ExcerptReply {
  static constexpr int kVerified = 200, kUnverified = 203;
  static constexpr std::array kStatuses{kVerified, kUnverified};

  int status = kVerified;
  std::string body{};
  std::string media_type = "application/octet-stream";
  void headers(this auto& s, auto each) { each("Content-Type", s.media_type); }
};

}  // namespace kraken::api
