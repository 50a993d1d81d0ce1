#include "config/backends.h"

#include <algorithm>
#include <array>

#include "config/as.h"
#include "config/expression.h"
#include "config/plaintext.h"
#include "config/text.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

constexpr std::string_view kNoop = "__noop__";
/// With these, Uber Kraken tunes what our clients do by themselves.
constexpr auto kKeysWithoutMeaning = std::to_array<std::string_view>(
    {"aws", "download_part_size", "security.enableHTTPFallback", "list_max_keys", "buffer_guard", "download_backoff",
     "list_concurrency", "webhdfs.buffer_size", "webhdfs.buffer_guard", "location", "upload_url"});
constexpr std::uint32_t kConcurrencyMax = 256;  // The HTTP client opens no more connections to one host.

struct BackendType {
  std::string_view key;
  std::string_view name;  // The schema and the reference use it for the settings.
  decltype(Backend::settings) defaults;
  std::string_view help;
};

const std::vector<BackendType>& backend_types() {
  static const std::vector<BackendType> types{
      {"gcs", "gcs_backend", GcsBackend(), "Google Cloud Storage."},
      {"hdfs", "hdfs_backend", HdfsBackend(), "HDFS."},
      {"http", "http_backend", HttpBackend(), "Blobs from a web server."},
      {"huggingface", "huggingface_backend", HuggingFaceBackend(), "A model hub as an upstream."},
      {"redis_blob", "redis_backend", RedisBackend(), "Blobs in Redis."},
      {"redis_tag", "redis_backend", RedisBackend(), "Tags in Redis."},
      {"registry_blob", "registry_backend", RegistryBackend(), "A registry as an upstream for blobs and tags."},
      {"registry_tag", "registry_backend", RegistryBackend(), "A registry as an upstream for tags."},
      {"s3", "s3_backend", S3Backend(), "S3, or a compatible service."},
      {"shadow", "shadow_backend", ShadowBackend(), "Two backends, while content moves between them."},
      {"sql", "sql_backend", SqlBackend(), "Tags in MySQL or SQLite."},
      {"testfs", "testfs_backend", TestFsBackend(), "The development server `kraken testfs`."},
  };
  return types;
}

/// Uber Kraken has no upper limit, and to it 0 means the default.
Field download_concurrency_field(Backend& entry) {
  const auto store = [&entry](std::uint64_t count) {
    if (count > 0)
      entry.download_concurrency = static_cast<std::uint32_t>(std::min<std::uint64_t>(count, kConcurrencyMax));
  };
  return {"download_concurrency", as::quantity(Kind::kInteger, {}, entry.download_concurrency.value_or(0), store),
          "Connections for one large blob. The default is 16, or 1 if `concurrency` is below 8."};
}

/// Returns the keys of the entry's type, and those that may stand among the settings of any type.
Fields settings_fields(Backend& entry) {
  const auto of_type = [](auto& settings) -> Fields {
    if constexpr (requires { fields(settings); }) return fields(settings);
    return {};
  };
  Fields declared = std::visit(of_type, entry.settings);
  for (Field& field : declared) field.binding.is_printed = true;
  declared.push_back(plaintext_field(entry.plaintext));
  declared.push_back(download_concurrency_field(entry));
  declared.back().binding.is_printed = false;  // The entry prints it.
  for (const std::string_view key : kKeysWithoutMeaning) {
    const auto warn = [&entry, key](const Tree& at) {
      entry.ignored.push_back(fmt::format("{}: {} of the {} backend is ignored", at.where(), key, entry.type));
    };
    declared.push_back({key, as::ignored(warn), ""});
  }
  return declared;
}

/// Describes the keys below `backend`.
Fields type_fields() {
  Fields declared;
  for (const BackendType& type : backend_types()) {
    const auto keys = [&type] {
      Backend sample;
      sample.settings = type.defaults;
      return describe_fields(settings_fields(sample));
    };
    declared.push_back({type.key, {.shape = {.keys = keys, .name = type.name, .takes_null = true}}, type.help});
  }
  declared.push_back({kNoop, {.shape = {.kind = Kind::kAny}}, "No backend: the content stays in the cluster."});
  declared.push_back({"name_path", {.shape = {.kind = Kind::kAny}}, "Replaces the `name_path` among the settings."});
  return declared;
}

/// Validates the settings that were read from `tree`, and completes the entry from them.
void finish_settings(Backend& entry, const Tree& tree, const ErrorScope& scope) {
  const auto of_type = [&entry](auto& settings) -> BackendCheck {
    if constexpr (requires { check(settings, ""); }) return check(settings, entry.type);
    return {};
  };
  BackendCheck checked = std::visit(of_type, entry.settings);
  for (const std::string& what : checked.wrong) scope.add(tree, what);
  if (entry.name.empty()) entry.name = std::move(checked.name);
  if (const auto* const shadow = std::get_if<ShadowBackend>(&entry.settings))
    for (const Backend& side : shadow->sides) std::ranges::copy(side.ignored, std::back_inserter(entry.ignored));
  if (!entry.keeps_blobs() && !entry.keeps_tags())
    scope.add(tree,
              fmt::format("would store nothing: type {} does not support name_path {}", entry.type, entry.name_path()));
}

/// `name_path` is what stands beside the type, and may be null.
void read_settings(Backend& entry, Tree tree, const Tree* name_path, const ErrorScope& scope) {
  const auto type = std::ranges::find(backend_types(), std::string_view(entry.type), &BackendType::key);
  if (type == backend_types().end())
    return scope.add(tree, fmt::format("has the unknown backend type \"{}\"; see docs/guides/backends.md", entry.type));
  entry.settings = type->defaults;
  const Fields declared = settings_fields(entry);
  if (tree.kind == Tree::Kind::kNull) tree.kind = Tree::Kind::kMap;
  const bool has_name_path = std::ranges::contains(declared, std::string_view("name_path"), &Field::key);
  if (name_path != nullptr && has_name_path && tree.kind == Tree::Kind::kMap) {
    Tree& inner = tree.at_path("name_path");
    if (inner.kind == Tree::Kind::kNull || inner.kind == Tree::Kind::kScalar) {
      inner = *name_path;
      inner.kind = Tree::Kind::kScalar;
    }
  }
  if (read_fields(declared, tree, scope.below(entry.type), Strictness::kSkipsNull)) finish_settings(entry, tree, scope);
}

Result<> read_type(Backend& entry, const Tree& tree, const ErrorScope& scope) {
  if (tree.kind != Tree::Kind::kMap) return fail(Code::kInvalidArgument, "must be a map from a type to its settings");
  const Tree* const name_path = tree.find("name_path");
  for (const auto& [type, settings] : tree.map) {
    if (&settings == name_path) continue;
    if (!entry.type.empty())
      return fail(Code::kInvalidArgument, "it has two backend types, {} and {}; remove one", entry.type, type);
    entry.type = type;
    if (type != kNoop) read_settings(entry, settings, name_path, scope);
  }
  return {};
}

Binding delete_binding(Backend& entry) {
  const auto read = [&entry](const Tree& tree, const ErrorScope&) -> Result<> {
    const std::string word = lower_case(tree.scalar);
    entry.deletes = word != "never";
    entry.purges = word == "all";
    if (word == "never" || word == "tags" || word == "all") return {};
    return fail(Code::kInvalidArgument,
                "use `never` to delete nothing from the backend, `tags` to delete tags, or `all` to delete "
                "garbage-collected blobs too, not \"{}\"",
                tree.scalar);
  };
  return {.shape = {.kind = Kind::kChoice, .choices = {"tags", "all", "never"}},
          .read = read,
          .printed = Tree::text(entry.purges    ? "all"
                                : entry.deletes ? "tags"
                                                : "never"),
          .is_set = true,
          .is_printed = entry.purges || !entry.deletes};
}

Binding rate_binding(std::uint64_t& bits_per_second) {
  const Binding rate = as::number(bits_per_second, {}, Kind::kBits);
  return as::printed_if(true, as::printed_as(std::to_string(bits_per_second), rate));
}

Binding bandwidth_binding(Backend& entry) {
  const auto is_on = std::make_shared<bool>(true);
  const auto warn = [&entry](const Tree& at) { entry.ignored.push_back(at.where() + ": token_size is ignored"); };
  const Binding limits = as::section({
      {"enable", as::flag(*is_on), "Apply the limits."},
      {"enabled", as::printed_if(false, as::flag(*is_on)), "Another name for `enable`."},
      {"egress_bits_per_sec", rate_binding(entry.bandwidth.egress_bits_per_sec), "Upload limit; 0 is unlimited."},
      {"ingress_bits_per_sec", rate_binding(entry.bandwidth.ingress_bits_per_sec), "Download limit; 0 is unlimited."},
      {"token_size", as::ignored(warn), ""},
  });
  const auto finish = [&entry, is_on](const Tree& tree) -> Result<> {
    if (*is_on && !tree.map.empty() && entry.bandwidth == Backend::Bandwidth())
      entry.ignored.push_back(tree.where() +
                              ": bandwidth.enable has no effect without egress_bits_per_sec or ingress_bits_per_sec; "
                              "Uber Kraken's default limits do not apply");
    if (!*is_on) entry.bandwidth = {};
    return {};
  };
  return as::printed_if(entry.bandwidth != Backend::Bandwidth(), as::nullable(as::then(limits, finish)));
}

bool has_strip_prefix(const Backend& entry) {
  const auto* const registry = std::get_if<RegistryBackend>(&entry.settings);
  const auto* const hub = std::get_if<HuggingFaceBackend>(&entry.settings);
  return (registry != nullptr && !registry->strip_prefix.empty()) || (hub != nullptr && !hub->strip_prefix.empty());
}

/// The first entry that matches a repository gets it. A registry is also reached by its host, as a mirror.
bool is_unreachable(const Backend& entry, const std::vector<Backend>& earlier) {
  const auto gets = [&](bool (Backend::*keeps)() const) {
    return (entry.*keeps)() && std::ranges::none_of(earlier, [&](const Backend& other) {
             return (other.*keeps)() && (other.names == ".*" ? !has_strip_prefix(other) : other.names == entry.names);
           });
  };
  return !entry.type.starts_with("registry_") && !gets(&Backend::keeps_blobs) && !gets(&Backend::keeps_tags);
}

}  // namespace

std::string Backend::name_path() const {
  const auto of = [](const auto& of_type) -> std::string {
    if constexpr (requires { of_type.name_path; }) return of_type.name_path;
    return {};
  };
  return std::visit(of, settings);
}

bool Backend::keeps_blobs() const {
  if (const auto* shadow = std::get_if<ShadowBackend>(&settings))
    return std::ranges::all_of(shadow->sides, &Backend::keeps_blobs);
  return !type.ends_with("_tag") && type != "sql" && name_path() != "docker_tag";
}
/// With an upstream's blobs come its tags: one entry is enough.
bool Backend::keeps_tags() const {
  if (const auto* shadow = std::get_if<ShadowBackend>(&settings))
    return std::ranges::all_of(shadow->sides, &Backend::keeps_tags);
  const bool has_no_name_for_them = type == "hdfs" && name_path() == "identity";  // "repository:tag"
  return !has_no_name_for_them && type != "redis_blob" && type != "http" && name_path() != "sharded_docker_blob";
}

Binding type_binding(Backend& entry) {
  Tree printed;
  (entry.type.empty() ? printed : printed.at_path(entry.type)) = print_fields(settings_fields(entry));
  return {.shape = {.keys = type_fields, .name = "backend_type"},
          .read = std::bind_front(read_type, std::ref(entry)),
          .printed = std::move(printed),
          .is_set = !entry.type.empty()};
}

Fields fields(Backend& entry) {
  Field plaintext = plaintext_field(entry.plaintext);
  plaintext.binding.is_printed = false;  // It is printed among the settings, where the side of a shadow has it too.
  return {
      {"namespace", as::required(as::text(entry.names, check_syntax), "use `.*` to match all repositories"),
       "Regular expression for the repositories of this entry."},
      {"name", as::nullable(as::text(entry.name)), "Identity in the metadata. If empty, the type and address."},
      {"durable", as::flag(entry.durable),
       "Whether the backend may hold the only copy. The default depends on its type."},
      tls_field(entry.tls),
      {"concurrency",
       as::printed_if(entry.concurrency != Backend().concurrency, as::number(entry.concurrency, {1, kConcurrencyMax})),
       "Simultaneous transfers per node."},
      download_concurrency_field(entry),
      allow_redirect_field(entry.allow_redirect),
      {"must_ready", as::flag(entry.must_ready), "Fail `/readyz` while the backend is unreachable."},
      {"delete", delete_binding(entry), "What is deleted from the backend."},
      {"bandwidth", bandwidth_binding(entry), "Limits for the whole cluster."},
      {"backend", as::required(type_binding(entry), "name a type, as in `backend: {testfs: {addr: ..}}`"),
       "One type and its settings."},
      plaintext,
  };
}

Result<> check_entry(Backend& entry, const std::vector<Backend>& earlier) {
  const auto* const registry = std::get_if<RegistryBackend>(&entry.settings);
  if (registry != nullptr && !registry->certificate.empty() && !entry.tls.cert.empty())
    return fail(Code::kInvalidArgument, "sets a certificate in both `tls` and `security.tls.client`; remove one");
  if (entry.type == "testfs" && entry.tls != Backend::Tls())
    return fail(Code::kInvalidArgument, "sets `tls`, but the testfs backend does not use TLS; remove it");
  KR_CHECK(check_plaintext(entry));
  if (!is_unreachable(entry, earlier)) return {};
  return fail(Code::kInvalidArgument,
              "gets no repository, because an earlier entry matches them all; move it up, or remove it");
}

Binding binding_of(std::vector<Backend>& entries) {
  return as::entries(entries,
                     {.name = "backend_entry", .subject = "backend entry", .declare = fields, .check = check_entry});
}

}  // namespace kraken::config
