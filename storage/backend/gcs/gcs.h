#pragma once
// Google Cloud Storage. A blob's object has the blob's digest beside it, written with the bytes that the service
// compared with their MD5: that is the proof which `stat` returns. What stock Kraken wrote has none, and may be cut
// short.
//
// A bucket has one of two forms of names: a docker registry's begin with the root, stock Kraken's with a slash before
// it. Both are read, the bucket's own first, and the bucket's own is written.

#include <atomic>

#include "config/backends/gcs.h"
#include "config/tree.h"
#include "storage/backend/backend.h"
#include "storage/backend/gcs/gcs_json.h"
#include "storage/backend/gcs/gcs_service.h"
#include "storage/backend/sorted_keys.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::backend {

class Gcs final : public Backend {
 public:
  enum class KeyStyle : std::uint8_t { kUnknown, kDocker, kKraken };
  struct Options {
    GcsAccess access;
    std::string root;                          // what all keys begin with; "", or with a slash at its end
    KeyStyle key_style = KeyStyle::kUnknown;   // then the bucket tells
    std::uint64_t single_bytes_max = 8 << 20;  // larger files go in chunks
    std::uint64_t chunk_bytes = 64 << 20;
  };

  /// Reads the file of the account's key, if there is one. kInvalidArgument, and what a file fails with.
  static Result<Options> options_of(const config::GcsBackend& settings, const config::Environment& environment,
                                    bool plaintext = false);

  /// Client, files and clock outlive it. `files` reads and hashes what is written.
  Gcs(http::Client& client, net::FilePool& files, Options options, const Clock& clock = system_clock());

  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  /// What is there in both forms comes twice.
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  net::Task<void> list_sizes(std::string prefix, EachSize each) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

 private:
  /// What names have before their key.
  struct Forms {
    std::string_view own;    // of the bucket
    std::string_view other;  // in which there may be objects too
  };
  using Content = std::variant<std::string, File>;

  net::Task<Forms> forms();
  net::Task<gcs_json::Stored> stored(std::string name);
  /// `length` 0: to the end.
  net::Task<std::unique_ptr<Download>> open_named(std::string name, std::uint64_t offset, std::uint64_t length);
  net::Task<KeyPage> page(std::string_view form, KeysAsked asked);
  AskPage pages(std::string_view form);
  net::Task<void> replace(gcs_json::Intended object, Content content);
  net::Task<void> send(gcs_json::Intended object, Content content, std::uint64_t over);

  const Options options_;
  net::FilePool& files_;
  GcsService service_;
  std::atomic<KeyStyle> key_style_;
};

}  // namespace kraken::backend
