kraken_library(kraken_src_doctor
  SOURCES agent.cc doctor.cc node.cc runtime.cc unpacking.cc
  DEPS kraken_src_node kraken_src_agent kraken_src_admin kraken_src_client kraken_src_runtime)
