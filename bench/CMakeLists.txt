# The programs that scripts/bench runs; each prints one line of JSON.
kraken_library(kraken_bench SOURCES http_client.cc load.cc probe.cc DEPS kraken_src_base CLI11::CLI11)
foreach(program IN ITEMS http_rate http_probe blob_push blob_pull blob_hash)
  kraken_executable(${program} SOURCES ${program}.cc DEPS kraken_bench kraken_src_core CLI11::CLI11)
endforeach()
kraken_executable(floor SOURCES floor.cc DEPS kraken_src_core CLI11::CLI11 OpenSSL::SSL)
kraken_executable(fill_repository SOURCES fill_repository.cc
  DEPS kraken_src_node_metadata_state kraken_src_core kraken_storage_blob kraken_storage_kv_memory kraken_storage_kv_rocksdb CLI11::CLI11)
kraken_executable(fill_cache HOT SOURCES fill_cache.cc DEPS kraken_src_node_metadata_state kraken_storage_kv_rocksdb CLI11::CLI11)
add_custom_target(bench_programs DEPENDS fill_cache floor http_rate http_probe blob_push blob_pull blob_hash fill_repository)

# etcd is spoken to through gRPC, which scripts/bench installs and nothing else needs.
find_program(KRAKEN_GRPC_PLUGIN grpc_cpp_plugin)
mark_as_advanced(KRAKEN_GRPC_PLUGIN)
if(KRAKEN_GRPC_PLUGIN AND NOT KRAKEN_GRPC_LIBRARIES)
  # Once: pkg-config takes seconds for all that gRPC names, and pkg_check_modules asks it ten times in every configuration.
  execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} --libs grpc++ OUTPUT_VARIABLE libraries OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  separate_arguments(libraries)
  set(KRAKEN_GRPC_LIBRARIES "${libraries}" CACHE INTERNAL "What links with gRPC")
endif()
if(KRAKEN_GRPC_PLUGIN AND KRAKEN_GRPC_LIBRARIES)
  set(wire ${CMAKE_BINARY_DIR}/generated/bench)
  add_custom_command(
    OUTPUT ${wire}/etcd.pb.cc ${wire}/etcd.pb.h ${wire}/etcd.grpc.pb.cc ${wire}/etcd.grpc.pb.h
    COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_BINARY_DIR}/generated
    COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR} --cpp_out=${CMAKE_BINARY_DIR}/generated
            --grpc_out=${CMAKE_BINARY_DIR}/generated --plugin=protoc-gen-grpc=${KRAKEN_GRPC_PLUGIN}
            ${CMAKE_CURRENT_SOURCE_DIR}/etcd.proto
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/etcd.proto
    VERBATIM)
  # Generated code does not keep our warnings.
  add_library(kraken_bench_etcd STATIC EXCLUDE_FROM_ALL ${wire}/etcd.pb.cc ${wire}/etcd.grpc.pb.cc)
  target_include_directories(kraken_bench_etcd SYSTEM PUBLIC ${CMAKE_BINARY_DIR}/generated)
  target_compile_options(kraken_bench_etcd PRIVATE -w)
  target_link_libraries(kraken_bench_etcd PUBLIC ${KRAKEN_GRPC_LIBRARIES} protobuf::libprotobuf)
  foreach(program IN ITEMS etcd_rate etcd_probe)
    kraken_executable(${program} SOURCES ${program}.cc DEPS kraken_bench kraken_bench_etcd CLI11::CLI11)
    set_target_properties(${program} PROPERTIES EXCLUDE_FROM_ALL ON)
    add_dependencies(bench_programs ${program})
  endforeach()
endif()
