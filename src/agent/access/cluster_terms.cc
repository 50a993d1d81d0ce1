#include "src/agent/access/cluster_terms.h"

#include "src/base/file.h"
#include "src/base/json_fields.h"

namespace kraken::agent {

ClusterTerms::ClusterTerms(std::filesystem::path file, const PeerAccess& access, http::OwnNames& names)
    : file_(std::move(file)), access_(access), names_(names) {
  constexpr std::size_t kTermsBytesMax = 16 << 20;
  stored_ = file::read_all(file_, kTermsBytesMax).value_or("");
  auto saved = parse_message<Terms>(stored_);
  if (!saved) return;
  terms_ = *std::move(saved);
  apply();
}

Result<> ClusterTerms::learn(const api::HeartbeatReply& reply) {
  using enum p2p::Encryption::Mode;
  // Uber Kraken's trackers tell nothing, and are open. Where a server has authentication, silence must not open
  // anything.
  const bool has_logins = !reply.p2p.access.empty();
  terms_ = {.open = reply.open.value_or(!has_logins),
            .refused = false,
            .encryption = reply.p2p.encryption,
            .names = reply.names};
  if (terms_.encryption.empty()) terms_.encryption = p2p::Encryption::name_of(has_logins ? kRequired : kOff);
  return apply_and_store();
}

Result<> ClusterTerms::note_failure(Code code) {
  // Uber Kraken's trackers have neither heartbeats nor authentication. But a wrong port also responds like this.
  if (code == Code::kNotFound && access_.is_known() && !access_.has_rights()) return learn({});
  if (code != Code::kDenied && code != Code::kInvalidArgument) return {};
  terms_.open = false;
  terms_.refused = true;
  return apply_and_store();
}

p2p::Encryption::Mode ClusterTerms::encryption(std::string_view setting) const {
  using enum p2p::Encryption::Mode;
  if (setting != "auto") return setting == "on" ? kRequired : kOff;
  if (knows_encryption_) return encryption_;
  return access_.has_rights() || !access_.is_known() ? kRequired : kOff;
}

void ClusterTerms::apply() {
  names_.set_listed(terms_.names);
  encryption_ = p2p::Encryption::mode_named(terms_.encryption);
  knows_encryption_ = !terms_.encryption.empty();
  is_open_ = terms_.open;
  is_refused_ = terms_.refused;
  is_known_ = true;
}

Result<> ClusterTerms::apply_and_store() {
  apply();
  std::string text = message_text(terms_);
  if (text == stored_) return {};
  KR_CHECK(file::replace(file_, text));
  stored_ = std::move(text);
  return {};
}

}  // namespace kraken::agent
