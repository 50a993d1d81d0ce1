#pragma once
// Two backends as one, while content moves from one to the other: both are written, the active one is read. What they
// disagree in is counted (kraken_backend_shadow_differences_total) and logged, and never fails a read; nor does a
// shadow that is slow or away.
//
// Keys are those of a docker registry. A side with plain names has tags and blobs under its own, and none of the links.

#include <optional>
#include <string>

#include "src/base/metrics.h"
#include "storage/backend/backend.h"
#include "storage/backend/layout.h"

namespace kraken::backend {

/// Served from the start, whatever is configured.
metrics::Counter& shadow_differences();

class Shadow final : public Backend {
 public:
  class Side {
   public:
    Side(std::unique_ptr<Backend> backend, const Layout& layout);
    /// What has this key, or begins with it, here. None: there is no such thing.
    std::optional<std::string> key(const std::string& common) const;
    /// Back from what `key` made of a docker registry's.
    std::string common(const std::string& key) const { return key.substr(root_.size()); }
    Backend* operator->() const { return backend_.get(); }
    Backend& operator*() const { return *backend_; }

   private:
    std::unique_ptr<Backend> backend_;
    bool is_plain_;
    std::string root_;  // what its keys begin with
  };

  Shadow(Side active, Side shadow) : active_(std::move(active)), shadow_(std::move(shadow)) {}

  /// With a digest only where both prove the same bytes.
  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  // Done once both have done it.
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

 private:
  void differs(const std::string& key);

  const Side active_;
  const Side shadow_;
  metrics::Counter& differences_ = shadow_differences();
};

}  // namespace kraken::backend
