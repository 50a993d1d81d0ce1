kraken_library(kraken_consensus_raft HOT SOURCES conf.cc core.cc election.cc fingerprint.cc follower.cc leader.cc log.cc quorum.cc read.cc reconfigure.cc snapshot.cc transfer.cc
  DEPS kraken_src_base)
