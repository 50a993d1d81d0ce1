#include "src/node/metadata/state/keys.h"

#include <algorithm>

#include "src/base/hex.h"
#include "storage/kv/keys.h"

namespace kraken::metadata::state {
namespace {

template <class T>
void assign(Reader& key, T& part, Result<T> parsed) {
  if (parsed)
    part = *std::move(parsed);
  else
    key.reject();
}

/// Also reads the 00.
std::string_view read_terminated(Reader& key) {
  const std::string_view text = key.raw(Reader(key).rest().find('\0'));
  key.u8();
  return text;
}

Duration read_time(Reader& key) {
  const Duration time(key.i64());
  if (time < Duration::zero()) key.reject();
  return time;
}

}  // namespace

void append_part(Writer& key, const Repository& part) { key.raw(part.str()).u8(0); }
void append_part(Writer& key, const TagName& part) { key.raw(part.str()); }
void append_part(Writer& key, const std::string& part) { key.raw(part); }
void append_part(Writer& key, const Digest& part) { key.raw(part.raw()); }
void append_part(Writer& key, const PushId& part) { key.i64(part.time.count()).u64(part.random); }
void append_part(Writer& key, const TaskKey& part) { key.i64(part.due.count()).u64(part.index).u32(part.ordinal); }
void append_part(Writer& key, std::uint8_t part) { key.u8(part); }
void append_part(Writer& key, std::uint64_t part) { key.u64(part); }

void read_part(Reader& key, Repository& part) {
  if (const std::string_view name = read_terminated(key); !name.empty()) assign(key, part, Repository::parse(name));
}
void read_part(Reader& key, TagName& part) { assign(key, part, TagName::parse(key.rest())); }
void read_part(Reader& key, std::string& part) {
  part = key.rest();
  if (part.empty()) key.reject();
}
void read_part(Reader& key, Digest& part) { assign(key, part, Digest::from_raw(key.raw(32))); }
void read_part(Reader& key, PushId& part) { part = {read_time(key), key.u64()}; }
void read_part(Reader& key, TaskKey& part) { part = {read_time(key), key.u64(), key.u32()}; }
void read_part(Reader& key, std::uint8_t& part) { part = key.u8(); }
void read_part(Reader& key, std::uint64_t& part) { part = key.u64(); }
void read_part(Reader& key, InfoHash& part) { assign(key, part, InfoHash::from_raw(key.raw(20))); }
void read_part(Reader& key, PeerId& part) { assign(key, part, PeerId::from_raw(key.raw(20))); }
void read_part(Reader& key, Terminated<TagName>& part) { assign<TagName>(key, part, TagName::parse(read_terminated(key))); }
void read_part(Reader& key, Terminated<Digest>& part) { assign<Digest>(key, part, Digest::parse(read_terminated(key))); }

KeyRange::KeyRange(kv::Family of, std::string prefix) : family(of), from(std::move(prefix)), to(kv::after_prefix(from)) {}

void KeyRange::skip_to(const std::string& key) { from = std::clamp(key, from, to); }

void KeyRange::skip_past_name(const std::string& name, char end) {
  if (!name.empty()) skip_to(from + name + end);
}

Error in_row(kv::Family family, std::string_view key, const Error& error) {
  return error.within(fmt::format("family {} key {}", kv::name(family), to_hex(key)));
}

}  // namespace kraken::metadata::state
