# What an installation consists of. `cmake --install`, the Debian package, the tarball and the container image (scripts/package) all take this list.
include(GNUInstallDirs)

install(TARGETS kraken RUNTIME)
file(CREATE_LINK kraken ${CMAKE_BINARY_DIR}/tools/docker-credential-kraken SYMBOLIC)
install(FILES ${CMAKE_BINARY_DIR}/tools/docker-credential-kraken TYPE BIN)

# The binary generates these. Each installation uses its own directory, because several may run at once.
install(CODE "
  execute_process(COMMAND mktemp -d OUTPUT_VARIABLE generated OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:kraken> manual OUTPUT_FILE \${generated}/kraken.1 COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:kraken> completion OUTPUT_FILE \${generated}/kraken COMMAND_ERROR_IS_FATAL ANY)
  file(INSTALL \${generated}/kraken.1 DESTINATION \${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_MANDIR}/man1)
  file(INSTALL \${generated}/kraken DESTINATION \${CMAKE_INSTALL_PREFIX}/share/bash-completion/completions)
  file(REMOVE_RECURSE \${generated})")

install(FILES packaging/systemd/kraken-node.service packaging/systemd/kraken-agent.service packaging/systemd/kraken-unpack.service
  DESTINATION lib/systemd/system)
install(FILES packaging/sysusers.conf DESTINATION lib/sysusers.d RENAME kraken.conf)
install(FILES config/examples/node.yaml config/examples/agent.yaml DESTINATION ${CMAKE_INSTALL_DOCDIR}/examples)
install(DIRECTORY config/examples/services DESTINATION ${CMAKE_INSTALL_DOCDIR}/examples)
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES deploy/helm/files/alerts.yml deploy/monitoring/prometheus.yml DESTINATION share/kraken/monitoring)
install(DIRECTORY deploy/monitoring/dashboards DESTINATION share/kraken/monitoring)

# Listed by name, because a checkout may also hold a site's .env and keys there.
set(from examples/distributed)
install(DIRECTORY ${from}/scripts ${from}/cluster ${from}/test DESTINATION share/kraken/distributed USE_SOURCE_PERMISSIONS)
install(FILES examples/distributed/README.md ${from}/.env.template ${from}/compose.yaml DESTINATION share/kraken/distributed)
install(FILES ${from}/compose/agent.yaml ${from}/compose/node.yaml ${from}/compose/nginx.conf ${from}/compose/prometheus.yml deploy/helm/files/alerts.yml
  DESTINATION share/kraken/distributed/compose)
install(DIRECTORY deploy/helm DESTINATION share/kraken)
install(PROGRAMS packaging/setup DESTINATION share/kraken)
