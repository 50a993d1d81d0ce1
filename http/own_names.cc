#include "http/own_names.h"

#include <algorithm>
#include <fstream>
#include <sstream>

#include "config/host.h"
#include "config/tls.h"
#include "src/base/text.h"
#include "src/net/certificates.h"
#include "src/net/dial.h"
#include "src/net/x509.h"

namespace kraken::http {
namespace {

/// Returns the host of HOST or HOST:PORT, spelled as config::plain_host does.
std::string host_in(std::string_view authority) {
  if (!authority.contains(':')) return config::plain_host(authority);
  const auto address = net::parse_host_port(authority);
  return address && !address->host.empty() ? config::plain_host(address->host) : config::plain_host(authority);
}

/// The words of each line, without comments.
std::vector<std::vector<std::string>> words_by_line(const std::string& text) {
  std::vector<std::vector<std::string>> all;
  for (const std::string_view line : split(text, '\n')) {
    std::istringstream words(std::string(line.substr(0, line.find_first_of("#;"))));
    all.emplace_back();
    for (std::string word; words >> word;) all.back().push_back(config::plain_host(word));
  }
  return all;
}

/// Empty if it cannot be read.
std::string system_file(const char* path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

}  // namespace

// This reads the files itself. The C library's lookups may ask DNS or a directory service, which can be silent while a
// host starts, and res_ninit shows only the first six search domains.
std::set<std::string> qualified_names(const std::string& hostname, const std::string& hosts,
                                      const std::string& resolv) {
  const std::string full = config::plain_host(hostname);
  const std::string label = full.substr(0, full.find('.'));
  std::set<std::string> names{full, label, label + ".local"};
  for (const auto& words : words_by_line(hosts)) {
    if (!std::ranges::contains(words, label)) continue;
    for (const std::string& name : words)
      if (name.starts_with(label + ".")) names.insert(name);
  }
  for (const auto& words : words_by_line(resolv)) {
    if (words.empty() || (words.front() != "search" && words.front() != "domain")) continue;
    for (std::size_t i = 1; i < words.size(); ++i) names.insert(label + "." + words[i]);
  }
  return names;
}

OwnNames::OwnNames(const net::Certificates& certificates, const std::vector<std::string>& configured)
    : certificates_(certificates),
      fixed_(qualified_names(config::host_identity().hostname, system_file("/etc/hosts"),
                             system_file("/etc/resolv.conf"))) {
  for (const char* name : {"localhost", config::kNodesName, config::kAgentsName}) fixed_.insert(name);
  for (const std::string& name : configured) fixed_.insert(host_in(name));
}

void OwnNames::set_listed(const std::vector<std::string>& names) {
  std::set<std::string> hosts;
  for (const std::string& name : names)
    if (std::string host = host_in(name); !host.empty() && !config::is_address(host)) hosts.insert(std::move(host));
  const std::scoped_lock lock(mutex_);
  listed_.swap(hosts);
}

std::vector<std::string> OwnNames::listed() const {
  const std::scoped_lock lock(mutex_);
  return {listed_.begin(), listed_.end()};
}

bool OwnNames::has(std::string_view authority) const {
  if (authority.empty()) return true;  // HTTP/1.0, which no browser speaks
  const std::string host = host_in(authority);
  if (fixed_.contains(host) || config::is_address(host) || host.ends_with(".localhost")) return true;
  if (const std::scoped_lock lock(mutex_); listed_.contains(host)) return true;
  for (const auto& [use, facts] : certificates_.in_use())
    for (const std::string& name : facts.hosts)
      if (config::plain_host(name) == host) return true;
  return false;
}

}  // namespace kraken::http
