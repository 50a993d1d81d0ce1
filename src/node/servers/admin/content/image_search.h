#pragma once
// What a search among repositories matches: a part of a name, stored or as a pod has it. :TAG or @DIGEST may follow
// that, and a digest may stand alone. No backend is asked. Threads: one loop at a time. The client outlives it.

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "src/node/metadata/client.h"

namespace kraken::admin {

/// Translates HOST/NAME into the name in this cluster, and returns any other name as it is.
using StoredNames = std::function<std::string(const std::string&)>;

class ImageSearch {
 public:
  /// `stored_names` may be empty.
  static net::Task<ImageSearch> of(metadata::Client& client, StoredNames stored_names, std::string text);

  /// Whether the whole text matches the name.
  bool names(const Repository& repository) const { return whole_.matches(repository); }
  /// Whether the text names an image that the repository may have. `find` then tells, at the cost of a read.
  bool may_find(const Repository& repository) const;
  net::Task<bool> find(Repository repository) const;
  /// The tag or digest in the text.
  const std::string& reference() const { return reference_; }

 private:
  struct Name {
    std::string part, stored;
    bool matches(const Repository& repository) const;
  };

  metadata::Client* client_ = nullptr;
  Name whole_, before_reference_;
  std::string reference_;
  std::optional<TagName> tag_;
  Digest digest_;
  std::set<Repository> users_;  // of `digest_`
};

}  // namespace kraken::admin
