#include "src/node/offline/preflight.h"

#include <fmt/ranges.h>
#include <unistd.h>

#include <variant>
#include <vector>

#include "config/exposure.h"
#include "config/host.h"
#include "consensus/group/identity.h"
#include "consensus/group/system_state.h"
#include "src/base/secret.h"
#include "src/net/own_address.h"
#include "src/net/tls_check.h"
#include "src/node/access/admittance.h"
#include "src/node/access/audit.h"
#include "src/node/access/founding/founding.h"
#include "src/node/access/founding/tls_directory.h"
#include "src/node/access/gate.h"
#include "src/node/migrations/migrations.h"
#include "storage/backend/factory.h"
#include "storage/backend/s3/s3_bucket.h"
#include "storage/kv/rocksdb/open.h"

namespace kraken::offline {
namespace {

void add_with_sides(const config::Backend& entry, std::vector<const config::Backend*>& entries) {
  entries.push_back(&entry);
  if (const auto* const shadow = std::get_if<config::ShadowBackend>(&entry.settings))
    for (const config::Backend& side : shadow->sides) add_with_sides(side, entries);
}

std::vector<const config::Backend*> backend_entries_of(const config::NodeConfig& node) {
  std::vector<const config::Backend*> entries;
  for (const auto* list : {&node.backends, &node.origin.backends, &node.build_index.backends})
    for (const config::Backend& entry : *list) add_with_sides(entry, entries);
  if (node.backup.to.backend) add_with_sides(*node.backup.to.backend, entries);
  return entries;
}

/// What no environment can put right.
Result<> check_bucket_of(const config::Backend& entry) {
  const auto* const written = std::get_if<config::S3Backend>(&entry.settings);
  if (written == nullptr) return {};
  config::S3Backend settings = *written;
  if (settings.region.empty()) settings.region = "us-east-1";  // the service may have AWS_REGION
  KR_CHECK(backend::S3Bucket::of(settings));
  return {};
}

struct SecretFile {
  std::string_view key;
  std::string path;
};

std::vector<SecretFile> secret_files_of(const config::NodeConfig& node) {
  std::vector<SecretFile> files;
  const auto add = [&files](const auto& settings) {
    if constexpr (requires { settings.password_file; }) files.push_back({"password_file", settings.password_file});
    if constexpr (requires { settings.token_file; }) files.push_back({"token_file", settings.token_file});
    if constexpr (requires { settings.delegation_token; })
      files.push_back({"delegation_token", settings.delegation_token});
  };
  for (const config::Backend* entry : backend_entries_of(node)) std::visit(add, entry->settings);
  for (const auto* list : {&node.remotes, &node.build_index.remotes})
    for (const config::Remote& remote : *list) files.push_back({"password_file", remote.server.password_file});
  for (const config::Issuer& issuer : node.access.issuers) files.push_back({"token_file", issuer.token_file});
  return files;
}

/// Unlike those of a backend, a mirror's files must exist: a reload would otherwise replace an entry that works.
Result<> check_files_of(const config::Mirror& mirror) {
  if (!mirror.server.password_file.empty()) KR_CHECK(read_secret(mirror.server.password_file));
  if (!mirror.tls_files().empty())
    KR_CHECK(backend::registry_options(std::get<config::RegistryBackend>(mirror.upstream(false).settings)));
  return {};
}

Result<> check_audit_log(const config::NodeConfig& node) {
  const std::filesystem::path file = node.access.audit.file;
  const std::string directory = file.parent_path() / "";
  const auto is_below = [&](const std::string& data) { return (data + "/").starts_with(directory); };
  std::error_code ec;
  const bool is_created_at_start = !directory.empty() && !std::filesystem::exists(directory, ec) &&
                                   (is_below(node.metadata.path) || is_below(node.blobs.path));
  if (is_created_at_start) return {};
  const auto writable = access::check_audit_file(file);
  // A full disk is no fault of the settings, and the node has to run to free space. `kraken status` reports it.
  if (!writable && writable.error().code == Code::kDiskFull && !std::filesystem::is_character_file(file, ec)) return {};
  return writable;
}

Result<> check_metadata_directory(const config::NodeConfig& config) {
  const std::filesystem::path directory(config.metadata.path);
  std::error_code error;
  if (!std::filesystem::exists(directory / "CURRENT", error))
    return error ? fail(Code::kIo, "{}: {}", directory.string(), error.message()) : Result<>();
  auto store = kv::open_rocksdb(directory, {.read_only = true});
  if (!store) store = kv::open_rocksdb(directory, {.read_only = true});  // a running node may have removed a file
  if (!store) return std::unexpected(store.error().as(Code::kIo));
  KR_CHECK(check_owner(config, config::own_label(config, config::host_identity()).value_or(""), **store));
  KR_TRY(const auto applied, group::load_system_state(**store));
  if (!applied) return {};  // the node checks when it joins
  KR_CHECK(access::check_closed(config, **store));
  KR_CHECK(migrations::check_logins_kept(config, **store));
  return migrations::check_rules(config.access, **store);
}

}  // namespace

Result<> check_node_files(const config::NodeConfig& config) {
  std::vector<std::string> errors;
  const auto note = [&errors](std::string_view key, const auto& checked) {
    if (!checked) errors.push_back(key.empty() ? checked.error().detail : checked.error().within(key).detail);
  };
  note("", config::check_token(config));
  note("", access::check_files(config.access));
  note("access.audit.file", check_audit_log(config));
  if (!config.tls.is_generated) note("tls", net::check_tls_files(config.tls, "node"));
  for (const config::Backend* entry : backend_entries_of(config)) note(entry->name, check_bucket_of(*entry));
  for (const config::Mirror& mirror : config.registry.mirrors)
    note("the mirror " + mirror.name(), check_files_of(mirror));
  for (const SecretFile& file : secret_files_of(config))
    if (::access(file.path.c_str(), R_OK) == 0) note(file.key, read_secret(file.path));
  if (errors.empty()) return {};
  return fail(Code::kInvalidArgument, "{}", fmt::join(errors, "\n"));
}

std::vector<Error> check_access_files(const config::Access& access) {
  std::vector<Error> faults;
  for (const Result<>& checked : {access::check_files(access), access::check_audit_file(access.audit.file)})
    if (!checked) faults.push_back(checked.error());
  return faults;
}

net::OwnAddressOptions address_options(const config::NodeConfig& config, const std::vector<config::Member>& members) {
  net::OwnAddressOptions options{
      .host = config.node.host, .told = {}, .cluster = {}, .beyond_loopback = config::serves_other_hosts(config)};
  for (const config::Member& member : members) options.cluster.push_back(member.host);
  return options;
}

Result<UniqueFd> obtain_keys(const config::NodeConfig& config, const std::string& label, net::Loops& loops,
                             const std::function<bool(const std::string& waits_for)>& pause) {
  KR_TRY(UniqueFd lock, access::TlsDirectory(config).lock());
  KR_TRY(const auto members, config::members(config));
  KR_CHECK(access::obtain_cluster_keys(config, label, address_options(config, members), loops, pause));
  return lock;
}

Result<> check_data(const config::NodeConfig& config) {
  const config::Access& access = config.access;
  const Result<> checked = check_metadata_directory(config);
  if (checked || checked.error().code == Code::kDenied) return checked;
  if (access.open || (access.is_on() && !config::has_pattern_admin(access.rules))) return {};
  return fail(Code::kUnavailable,
              "only the node's data can tell whether its `access` settings are safe, and it cannot be read: {}",
              checked.error().detail);
}

Result<> check_owner(const config::NodeConfig& config, const std::string& label, const kv::View& store) {
  KR_TRY(const auto loaded, group::load_identity(store));
  if (!loaded.identity) return {};
  if (!label.empty() && label != loaded.identity->label)
    return fail(Code::kDenied,
                "the metadata directory belongs to node {}, but this configuration is of node {}; restore its "
                "hashstate or node.label, or set metadata.path to this node's own directory",
                loaded.identity->label, label);
  if (config.raft.shards == loaded.identity->shards) return {};
  return fail(Code::kDenied,
              "raft.shards is {}, but the number cannot change; set it to {}, as in the metadata directory",
              config.raft.shards, loaded.identity->shards);
}

}  // namespace kraken::offline
