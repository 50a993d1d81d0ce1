kraken_library(kraken_src_access
  SOURCES agent_names.cc audit.cc authenticator.cc claims.cc decision.cc directory.cc explain.cc gate.cc guesses.cc htpasswd.cc issuers.cc join_client.cc join_routes.cc join_tokens.cc joining.cc jwks.cc passwords.cc pattern_set.cc review.cc review_routes.cc robots.cc rules.cc subject.cc token_route.cc tokens.cc trust_list.cc
    founding/administrator.cc founding/exchange.cc founding/founding.cc founding/renewal.cc founding/tls_directory.cc
  DEPS kraken_src_metadata kraken_src_registry kraken_http kraken_src_net kraken_config kraken_src_core kraken_src_base crypt)
