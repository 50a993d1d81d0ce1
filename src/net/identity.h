#pragma once
// Who somebody is by a certificate of the cluster's authority: "kraken://prod/agent/app1". Threads: plain values.

#include <algorithm>
#include <cctype>
#include <optional>
#include <string>
#include <string_view>

namespace kraken::net {

inline constexpr std::string_view kClusterScheme = "kraken://";

/// Whether a certificate can be issued with this cluster name or label.
inline bool is_identity_word(std::string_view word, std::size_t bytes_max = 64) {
  return !word.empty() && word.size() <= bytes_max && std::ranges::all_of(word, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_' || c == ':';
  });
}

struct Identity {
  std::string cluster;
  std::string role;  // "node", "agent" or "client"
  std::string label;

  /// None: the text is no identity, as "" of a certificate that has none.
  static std::optional<Identity> parse(std::string_view text) {
    if (!text.starts_with(kClusterScheme)) return std::nullopt;
    text.remove_prefix(kClusterScheme.size());
    const auto first = text.find('/');
    const auto second = first == std::string_view::npos ? first : text.find('/', first + 1);
    if (second == std::string_view::npos) return std::nullopt;
    return Identity{.cluster = std::string(text.substr(0, first)),
                    .role = std::string(text.substr(first + 1, second - first - 1)),
                    .label = std::string(text.substr(second + 1))};
  }
  /// Whether that text is of the same cluster, and of this role.
  bool has_mate(std::string_view text, std::string_view mates_role) const {
    const auto other = parse(text);
    return other && other->cluster == cluster && other->role == mates_role;
  }
};

}  // namespace kraken::net
