kraken_directory(DEPS kraken_src_node_blobs PkgConfig::re2)
