# machine.h and group_port.h bind this to consensus/group in headers alone: who uses them links it.
kraken_directory(DEPS kraken_src_node_metadata_state kraken_src_net)
