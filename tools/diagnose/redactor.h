#pragma once
// Removes secrets from text that is about to leave the site.

#include <set>
#include <string>

#include "config/tree.h"

namespace kraken::tools {

class Redactor {
 public:
  void add_secret(const std::string& secret);
  /// Each value of a configuration file that `printed`, its masked form, does not show; and the paths of its URLs.
  void add_secrets(const config::Tree& file, const std::string& printed);
  /// Also reduces every URL to its scheme and host, since webhooks and signed URLs carry credentials in the rest.
  std::string redact(std::string text) const;

 private:
  std::set<std::pair<std::size_t, std::string>, std::greater<>> secrets_;  // longest first: one may contain another
};

}  // namespace kraken::tools
