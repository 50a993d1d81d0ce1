kraken_library(kraken_src_registry
  SOURCES answers.cc blobs.cc conditions.cc container_image.cc digests.cc image_blobs.cc manifests.cc mirror_request.cc mirrors.cc ranges.cc referrers.cc replicated.cc routes.cc rules.cc tags.cc uploads.cc
  DEPS kraken_src_content kraken_src_api kraken_src_net kraken_src_core kraken_src_base)
