kraken_directory(HOT DEPS kraken_src_core)
