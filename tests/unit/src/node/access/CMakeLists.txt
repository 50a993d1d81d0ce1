kraken_unit_test(unit_src_node_access THREADS
  SOURCES claims_test.cc directory_test.cc founding_test.cc gate_test.cc guesses_test.cc htpasswd_test.cc issuers_test.cc joining_test.cc known_subjects_test.cc passwords_test.cc review_test.cc rules_test.cc tokens_test.cc trust_list_test.cc
  DEPS kraken_src_node_access)
