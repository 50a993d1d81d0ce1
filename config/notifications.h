#pragma once
// `notifications`: who is told of pushes, pulls and deletes, by docker's registry's keys. Threads: plain values.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "config/backends/common.h"
#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::config {

struct NotifiedEndpoint {
  std::string name;
  std::string url;
  std::map<std::string, std::string> headers;
  Duration timeout = std::chrono::seconds(5);
  std::uint32_t threshold = 5;  // failures in a row, after which it is left alone for `backoff`
  Duration backoff = std::chrono::seconds(10);
  bool pulls = false;                            // of which there are many
  std::vector<std::string> repositories;         // patterns: RepositoryPattern; none: all
  std::vector<std::string> ignored_media_types;  // YAML: ignore.mediatypes
  std::vector<std::string> ignored_actions;      // YAML: ignore.actions. push, pull, mount, delete
  OutboundTls tls = {};
  bool plaintext = false;  // its headers may go to another host without TLS
  friend bool operator==(const NotifiedEndpoint&, const NotifiedEndpoint&) = default;
};

Fields fields(NotifiedEndpoint& endpoint);
Binding binding_of(std::vector<NotifiedEndpoint>& endpoints, std::uint64_t count_max = 16);

/// Replaces the path and the query with "/***". Services such as Slack and Jenkins put a webhook's token there.
std::string without_secrets(std::string url);

}  // namespace kraken::config
