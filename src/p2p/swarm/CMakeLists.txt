kraken_library(kraken_src_p2p_swarm
  SOURCES giver.cc known_peers.cc offers.cc piece_choice.cc silence.cc stall.cc swarm.cc swarm_fallback.cc swarm_pieces.cc swarm_watch.cc swarm_zones.cc
  DEPS kraken_src_core kraken_src_base)
