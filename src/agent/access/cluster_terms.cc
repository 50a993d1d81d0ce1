#include "src/agent/access/cluster_terms.h"

#include <optional>

#include "src/base/file.h"
#include "src/base/json_fields.h"

namespace kraken::agent {
namespace {

/// Of the response in src/node/tracker/agents.h.
struct ToldTerms {
  struct Peers {
    std::string access{}, encryption{};
    void fields(this auto& s, auto each) { KR_SPARSE(access, encryption) }
  };
  Peers p2p{};
  std::optional<bool> open{};
  std::vector<std::string> names{};
  void fields(this auto& s, auto each) { KR_SPARSE(p2p, open, names) }
};

}  // namespace

ClusterTerms::ClusterTerms(std::filesystem::path file, const PeerAccess& access, http::OwnNames& names)
    : file_(std::move(file)), access_(access), names_(names) {
  constexpr std::size_t kTermsBytesMax = 16 << 20;
  stored_ = file::read_all(file_, kTermsBytesMax).value_or("");
  auto saved = parse_message<Terms>(stored_);
  if (!saved) return;
  terms_ = *std::move(saved);
  apply();
}

Result<> ClusterTerms::learn(std::string_view response) {
  using enum p2p::Encryption::Mode;
  KR_TRY(ToldTerms told, parse_message<ToldTerms>(response));
  // A server that tells only whether it has authentication is open without it, and accepts TLS with it.
  const bool has_logins = !told.p2p.access.empty();
  if (told.p2p.encryption.empty()) told.p2p.encryption = p2p::Encryption::name_of(has_logins ? kPreferred : kOff);
  terms_ = {.open = told.open.value_or(!has_logins),
            .refused = false,
            .encryption = std::move(told.p2p.encryption),
            .names = std::move(told.names)};
  return apply_and_store();
}

Result<> ClusterTerms::note_failure(Code code) {
  // Uber Kraken's trackers have neither heartbeats nor authentication. But a wrong port also responds like this.
  if (code == Code::kNotFound && access_.is_known() && !access_.has_rights()) return learn("{}");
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
