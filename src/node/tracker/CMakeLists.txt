# Who is handed out whom: without the rest, so that tests/sim/swarm can simulate it.
kraken_library(kraken_src_node_tracker_handout HOT SOURCES handout.cc peer_index.cc DEPS kraken_src_core kraken_src_base)

kraken_directory(EXCEPT handout.cc peer_index.cc DEPS kraken_src_node_tracker_handout kraken_src_node_blobs kraken_src_p2p)
