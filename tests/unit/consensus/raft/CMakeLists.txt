kraken_unit_test(unit_consensus_raft DEFAULT
  SOURCES election_test.cc follower_test.cc known_bugs_test.cc log_test.cc quorum_test.cc read_test.cc reconfigure_test.cc replication_test.cc slow_election_test.cc snapshot_test.cc totality_test.cc transfer_test.cc
  DEPS kraken_consensus_raft)
