kraken_unit_test(unit_http PARSERS THREADS
  SOURCES browsers_test.cc client_test.cc http_fixture.cc limits_test.cc proxy_test.cc range_test.cc router_test.cc seats_test.cc secure_server_test.cc server_test.cc tls_test.cc url_test.cc work_queue_test.cc
  DEPS kraken_http)
