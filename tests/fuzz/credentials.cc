// Tokens, key sets, scopes, access reviews, users files and rule patterns.

#include <algorithm>

#include "src/core/base64.h"
#include "src/core/pattern_set.h"
#include "src/core/repository_pattern.h"
#include "src/net/loop.h"
#include "src/node/access/issuers.h"
#include "src/registry/auth/htpasswd.h"
#include "src/registry/auth/review.h"
#include "tests/fuzz/pki.h"
#include "tests/fuzz/target.h"

using namespace kraken;
using namespace kraken::fuzz;

namespace {

struct Verifiers {
  Verifiers() {
    const config::Issuer issuer{.issuer = pki.node->identity(),
                                .audience = "fuzz",
                                .jwks = {},
                                .certificates = pki.directory + "/ca.crt",
                                .algorithms = {"ES256"},
                                .groups = "teams",
                                .realm = {},
                                .claims = {{"/k/ns", {"c*"}}}};
    require(issuers.take({issuer}).has_value());
  }
  Result<access::Token> read_as_issuers(const std::string& token) {
    return net::block_on(loop.executor(), issuers.read(token, pki.now, {}));
  }

  Pki pki;
  net::Loop loop;
  net::FilePool pool{1, 16};
  access::Tokens tokens{pki.node};
  access::Issuers issuers{pool, {}};
};

/// `first` and `rest` are the header and the claims. With the header "sign", the token gets a valid one and a
/// signature.
void check_tokens(std::string_view first, std::string_view rest) {
  static Verifiers verifiers;
  if (first != "sign") {
    for (const std::string& forged :
         {std::string(first), base64url(first) + "." + base64url(rest) + "." + base64url(std::string(64, 'x'))})
      require(!verifiers.tokens.read(forged, verifiers.pki.now) && !verifiers.read_as_issuers(forged));
    return;
  }
  const std::string body =
      base64url(fmt::format(R"({{"alg":"ES256","x5c":["{}"]}})", base64(verifiers.pki.der))) + "." + base64url(rest);
  const std::string token = body + "." + base64url(verifiers.pki.sign(body));
  ignore(verifiers.tokens.read(token, verifiers.pki.now));
  if (const auto read = verifiers.read_as_issuers(token)) {
    require(std::ranges::all_of(read->subject, [](char c) { return c >= ' ' && c <= '~'; }));
    require(!(read->subject + " ").contains(" group:agents "));
  }
}

/// The model: it tracks each position in the name that the pattern's start can reach.
bool model_matches(std::string_view pattern, std::string_view name) {
  std::vector<bool> reached(name.size() + 1, false);
  reached[0] = true;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] != '*') {
      for (std::size_t at = name.size(); at > 0; --at) reached[at] = reached[at - 1] && name[at - 1] == pattern[i];
      reached[0] = false;
      continue;
    }
    const bool any = pattern.substr(i, 2) == "**";
    if (any) ++i;
    for (std::size_t at = 0; at < name.size(); ++at)
      if (reached[at] && (any || name[at] != '/')) reached[at + 1] = true;
  }
  return reached[name.size()];
}

void check_pattern(std::string_view pattern, std::string_view name) {
  if (!RepositoryPattern::parse(pattern)) return;
  PatternSet set;
  set.add("team/**");
  const auto id = set.add(pattern);
  require((std::ranges::count(set.matches(name), id) == 1) == model_matches(pattern, name));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = text_of(data, size);
  const std::string_view first = text.substr(0, text.find('\n'));
  const std::string_view rest = text.substr(std::min(first.size() + 1, size));
  check_tokens(first, rest);
  check_pattern(first, rest);
  if (const auto message = parse_message<api::AccessReview>(text)) {
    const auto review = access::Review::of(*message);
    require(access::Review::of(review.message()).head.route.need == review.head.route.need);
  }
  ignore(parse_message<api::AccessVerdict>(text), parse_message<access::TrustUpdate>(text), access::read_jwks(text),
         access::parse_scopes({std::string(text)}), access::Htpasswd::parse(text, "users"));
  return 0;
}
