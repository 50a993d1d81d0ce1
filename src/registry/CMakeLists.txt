kraken_directory(DEPS kraken_src_api crypt)
