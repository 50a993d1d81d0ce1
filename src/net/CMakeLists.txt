# Asio's own code. Every program links it, because the precompiled header includes Asio.
add_library(kraken_asio STATIC asio_impl.cc)
target_link_libraries(kraken_asio PRIVATE kraken_options PUBLIC OpenSSL::SSL OpenSSL::Crypto)
target_compile_options(kraken_asio PRIVATE $<$<CONFIG:Release>:-O2>)

kraken_directory(HOT EXCEPT asio_impl.cc DEPS kraken_asio kraken_config)
