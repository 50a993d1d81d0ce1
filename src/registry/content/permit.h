#pragma once
// Permit: the right to read content from a Store. Threads: a plain value.

#include <optional>
#include <string>
#include <variant>

#include "http/headers.h"
#include "src/core/names.h"

namespace kraken::content {

class Permit {
 public:
  /// Which blobs it covers.
  enum class Scope : std::uint8_t {
    kRepository,  // those that the repository has not deleted or, with authorization, that it has
    kNamespace,   // Uber Kraken's API: as kRepository with authorization, and otherwise all
    kCluster,     // all
  };
  using Name = std::variant<Repository, Namespace>;

  /// The only way for a request to get one. kDenied without the pull permission.
  static Result<Permit> for_request(const http::RequestHead& head, const Name& name);

  static Permit for_preheat(const Repository& repository) { return {repository.str(), Scope::kRepository, false}; }
  static Permit for_installer(const Repository& repository) { return {repository.str(), Scope::kRepository, false}; }
  /// For copies to other hosts and clusters. `name` selects a backend; by default those of all users of the blob.
  static Permit for_replication(std::string name = {}) { return {std::move(name), Scope::kCluster, false}; }
  // Only these two read blocked content, and a request that prepares to delete a manifest.
  static Permit for_backup() { return {"", Scope::kCluster, true}; }
  /// Also for other upkeep of the catalog, which parses manifests and serves none.
  static Permit for_repair(const Repository& repository) { return {repository.str(), Scope::kRepository, true}; }

  /// The same, with Scope::kRepository.
  Permit narrowed() const { return {name_, Scope::kRepository, reads_blocked_}; }

  const std::string& name() const { return name_; }
  /// kNotFound if the name is not a repository's.
  Result<Repository> repository() const;
  Scope scope() const { return scope_; }
  bool reads_blocked() const { return reads_blocked_; }

 private:
  Permit(std::string name, Scope scope, bool reads_blocked)
      : name_(std::move(name)), scope_(scope), reads_blocked_(reads_blocked) {}

  std::string name_;
  Scope scope_;
  bool reads_blocked_;
};

}  // namespace kraken::content
