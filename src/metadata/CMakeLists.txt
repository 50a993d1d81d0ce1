add_subdirectory(state)

# machine.h and group_port.h bind this to consensus/group in headers alone: who uses them links it.
kraken_library(kraken_src_metadata
  SOURCES aliases.cc available.cc client.cc client_blobs.cc catalog.cc image.cc manifest_push.cc protected_tags.cc reach.cc ref_sweeper.cc replicated.cc setting_kinds.cc settings.cc settings_follower.cc tag_history.cc undelete.cc
  DEPS kraken_src_metadata_state kraken_src_net kraken_src_core kraken_src_base)
