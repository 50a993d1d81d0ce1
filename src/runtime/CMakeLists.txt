kraken_library(kraken_src_runtime
  SOURCES changes.cc containerd.cc containerd_files.cc containers.cc docker.cc edits.cc host_files.cc hosts_directories.cc rancher.cc restart.cc selection.cc snapshotters.cc toml_text.cc
  DEPS kraken_src_registry kraken_storage_backend kraken_config)
