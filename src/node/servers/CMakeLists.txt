file(READ ${CMAKE_SOURCE_DIR}/packaging/install_agent.sh script)
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/install_script.h @ONLY CONTENT [[
#pragma once
namespace kraken::proxy {
inline constexpr const char* kInstallScript = R"script(@script@)script";
}
]])
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/packaging/install_agent.sh)

kraken_directory(DEPS kraken_src_node_catalog kraken_src_node_policy)
