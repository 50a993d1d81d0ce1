#include "config/backup.h"

#include <algorithm>

#include "config/as.h"
#include "config/config.h"
#include "config/cron.h"

namespace kraken::config {
namespace {

std::string normal_directory(const std::filesystem::path& path) {
  std::string text = path.lexically_normal();
  while (text.size() > 1 && text.ends_with('/')) text.pop_back();
  return text;
}

/// The service and root of a backend, whatever `name` it was given.
std::string storage_root(Backend backend) {
  // GCC 16 takes a requires-expression for false if it names a captured variable, such as `backend`.
  const auto name = [&](auto& settings) -> std::string {
    if constexpr (requires { check(settings, ""); }) return check(settings, backend.type).name;
    return {};
  };
  return normal_directory(std::visit(name, backend.settings));
}

bool uses_root(const Backend& backend, const std::string& root) {
  if (const auto* shadow = std::get_if<ShadowBackend>(&backend.settings))
    return std::ranges::any_of(shadow->sides, [&](const Backend& side) { return uses_root(side, root); });
  return storage_root(backend) == root;
}

/// A location is a backend entry that takes every name.
Fields location_fields(Backend& entry) {
  Fields declared = fields(entry);
  std::ranges::find(declared, std::string_view("namespace"), &Field::key)->binding = as::ignored([](const Tree&) {});
  return declared;
}

Result<> check_location_entry(Backend& entry, const std::vector<Backend>& earlier) {
  entry.names = ".*";
  if (entry.type != "s3" && entry.type != "gcs" && entry.type != "hdfs" && entry.type != "testfs")
    return fail(Code::kInvalidArgument, "has the backend type {}; use s3, gcs, hdfs or testfs", entry.type);
  return check_entry(entry, earlier);
}

constexpr EntryType<Backend> kLocationEntry{
    .name = "backup_location", .subject = "backend entry", .declare = location_fields, .check = check_location_entry};

Result<> read_location(BackupLocation& location, const Tree& tree, const ErrorScope& scope) {
  if (tree.kind == Tree::Kind::kScalar) {
    location.directory = normal_directory(tree.scalar);
  } else if (tree.kind == Tree::Kind::kMap) {
    kLocationEntry.read(location.backend.emplace(), {}, tree, scope.entry(std::string(kLocationEntry.subject)));
  } else {
    return fail(Code::kInvalidArgument, "must be a directory, or a map such as {{backend: {{s3: {{bucket: NAME}}}}}}");
  }
  return {};
}

}  // namespace

Binding binding_of(BackupLocation& location) {
  Shape shape = kLocationEntry.shape();
  shape.kind = Kind::kPath;
  return {.shape = std::move(shape),
          .read = std::bind_front(read_location, std::ref(location)),
          .printed = location.backend ? kLocationEntry.print(*location.backend) : Tree::text(location.directory)};
}

Result<BackupLocation> backup_location_of(const Tree& tree) {
  BackupLocation location;
  KR_CHECK(read_setting(binding_of(location), tree));
  return location;
}

Result<> check_backup_location(const BackupLocation& location, const NodeConfig& node) {
  if (location.backend) {
    const std::string root = storage_root(*location.backend);
    for (const auto* list : {&node.backends, &node.origin.backends, &node.build_index.backends})
      if (std::ranges::any_of(*list, [&](const Backend& backend) { return uses_root(backend, root); }))
        return fail(Code::kInvalidArgument,
                    "{} is also a storage backend, and each would delete the other's blobs; give backups another root",
                    root);
    return {};
  }
  if (!location.directory.starts_with('/') || location.directory.contains('\0')) {
    const bool may_have_password = location.directory.contains('@');
    return fail(Code::kInvalidArgument, "\"{}\" is not an absolute path",
                may_have_password ? "***" : location.directory);
  }
  for (const std::string& data : {node.blobs.path, node.metadata.path, node.uploads_path()})
    if ((location.directory + "/").starts_with(normal_directory(data) + "/"))
      return fail(Code::kInvalidArgument, "{} is inside the node's data directory {}", location.directory, data);
  return {};
}

Result<> check_backup(const NodeConfig& node) {
  const Backup& backup = node.backup;
  if (backup.to.name().empty()) {
    if (backup.schedule.empty()) return {};
    return fail(Code::kInvalidArgument, "backup.schedule requires backup.to");
  }
  if (const auto valid = check_backup_location(backup.to, node); !valid)
    return std::unexpected(valid.error().within("backup.to"));
  if (const auto cron = Cron::parse(backup.schedule); !cron && !backup.schedule.empty())
    return std::unexpected(cron.error().within("backup.schedule"));
  return {};
}

}  // namespace kraken::config
