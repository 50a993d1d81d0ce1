kraken_protobuf(kraken_unpack_wire cri)

kraken_library(kraken_src_unpack
  SOURCES cri.cc docker.cc grpc.cc protocol.cc socket.cc worker.cc
  DEPS kraken_unpack_wire kraken_http kraken_src_net kraken_src_core kraken_src_base PkgConfig::libnghttp2 nlohmann_json::nlohmann_json)
