#pragma once
// Failover: a source over an ordered list of providers. When one fails, the next continues at the same byte.
// Threads: as Source.

#include <functional>
#include <optional>

#include "src/registry/content/source.h"

namespace kraken::content {

/// What a provider is asked for, and what has happened so far.
struct Attempt {
  std::uint64_t offset = 0;
  /// None: to the end of the blob, whose last bytes wait for its digest.
  std::optional<std::uint64_t> length = {};
  bool must_be_verified = false;
  bool has_begun = false;             // the reader has got some bytes
  bool is_last = false;               // no other attempt follows if this one delivers nothing
  std::optional<Error> failure = {};  // of the last source
  std::string reasons = {};           // of the providers that passed, for the last one's error
};

/// Opens the blob in one place. Null passes to the next provider; an error ends the read.
using Provider = std::function<net::Task<SourcePtr>(Attempt&)>;

class Failover final : public Source {
 public:
  /// Asks each provider once, and none before it has to.
  Failover(std::uint64_t size, http::Range range, std::vector<Provider> providers)
      : Source(size, range), providers_(std::move(providers)), tries_max_(providers_.size()) {}
  /// Begins with a source that is open.
  Failover(SourcePtr first, std::vector<Provider> providers)
      : Failover(first->size(), first->rest(), std::move(providers)) {
    current_ = std::move(first);
    is_open_ = true;
  }
  /// Asks `reopen` after every failure, until it has been asked `tries_max` times without a byte in between.
  Failover(SourcePtr first, Provider reopen, std::size_t tries_max)
      : Source(first->size(), first->rest()), reopen_(std::move(reopen)), tries_max_(tries_max) {
    current_ = std::move(first);
    is_open_ = true;
  }

  net::Task<Slice> next(std::span<char> buffer) override;
  Result<> select(http::Range range) override;
  net::Task<> expect(std::vector<http::Range> ranges) override;
  net::Task<> verify() override;
  bool is_verified() const override { return is_open_ && current_->is_verified(); }
  net::Task<bool> is_slow() override;

 private:
  net::Task<> open();
  /// False: try the next provider.
  net::Task<bool> open_with(const Provider& provider);
  /// Gives up the current source. Without a failure, the list starts over.
  void close(std::optional<Error> failure);

  const std::vector<Provider> providers_ = {};
  const Provider reopen_ = nullptr;  // replaces the list
  const std::size_t tries_max_;
  std::size_t tries_ = 0;
  Attempt attempt_;
  std::vector<http::Range> expected_;
  SourcePtr current_;  // stays until it is replaced, so that its download keeps running
  bool is_open_ = false;
};

}  // namespace kraken::content
