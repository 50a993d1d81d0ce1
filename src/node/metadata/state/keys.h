#pragma once
// The keys of the metadata's rows: the shard (2 bytes), the table's kind (1 byte), then the parts that the table
// declares (tables.h). Numbers are big-endian, so byte order is the order of (shard, kind, parts).
// Threads: pure functions.

#include <string>
#include <string_view>
#include <tuple>

#include "src/base/codec.h"
#include "src/node/metadata/state/rows.h"
#include "storage/kv/family.h"

namespace kraken::metadata::state {

/// A name or digest as text, followed by 00.
template <class T>
struct Terminated : T {
  Terminated() = default;
  Terminated(const T& value) : T(value) {}
};

/// The SHA-256 of a name (DigestName::key), not of content.
struct HashedName : Digest {
  HashedName() = default;
  HashedName(const Digest& value) : Digest(value) {}
};

/// A key's shape. As an argument it refers to the parts, and must not outlive them.
template <class... Part>
struct Key {
  using Parts = std::tuple<Part...>;
  Key(const Part&... part [[clang::lifetimebound]]) : parts(part...) {}
  std::tuple<const Part&...> parts;
};

// A repository ends with 00, which no name contains. A tag or a string has no end, so it must come last.
void append_part(Writer& key, const Repository& part);
void append_part(Writer& key, const TagName& part);
void append_part(Writer& key, const std::string& part);
void append_part(Writer& key, const Digest& part);
void append_part(Writer& key, const PushId& part);
void append_part(Writer& key, const TaskKey& part);
void append_part(Writer& key, std::uint8_t part);
void append_part(Writer& key, std::uint64_t part);
template <class Tag>
void append_part(Writer& key, const Bytes20<Tag>& part) {
  key.raw(part.raw());
}
template <class T>
void append_part(Writer& key, const Terminated<T>& part) {
  key.raw(part.str()).u8(0);
}

// Each rejects the reader unless it continues with such a part. A repository may be empty.
void read_part(Reader& key, Repository& part);
void read_part(Reader& key, TagName& part);
void read_part(Reader& key, std::string& part);
void read_part(Reader& key, Digest& part);
void read_part(Reader& key, PushId& part);
void read_part(Reader& key, TaskKey& part);
void read_part(Reader& key, std::uint8_t& part);
void read_part(Reader& key, std::uint64_t& part);
void read_part(Reader& key, InfoHash& part);
void read_part(Reader& key, PeerId& part);
void read_part(Reader& key, Terminated<TagName>& part);
void read_part(Reader& key, Terminated<Digest>& part);

/// [from, to) of a scan.
struct KeyRange {
  /// All keys that start with `prefix`.
  KeyRange(kv::Family of, std::string prefix);

  bool contains(std::string_view key) const { return key >= from && key < to; }
  /// Drops the keys before `key`.
  void skip_to(const std::string& key);
  /// For a range that is still whole, and whose next part is a name: drops the keys up to `name` followed by `end`.
  /// The name need not exist or be valid. An empty one drops nothing.
  void skip_past_name(const std::string& name, char end = '\0');
  /// For such a range too: keeps the names that start with `text`.
  void narrow_to(const std::string& text) { *this = {family, from + text}; }

  kv::Family family;
  std::string from;
  std::string to;
};

/// Adds the row's place to an error.
Error in_row(kv::Family family, std::string_view key, const Error& error);

}  // namespace kraken::metadata::state
