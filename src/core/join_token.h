#pragma once
// By what an agent joins a cluster: a token that an operator made for some hosts, or a secret that all nodes and agents
// share. Threads: plain values.

#include <string>
#include <string_view>

#include "src/base/error.h"

namespace kraken {

/// "K1.<authority>.<id>.<secret>". The agent sends the secret only to who proves to be of that authority.
struct JoinToken {
  std::string authority;  // SHA-256 of the certificate of the cluster's authority, hexadecimal
  std::string id;         // by which nodes find it and people speak of it: 16 hexadecimal digits
  std::string secret;     // 64 of them

  /// kInvalidArgument, without a word of what was given.
  static Result<JoinToken> parse(std::string_view text);
  std::string str() const;
};

/// AUTH_SECRET or cluster.token. It never leaves a process: each side shows the other that it has it. What it shows
/// is good for one authority and one request, so that whoever sits between them can do nothing with it but guess.
class SharedSecret {
 public:
  /// Takes a tenth of a second and 32 MB, for us as for each guess of others.
  explicit SharedSecret(std::string_view text);

  /// An agent enrolls at a node. A node without the CA (kSeeker) asks another one (kHolder) for it.
  enum class Side { kAgent, kNode, kSeeker, kHolder };
  /// `authority` as in JoinToken: the one that this side sees. Hexadecimal.
  std::string proof(Side side, std::string_view authority, std::string_view request) const;

 private:
  std::string key_;
};

/// In a time that does not tell where they differ.
bool equal_secrets(std::string_view one, std::string_view other);

}  // namespace kraken
