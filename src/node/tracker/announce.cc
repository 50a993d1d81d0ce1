#include "src/node/tracker/announce.h"

#include <fmt/compile.h>
#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

namespace kraken::tracker {

namespace {

using nlohmann::json;

constexpr std::size_t kHostBytesMax = 253;  // of a DNS name

Result<json> parse_object(std::string_view body) {
  // Depth is bounded by the body's size, which is small; the parser keeps its own stack.
  auto value = json::parse(body, nullptr, false);
  if (value.is_discarded()) return fail(Code::kInvalidArgument, "announce: the body is not JSON");
  if (!value.is_object()) return fail(Code::kInvalidArgument, "announce: the body is not a JSON object");
  return value;
}

Result<PeerInfo> parse_peer(const json& object) {
  const auto peer = object.find("peer");
  if (peer == object.end() || peer->is_null())
    return fail(Code::kInvalidArgument, "announce: \"peer\" is missing");
  auto parsed = PeerInfo::from_json(*peer);
  if (!parsed) return fail(Code::kInvalidArgument, "announce: peer: {}", parsed.error().detail);
  const auto& ip = parsed->ip;
  if (ip.empty() || ip.size() > kHostBytesMax ||
      !std::ranges::all_of(ip, [](unsigned char c) { return c > ' ' && c < 0x7f && c != '"' && c != '\\'; }))
    return fail(Code::kInvalidArgument, "announce: peer.ip must be an address or a host name");
  if (parsed->port == 0) return fail(Code::kInvalidArgument, "announce: peer.port must be 1 to 65535");
  return std::move(*parsed);
}

Result<std::optional<std::string>> text_of(const json& object, const char* key) {
  const auto found = object.find(key);
  if (found == object.end() || found->is_null()) return std::optional<std::string>();
  if (!found->is_string()) return fail(Code::kInvalidArgument, "announce: \"{}\" must be a string", key);
  return std::optional<std::string>(found->get<std::string>());
}

bool is_true(const json& object, const char* key) {
  const auto found = object.find(key);
  return found != object.end() && found->is_boolean() && found->get<bool>();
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

Result<Announce> parse_announce(std::string_view body) {
  KR_TRY(const auto object, parse_object(body));
  Announce announce;
  KR_TRY(announce.peer, parse_peer(object));
  KR_TRY(const auto digest, text_of(object, "digest"));
  KR_TRY(const auto name, text_of(object, "name"));
  if (digest) {
    auto parsed = Digest::parse(*digest);
    if (!parsed) return fail(Code::kInvalidArgument, "announce: digest: {}", parsed.error().detail);
    announce.digest = *parsed;
  } else if (name) {
    auto parsed = Digest::from_hex(*name);
    if (!parsed) return fail(Code::kInvalidArgument, "announce: name: {}", parsed.error().detail);
    announce.digest = *parsed;
  } else {
    return fail(Code::kInvalidArgument, "announce: \"digest\" or \"name\" is required");
  }
  const auto infohash = object.find("info_hash");
  if (infohash != object.end() && !infohash->is_null()) {
    auto parsed = InfoHash::from_json(*infohash);
    if (!parsed) return fail(Code::kInvalidArgument, "announce: info_hash: {}", parsed.error().detail);
    announce.infohash = *parsed;
  }
  KR_TRY(const auto ns, text_of(object, "namespace"));
  if (ns) {
    KR_TRY(announce.ns, Namespace::parse(*ns));
  }
  announce.wants_capability = is_true(object, "capability");
  announce.is_growing = is_true(object, "growing");
  return announce;
}

Result<DigestAnnounce> parse_digest_announce(std::string_view body) {
  KR_TRY(const auto object, parse_object(body));
  DigestAnnounce announce;
  KR_TRY(announce.peer, parse_peer(object));
  KR_TRY(const auto digest, text_of(object, "digest"));
  if (!digest) return fail(Code::kInvalidArgument, "announce: \"digest\" is missing");
  auto parsed = Digest::parse(*digest);
  if (!parsed) return fail(Code::kInvalidArgument, "announce: digest: {}", parsed.error().detail);
  announce.digest = *parsed;
  KR_TRY(const auto ns, text_of(object, "namespace"));
  if (!ns) return fail(Code::kInvalidArgument, "announce: \"namespace\" is missing");
  KR_TRY(announce.ns, Namespace::parse(*ns));
  announce.wants_capability = is_true(object, "capability");
  return announce;
}

Result<Seeds> parse_seeds(std::string_view body) {
  KR_TRY(auto object, parse_object(body));
  KR_TRY(auto peer, parse_peer(object));
  peer.complete = true;
  if (!object["blobs"].is_array()) return fail(Code::kInvalidArgument, "announce: \"blobs\" must be an array");
  Seeds seeds{.blobs = {}, .is_refresh = object["refresh"] == true};
  for (const json& blob : object["blobs"]) {
    Announce& seed = seeds.blobs.emplace_back();
    seed.peer = peer;
    KR_TRY(const auto digest, text_of(blob, "digest"));
    KR_TRY(seed.digest, Digest::parse(digest.value_or("")));
    KR_TRY(const auto infohash, text_of(blob, "info_hash"));
    KR_TRY(seed.infohash, InfoHash::parse(infohash.value_or("")));
    KR_TRY(const auto ns, text_of(blob, "namespace"));
    if (ns) {
      KR_TRY(seed.ns, Namespace::parse(*ns));
    }
  }
  return seeds;
}

static Result<std::vector<Digest>> parse_digests(const json& object) {
  const auto texts = object.find("digests");
  if (texts == object.end() || !texts->is_array()) return fail(Code::kInvalidArgument, "the body must be a JSON object with an array \"digests\"");
  std::vector<Digest> digests;
  for (const json& text : *texts) {
    KR_TRY(const auto digest, Digest::parse(text.is_string() ? text.get<std::string>() : ""));
    digests.push_back(digest);
  }
  return digests;
}

Result<Lookup> parse_lookup(std::string_view body) {
  auto object = json::parse(body, nullptr, false);
  Lookup lookup;
  KR_TRY(lookup.digests, parse_digests(object));
  if (const json& bytes = object["content_max"]; bytes.is_number_unsigned()) lookup.content_max = bytes.get<std::uint64_t>();
  lookup.with_hashes = is_true(object, "hashes");
  return lookup;
}

Result<ImageAnnounce> parse_image_announce(std::string_view body) {
  KR_TRY(const auto object, parse_object(body));
  ImageAnnounce announce;
  KR_TRY(announce.peer, parse_peer(object));
  announce.peer.complete = false;
  KR_TRY(const auto image, text_of(object, "image"));
  KR_TRY(announce.image, Digest::parse(image.value_or("")));
  KR_TRY(announce.digests, parse_digests(object));
  announce.wants_capability = is_true(object, "capability");
  return announce;
}

Result<OutageRequest> parse_outage_request(std::string_view body) {
  constexpr std::size_t kNamespacesMax = 64;
  KR_TRY(auto object, parse_object(body));
  OutageRequest request;
  KR_TRY(request.peer, parse_peer(object));
  const json& names = object["namespaces"];
  if (!names.is_array() || names.size() > kNamespacesMax) return fail(Code::kInvalidArgument, "\"namespaces\" must be an array of at most {} names", kNamespacesMax);
  for (const json& name : names) {
    KR_TRY(auto ns, Namespace::parse(name.is_string() ? name.get<std::string>() : ""));
    request.namespaces.push_back(std::move(ns));
  }
  return request;
}

std::string announce_json(const std::vector<PeerInfo>* peers, Duration interval, const std::string* metainfo, std::string_view capability) {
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
