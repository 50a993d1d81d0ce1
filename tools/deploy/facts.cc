#include "tools/deploy/facts.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <sstream>

#include "src/net/x509.h"

namespace kraken::tools::deploy {

Facts::Facts(const std::string& report) {
  std::istringstream lines(report);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("problem=")) problems_.push_back(line.substr(line.find('=') + 1));
    if (const auto equals = line.find('='); equals != std::string::npos)
      values_[line.substr(0, equals)] = line.substr(equals + 1);
  }
  status_ = parse_message<health::ClusterStatus>(get("status")).value_or(health::ClusterStatus());
  for (const auto& node : status_.nodes)
    if (node.label == status_.asked) self_ = node;
}

std::string Facts::get(const std::string& name) const { return values_.contains(name) ? values_.at(name) : ""; }

std::string Facts::running_release() const {
  if (self_.up) return self_.version;
  return is_running() ? get("version") : "";
}

std::vector<std::string> obstacles(const Goal& goal, const HostGoal& host, const Facts& facts, bool is_node) {
  constexpr long long kFreeMegabytesMin = 2048;  // the default reserves and ballast, and the package
  std::vector<std::string> found;
  const auto add = [&](const std::string& text) { found.push_back(host.host + ": " + text); };
  const auto number = [&](const char* name) { return std::atoll(facts.get(name).c_str()); };

  if (const std::string error = facts.get("error"); !error.empty() || facts.get("time").empty()) {
    add(error.contains("sudo") ? "the user needs sudo without a password: " + error : "unreachable: " + error);
    return found;
  }
  if (facts.get("systemd") != "yes" || facts.get("architecture") != goal.architecture ||
      ::strverscmp(facts.get("glibc").c_str(), "2.34") < 0)
    add(fmt::format("the package requires glibc 2.34 or later on {} with systemd, but the host runs {}",
                    goal.architecture, facts.get("os")));
  std::ranges::for_each(facts.problems(), add);
  for (const int port : host.ports)
    if (const std::string holder = facts.get(fmt::format("port_{}", port)); !holder.empty())
      add(fmt::format("port {} is in use by {}; stop that program, or choose another port", port, holder));
  if (!facts.get("unresolved").empty())
    add(fmt::format("cannot resolve{}; fix DNS or /etc/hosts", facts.get("unresolved")));
  if (const std::chrono::seconds skew(std::abs(number("time") - number("local_time")));
      skew >= net::kBackdating && !goal.ca.empty())
    add(fmt::format("its clock is off by {} s, so new certificates would be rejected; run `timedatectl set-ntp true`",
                    skew.count()));
  if (facts.get("config").empty()) {
    if (number("free_mb") < kFreeMegabytesMin && !host.has_own_settings)
      add(fmt::format("/var/lib/kraken has {} MB free, but needs {} MB", number("free_mb"), kFreeMegabytesMin));
    return found;
  }
  if (facts.get("config") == "manual" && !host.has_own_settings)
    add(fmt::format(
        "its configuration was written by hand; to keep those settings, copy the file to this machine and set {} to it",
        is_node ? "NODE_CONFIG" : "AGENT_CONFIG"));
  // Only nodes with certificates of their own send the token to each other, so a restarted one would be rejected.
  if (facts.get("generated_tls") == "yes" && host.has_cluster_token)
    add("it generated its certificates, which the deployment now issues; remove cluster.token from NODE_CONFIG");
  const std::string ca = facts.get("ca");
  if (!ca.empty() && !goal.ca.empty() && ca != goal.ca) {
    add("it trusts another CA; put that cluster's CA directory at state/pki");
  } else if (is_node && facts.is_running() && ca != goal.ca) {
    add("ENABLE_TLS differs from the running node; set it to match, or migrate first (docs/guides/tls.md)");
  } else if (goal.is_open && facts.get("logins") == "yes") {
    add("it has logins, which ENABLE_AUTH=false would end; set ENABLE_AUTH=true or, to open the cluster, first run "
        "`systemctl stop kraken-node` on all nodes");
  }
  return found;
}

}  // namespace kraken::tools::deploy
