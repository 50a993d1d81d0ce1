# Toolchain file for the sanitizers and fuzzers: clang with the standard library of the g++ on PATH.
set(CMAKE_CXX_COMPILER clang++-22)
execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
cmake_path(NORMAL_PATH libgcc)
cmake_path(GET libgcc PARENT_PATH gcc_directory)
set(CMAKE_CXX_FLAGS_INIT "\"--gcc-install-dir=${gcc_directory}\"")
