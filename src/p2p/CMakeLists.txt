add_subdirectory(swarm)

add_custom_command(
  OUTPUT ${CMAKE_BINARY_DIR}/generated/src/p2p/p2p.pb.cc ${CMAKE_BINARY_DIR}/generated/src/p2p/p2p.pb.h
  COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_BINARY_DIR}/generated
  COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR} --cpp_out=${CMAKE_BINARY_DIR}/generated
          ${CMAKE_CURRENT_SOURCE_DIR}/p2p.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/p2p.proto
  VERBATIM)

# Generated code does not keep our warnings.
add_library(kraken_p2p_wire STATIC ${CMAKE_BINARY_DIR}/generated/src/p2p/p2p.pb.cc)
target_include_directories(kraken_p2p_wire SYSTEM PUBLIC ${CMAKE_BINARY_DIR}/generated)
target_compile_options(kraken_p2p_wire PRIVATE -w)
target_link_libraries(kraken_p2p_wire PUBLIC protobuf::libprotobuf-lite)
if(KRAKEN_SANITIZE)
  target_compile_options(kraken_p2p_wire PRIVATE -fsanitize=${KRAKEN_SANITIZE})
endif()

kraken_library(kraken_src_p2p
  SOURCES admission.cc buffers.cc capability.cc contacts.cc context.cc dialer.cc disk_pace.cc download.cc encryption.cc links.cc listener.cc node_fetcher.cc peer_search.cc piece_proof.cc planner.cc protocol.cc receive.cc scheduler.cc sessions.cc status.cc tracking.cc uploader.cc verifier.cc window.cc wire.cc
  DEPS kraken_src_p2p_swarm kraken_storage_blob kraken_src_net kraken_src_core kraken_src_base kraken_p2p_wire)
