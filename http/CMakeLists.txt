kraken_library(kraken_http HOT
  SOURCES admission.cc beast_impl.cc browsers.cc caching.cc client.cc client_outcomes.cc client_pool.cc connection.cc cpu_budget.cc errors.cc forwarded.cc headers.cc own_names.cc proxy.cc range.cc request_info.cc router.cc seats.cc server.cc url.cc wire.cc work_queue.cc
  DEPS kraken_src_net kraken_src_base)
target_link_libraries(kraken_http PRIVATE Boost::url)
