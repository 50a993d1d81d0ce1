kraken_protobuf(kraken_unpack_wire cri)
kraken_directory(COLD DEPS kraken_unpack_wire kraken_src_api PkgConfig::libnghttp2)
