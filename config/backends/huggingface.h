#pragma once
// Settings of a Hugging Face hub as an upstream. Threads: plain values.

#include "config/backends/common.h"

namespace kraken::config {

/// `huggingface`: a model hub as a read-only upstream.
struct HuggingFaceBackend {
  std::string address = "huggingface.co";  // [scheme://]host[:port][/path]
  std::string strip_prefix;
  std::string token_file;
  bool keep_deleted_tags = false;
  friend bool operator==(const HuggingFaceBackend&, const HuggingFaceBackend&) = default;
};

Fields fields(HuggingFaceBackend& hub);
BackendCheck check(HuggingFaceBackend& hub, const std::string& type);

}  // namespace kraken::config
