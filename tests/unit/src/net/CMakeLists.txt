kraken_unit_test(unit_src_net THREADS
  SOURCES dial_test.cc file_pool_test.cc io_test.cc issue_test.cc listen_test.cc local_peer_test.cc manual_clock_test.cc own_address_test.cc resolver_test.cc scope_test.cc single_flight_test.cc strand_test.cc tls_socket_test.cc transfer_slots_test.cc workers_test.cc x509_test.cc
  DEPS kraken_src_net)
