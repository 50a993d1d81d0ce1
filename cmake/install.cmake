# What an installation consists of. `cmake --install`, the Debian package, the tarball and the container image (scripts/package) all take this list.
include(GNUInstallDirs)

install(TARGETS kraken RUNTIME)

# Written by the binary itself, so that they say what it takes.
set(written ${CMAKE_BINARY_DIR}/generated/installed)
install(CODE "
  file(MAKE_DIRECTORY ${written})
  execute_process(COMMAND $<TARGET_FILE:kraken> manual OUTPUT_FILE ${written}/kraken.1 COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND $<TARGET_FILE:kraken> completion OUTPUT_FILE ${written}/kraken COMMAND_ERROR_IS_FATAL ANY)")
install(FILES ${written}/kraken.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${written}/kraken DESTINATION share/bash-completion/completions)

install(FILES packaging/systemd/kraken-node.service packaging/systemd/kraken-agent.service DESTINATION lib/systemd/system)
install(FILES packaging/sysusers.conf DESTINATION lib/sysusers.d RENAME kraken.conf)
install(FILES config/examples/node.yaml config/examples/agent.yaml DESTINATION ${CMAKE_INSTALL_DOCDIR}/examples)
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES deploy/helm/files/alerts.yml deploy/monitoring/prometheus.yml DESTINATION share/kraken/monitoring)
install(DIRECTORY deploy/monitoring/dashboards DESTINATION share/kraken/monitoring)

# Listed by name, because a checkout may also hold a site's .env and keys there.
set(from examples/distributed)
install(DIRECTORY ${from}/scripts ${from}/cluster ${from}/test DESTINATION share/kraken/distributed USE_SOURCE_PERMISSIONS)
install(FILES ${from}/.env.template DESTINATION share/kraken/distributed)
