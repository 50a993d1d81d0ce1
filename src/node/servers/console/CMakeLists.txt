# Embeds web/ as the rows of the table in files.cc.
file(GLOB paths CONFIGURE_DEPENDS web/*.html web/*.css web/*.js web/*.svg)
set(rows "")
foreach(path IN LISTS paths)
  cmake_path(GET path FILENAME name)
  file(READ ${path} content)
  string(APPEND rows "{\"${name}\", R\"embedded(${content})embedded\"},\n")
endforeach()
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/console_files.inc @ONLY CONTENT "@rows@")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${paths})

# A library of its own, so that editing the pages recompiles only this file.
kraken_library(kraken_src_node_servers_console_files SOURCES files.cc DEPS kraken_src_core)

kraken_directory(COLD EXCEPT files.cc DEPS kraken_src_node_servers_console_files kraken_src_node_servers_admin)
