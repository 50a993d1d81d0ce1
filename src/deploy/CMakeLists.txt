kraken_library(kraken_src_deploy
  SOURCES directories.cc env_file.cc facts.cc pki.cc plan.cc render.cc service_files.cc site.cc systemd_env.cc
  DEPS kraken_src_client kraken_src_access kraken_src_node kraken_config)
