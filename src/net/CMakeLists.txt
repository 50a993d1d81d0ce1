kraken_library(kraken_src_net
  SOURCES asio_impl.cc certificates.cc chain.cc congestion.cc deadline.cc dial.cc event.cc file_pool.cc io.cc issue.cc listen.cc local_peer.cc loop.cc manual_clock.cc openssl.cc own_address.cc pace.cc pki_files.cc program.cc public_key.cc resolver.cc scope.cc signature.cc socket_memory.cc strand.cc stream.cc task.cc timer.cc tls.cc tls_context.cc tls_socket.cc trust.cc verify.cc x509.cc
  DEPS kraken_asio kraken_src_base kraken_config)
