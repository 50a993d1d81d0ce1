#include "src/node/tracker/announce.h"

#include <fmt/compile.h>
#include <fmt/format.h>

namespace kraken::tracker {
namespace {

Result<std::optional<Namespace>> namespace_if_any(const std::string& text) {
  if (text.empty()) return std::nullopt;
  return Namespace::parse(text);
}

Result<Digest> digest_of(const api::Announce& message) {
  if (message.digest) return *message.digest;
  if (message.name.empty()) return fail(Code::kInvalidArgument, "announce: \"digest\" or \"name\" is required");
  auto digest = Digest::from_hex(message.name);
  if (!digest) return fail(Code::kInvalidArgument, "announce: name: {}", digest.error().detail);
  return digest;
}

void append_id(fmt::memory_buffer& out, const PeerId& id) {
  char separator = '[';
  for (const char byte : id.raw()) {
    out.push_back(separator);
    const auto value = static_cast<std::uint8_t>(byte);
    if (value >= 100) out.push_back(static_cast<char>('0' + value / 100));
    if (value >= 10) out.push_back(static_cast<char>('0' + value / 10 % 10));
    out.push_back(static_cast<char>('0' + value % 10));
    separator = ',';
  }
  out.push_back(']');
}

}  // namespace

Result<Announce> announce_of(api::Announce message) {
  KR_TRY(const Digest digest, digest_of(message));
  KR_TRY(auto ns, namespace_if_any(message.ns));
  return Announce{digest,        message.info_hash,  std::move(message.peer.info),
                  std::move(ns), message.capability, message.growing};
}

Result<Announce> announce_of(const api::Seed& seed, PeerInfo peer) {
  KR_TRY(auto ns, namespace_if_any(seed.ns));
  peer.complete = true;
  return Announce{seed.digest, seed.info_hash.value, std::move(peer), std::move(ns)};
}

std::string announce_json(const std::vector<PeerInfo>* peers, Duration interval, const std::string* metainfo,
                          std::string_view capability) {
  fmt::memory_buffer out;
  const auto literal = [&out](std::string_view text) { out.append(text.data(), text.data() + text.size()); };
  literal("{\"peers\":");
  if (peers == nullptr) {
    literal("null");
  } else {
    char separator = '[';
    for (const auto& peer : *peers) {
      out.push_back(separator);
      separator = ',';
      literal("{\"peer_id\":");
      append_id(out, peer.peer_id);
      // An ip was checked when it came in: nothing in it needs an escape.
      fmt::format_to(std::back_inserter(out), FMT_COMPILE(",\"ip\":\"{}\",\"port\":{},\"origin\":{},\"complete\":{}}}"),
                     peer.ip, peer.port, peer.origin, peer.complete);
    }
    if (separator == '[') out.push_back('[');
    out.push_back(']');
  }
  fmt::format_to(std::back_inserter(out), FMT_COMPILE(",\"interval\":{}"), interval.count());
  if (metainfo != nullptr) {
    literal(",\"metainfo\":");
    literal(*metainfo);
  }
  // Letters, digits, '-' and '_'.
  if (!capability.empty()) fmt::format_to(std::back_inserter(out), FMT_COMPILE(",\"capability\":\"{}\""), capability);
  literal("}\n");
  return fmt::to_string(out);
}

}  // namespace kraken::tracker
