# Writes the definitions of src/base/build_info.h: cmake -DSOURCE=<checkout> -DVERSION=<version> -DOUTPUT=<file> -P build_info.cmake
# Runs in every build, and touches the file only if the commit has changed.
if(EXISTS ${SOURCE}/.git)
  execute_process(COMMAND git -C ${SOURCE} describe --always --dirty --abbrev=7 --exclude=*
    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE)
endif()
if("${commit}" STREQUAL "")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "src/base/build_info.h"

std::string_view kraken::build_version() { return "@VERSION@"; }
std::string_view kraken::build_commit() { return "@commit@"; }
]])
