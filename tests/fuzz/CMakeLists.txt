# The preset `fuzz`: everything is compiled with the fuzzer's coverage and the sanitizers, and the fuzzers are linked.
option(KRAKEN_FUZZ "Build the fuzzers" OFF)
if(KRAKEN_FUZZ)
  target_compile_options(kraken_options INTERFACE -O1 -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all)
  target_link_options(kraken_options INTERFACE -fsanitize=fuzzer-no-link,address,undefined)
  target_compile_definitions(kraken_options INTERFACE _GLIBCXX_ASSERTIONS KRAKEN_SANITIZED=1)
endif()

# kraken_fuzz_target(<name> [SOURCES ...] DEPS ...): fuzz_replay_<name> runs the kept corpus in every build; fuzz_<name> is the fuzzer, in the preset `fuzz` alone.
function(kraken_fuzz_target name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPS" ${ARGN})
  kraken_executable(fuzz_replay_${name} SOURCES ${name}.cc ${arg_SOURCES} replay.cc DEPS ${arg_DEPS})
  add_test(NAME fuzz_replay_${name} COMMAND fuzz_replay_${name} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  set_tests_properties(fuzz_replay_${name} PROPERTIES TIMEOUT 300 LABELS fuzz)
  kraken_label_test(fuzz_replay_${name} fuzz_replay_${name} parsers asan)
  if(KRAKEN_FUZZ)
    kraken_executable(fuzz_${name} SOURCES ${name}.cc ${arg_SOURCES} DEPS ${arg_DEPS})
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  endif()
endfunction()

kraken_fuzz_target(frame DEPS kraken_consensus_group_formats)
kraken_fuzz_target(log_record DEPS kraken_consensus_group_formats kraken_storage_kv_memory)
kraken_fuzz_target(snapshot DEPS kraken_consensus_group_formats kraken_storage_kv_memory)
kraken_fuzz_target(command DEPS kraken_src_node_metadata_state kraken_storage_kv_memory)
kraken_fuzz_target(raft_step DEPS kraken_consensus_raft)

# Single SOURCES spare the fuzzer build the libraries around them.
kraken_fuzz_target(http_wire DEPS kraken_http)
kraken_fuzz_target(peer SOURCES ../../src/p2p/capability.cc ../../src/p2p/protocol.cc DEPS kraken_p2p_wire kraken_src_net)
kraken_fuzz_target(credentials DEPS kraken_src_node_access)
kraken_fuzz_target(client_text SOURCES ../../src/node/tracker/announce.cc DEPS kraken_src_registry)
kraken_fuzz_target(service_text DEPS kraken_storage_backend)
kraken_fuzz_target(config_text DEPS kraken_config)
