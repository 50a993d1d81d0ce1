kraken_directory(DEPS kraken_src_node_catalog PkgConfig::re2)
