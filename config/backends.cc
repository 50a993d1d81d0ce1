#include "config/backends.h"

#include <algorithm>
#include <array>

#include "config/expression.h"
#include "config/host_list.h"
#include "config/plaintext.h"
#include "config/text.h"
#include "config/tree.h"
#include "config/values.h"

namespace kraken::config {
namespace {

constexpr std::string_view kNoop = "__noop__";
/// Stock's settings of how its client does what ours does by itself.
constexpr std::array<std::string_view, 11> kKeysWithoutMeaning{"aws",
                                                               "download_part_size",
                                                               "security.enableHTTPFallback",
                                                               "list_max_keys",
                                                               "buffer_guard",
                                                               "download_backoff",
                                                               "list_concurrency",
                                                               "webhdfs.buffer_size",
                                                               "webhdfs.buffer_guard",
                                                               "location",
                                                               "upload_url"};
constexpr std::uint32_t kCountMax = 100;
constexpr std::uint32_t kConcurrencyMax = 256;  // of one host, the HTTP client's
constexpr std::array<std::string_view, 3> kNamePaths{"docker_tag", "sharded_docker_blob", "identity"};

Result<> read(const std::string& text, std::string& out) {
  out = text;
  return {};
}
Result<> read(const std::string& text, Secret& out) { return read(text, out.text); }
Result<> read(const std::string& text, bool& out) {
  KR_TRY(out, parse_boolean(text));
  return {};
}
Result<> read(const std::string& text, Duration& out) {
  KR_TRY(out, parse_duration(text));
  return {};
}
Result<> read(const std::string& text, std::uint64_t& bytes) {
  KR_TRY(bytes, parse_bytes(text));
  return {};
}
Result<> read(const std::string& text, std::optional<bool>& out) {
  KR_TRY(out, parse_boolean(text));
  return {};
}
Result<> read(const std::string& text, std::uint32_t& count) {
  KR_TRY(const std::uint64_t value, parse_integer(text));
  if (value > kCountMax) return fail(Code::kInvalidArgument, "\"{}\" exceeds the maximum of {}", text, kCountMax);
  count = static_cast<std::uint32_t>(value);
  return {};
}
/// One side of a shadow; its reader is below.
Result<> read(const Tree& tree, Backend& side);
/// One value, but where the member has several.
template <class Member>
Result<> read(const Tree& tree, Member& out) {
  if (tree.kind != Tree::Kind::kScalar) return fail(Code::kInvalidArgument, "expected a single value");
  return read(tree.scalar, out);
}
/// A list, or one value with commas: a variable of the environment may name several.
Result<> read(const Tree& tree, std::vector<std::string>& out) {
  if (tree.kind == Tree::Kind::kScalar) {
    constexpr const char* kBetween = ", ";
    const std::string& text = tree.scalar;
    for (std::size_t end = 0, at = 0; (at = text.find_first_not_of(kBetween, end)) != std::string::npos;) {
      end = std::min(text.find_first_of(kBetween, at), text.size());
      out.push_back(text.substr(at, end - at));
    }
    return {};
  }
  if (tree.kind != Tree::Kind::kList) return fail(Code::kInvalidArgument, "expected a list");
  for (const Tree& item : tree.list) KR_CHECK(read(item, out.emplace_back()));
  return {};
}
Result<> read(const Tree& tree, std::vector<NamedFile>& out) {
  if (tree.kind != Tree::Kind::kList) return fail(Code::kInvalidArgument, "expected a list");
  for (const Tree& item : tree.list) {
    const Tree* const path = item.find("path");
    if (path == nullptr) return fail(Code::kInvalidArgument, "expected a list of {{path: file}}");
    KR_CHECK(read(*path, out.emplace_back().path));
  }
  return {};
}

Tree written(const std::string& value) { return Tree::text(value); }
Tree written(const Secret& value) { return Tree::text(value.text.empty() ? "" : "***"); }
Tree written(bool value) { return Tree::text(value ? "true" : "false"); }
Tree written(std::uint64_t bytes) { return Tree::text(format_bytes(bytes)); }
Tree written(std::uint32_t count) { return Tree::text(std::to_string(count)); }
Tree written(Duration value) { return Tree::text(format_duration(value)); }
Tree written(const std::vector<std::string>& values) { return Tree::texts(values); }
Tree written(const std::vector<NamedFile>& files) {
  Tree tree;
  tree.kind = Tree::Kind::kList;
  for (const NamedFile& file : files) tree.list.emplace_back().at_path("path") = Tree::text(file.path);
  return tree;
}
/// What an entry has below `backend`.
Tree written(const Backend& backend);

/// Collects an entry's values and its errors.
class Reader {
 public:
  explicit Reader(const Tree& entry) : entry_(entry) {}

  /// The entry is what others have below `backend`.
  Result<Backend> read_side() {
    read_backend(entry_);
    return finish();
  }

  Result<Backend> read_entry() {
    for (const auto& [key, value] : entry_.map) {
      if (key == "namespace") {
        out_.names = value.scalar;
      } else if (key == "name") {
        if (value.kind != Tree::Kind::kNull) read_key(key, value, out_.name);
      } else if (key == "durable") {
        read_key(key, value, out_.durable);
      } else if (key == "must_ready") {
        read_key(key, value, out_.must_ready);
      } else if (key == "plaintext") {
        read_key(key, value, out_.plaintext);
      } else if (key == "delete") {
        read_delete(value);
      } else if (key == "tls") {
        read_tls(value);
      } else if (key == "concurrency") {
        read_concurrency(value);
      } else if (key == "download_concurrency") {
        read_download_concurrency(value);
      } else if (key == "allow_redirect") {
        read_allowed(value);
      } else if (key == "bandwidth") {
        read_bandwidth(value);
      } else if (key == "backend") {
        read_backend(value);
      } else {
        wrong(value,
              fmt::format("has the unknown key \"{}\"; valid keys are namespace, backend, name, durable, delete, "
                          "must_ready, tls, plaintext, concurrency, download_concurrency, bandwidth and "
                          "allow_redirect",
                          key));
      }
    }
    check_names();
    check_tls();
    if (out_.type.empty()) wrong(entry_, "has no backend type; add one, such as `backend: {testfs: {addr: ..}}`");
    if (const auto safe = check_plaintext(out_); !safe) wrong(entry_, safe.error().detail);
    return finish();
  }

 private:
  static bool is_section(const Tree& tree) { return tree.kind == Tree::Kind::kMap || tree.kind == Tree::Kind::kNull; }

  void wrong(const Tree& at, const std::string& what) {
    errors_.push_back(fmt::format("{}: backend entry {}", at.where(), what));
  }

  Result<Backend> finish() {
    if (!errors_.empty()) return fail(Code::kInvalidArgument, "{}", fmt::join(errors_, "; "));
    return std::move(out_);
  }

  template <class Member>
  void read_key(std::string_view key, const Tree& value, Member& member) {
    const Result<> done = read(value, member);
    if (!done) wrong(value, fmt::format("has an invalid {}: {}", key, done.error().detail));
  }

  void check_names() {
    if (out_.names.empty()) return wrong(entry_, "has no `namespace`; use `.*` to match all repositories");
    const auto valid = check_syntax(out_.names);
    if (!valid) wrong(entry_, "has an invalid namespace: " + valid.error().detail);
  }

  void read_delete(const Tree& value) {
    const std::string word = lower_case(value.scalar);
    out_.deletes = word != "never";
    out_.purges = word == "all";
    if (word == "never" || word == "tags" || word == "all") return;
    wrong(value, fmt::format("has `delete: {}`; use `never` to delete nothing from the backend, `tags` to delete tags, "
                             "or `all` to delete garbage-collected blobs too",
                             value.scalar));
  }

  void read_tls(const Tree& tls) {
    for (const auto& [key, value] : tls.map) {
      std::string* const out = key == "ca"     ? &out_.tls.ca
                               : key == "cert" ? &out_.tls.cert
                               : key == "key"  ? &out_.tls.key
                                               : nullptr;
      if (out == nullptr || value.kind != Tree::Kind::kScalar) {
        wrong(value,
              fmt::format("has the invalid tls key \"{}\"; tls takes the file paths `ca`, `cert` and `key`", key));
      } else {
        *out = value.scalar;
      }
    }
    if (tls.kind != Tree::Kind::kMap)
      wrong(tls, "has an invalid `tls`; expected a map of the file paths `ca`, `cert` and `key`");
  }
  void check_tls() {
    if (out_.tls == Backend::Tls()) return;
    if (!out_.tls.key.empty() && out_.tls.cert.empty()) wrong(entry_, "sets tls.key without tls.cert");
    const auto* const registry = std::get_if<RegistryBackend>(&out_.settings);
    if (registry != nullptr && !registry->certificate.empty() && !out_.tls.cert.empty())
      wrong(entry_, "sets a certificate in both `tls` and `security.tls.client`; remove one");
    if (out_.type == "testfs") wrong(entry_, "sets `tls`, but the testfs backend does not use TLS; remove it");
  }

  /// Uber Kraken has no upper limit, and to it 0 means the default.
  void read_download_concurrency(const Tree& value) {
    const auto count = parse_integer(value.scalar);
    if (!count) return wrong(value, "has an invalid download_concurrency: " + count.error().detail);
    if (*count > 0)
      out_.download_concurrency = static_cast<std::uint32_t>(std::min<std::uint64_t>(*count, kConcurrencyMax));
  }

  void read_concurrency(const Tree& value) {
    const auto count = parse_integer(value.scalar);
    if (count && *count >= 1 && *count <= kConcurrencyMax) {
      out_.concurrency = static_cast<std::uint32_t>(*count);
    } else {
      wrong(value, fmt::format("has the invalid concurrency \"{}\"; use a number from 1 to {}", value.scalar,
                               kConcurrencyMax));
    }
  }

  void read_allowed(const Tree& value) {
    const auto done = read(value, out_.allow_redirect);
    const auto list = HostList::parse(out_.allow_redirect);
    if (!done || !list)
      wrong(value, fmt::format("has an invalid allow_redirect: {}", (done ? list.error() : done.error()).detail));
  }

  void read_bandwidth(const Tree& bandwidth) {
    bool is_on = true;
    if (!is_section(bandwidth)) wrong(bandwidth, "needs a map for `bandwidth`, such as {egress_bits_per_sec: 1Gbit}");
    for (const auto& [key, value] : bandwidth.map) {
      Result<> done;
      if (key == "enable" || key == "enabled") {  // Uber Kraken's manual has both
        done = read(value, is_on);
      } else if (key == "egress_bits_per_sec") {
        done = read_bits(value, out_.bandwidth.egress_bits_per_sec);
      } else if (key == "ingress_bits_per_sec") {
        done = read_bits(value, out_.bandwidth.ingress_bits_per_sec);
      } else if (key == "token_size") {
        out_.ignored.push_back(fmt::format("{}: token_size is ignored", value.where()));
      } else {
        wrong(value, fmt::format("has the unknown bandwidth key \"{}\"", key));
      }
      if (!done) wrong(value, fmt::format("has an invalid {}: {}", key, done.error().detail));
    }
    if (is_on && !bandwidth.map.empty() && out_.bandwidth == Backend::Bandwidth())
      out_.ignored.push_back(
          fmt::format("{}: bandwidth.enable has no effect without egress_bits_per_sec or ingress_bits_per_sec; Uber "
                      "Kraken's default limits do not apply",
                      bandwidth.where()));
    if (!is_on) out_.bandwidth = {};
  }
  static Result<> read_bits(const Tree& tree, std::uint64_t& bits) {
    KR_TRY(bits, parse_bits(tree.scalar));
    return {};
  }

  void read_backend(const Tree& backend) {
    const Tree* name_path = backend.find("name_path");  // here or among the settings
    for (const auto& [key, value] : backend.map) {
      if (key == "name_path") continue;
      if (!out_.type.empty())
        return wrong(backend, fmt::format("has two backend types, {} and {}; remove one", out_.type, key));
      out_.type = key;
      read_type(value, name_path);
    }
  }

  void read_type(const Tree& tree, const Tree* name_path) {
    using Read = void (Reader::*)(const Tree&, const Tree*);
    static constexpr std::pair<std::string_view, Read> kTypes[] = {
        {"gcs", &Reader::read_settings<GcsBackend>},
        {"hdfs", &Reader::read_settings<HdfsBackend>},
        {"http", &Reader::read_settings<HttpBackend>},
        {"huggingface", &Reader::read_settings<HuggingFaceBackend>},
        {"redis_blob", &Reader::read_settings<RedisBackend>},
        {"redis_tag", &Reader::read_settings<RedisBackend>},
        {"registry_blob", &Reader::read_settings<RegistryBackend>},
        {"registry_tag", &Reader::read_settings<RegistryBackend>},
        {"s3", &Reader::read_settings<S3Backend>},
        {"shadow", &Reader::read_settings<ShadowBackend>},
        {"sql", &Reader::read_settings<SqlBackend>},
        {"testfs", &Reader::read_settings<TestFsBackend>},
    };
    for (const auto& [type, reader] : kTypes)
      if (type == out_.type) return (this->*reader)(tree, name_path);
    if (out_.type != kNoop)
      wrong(tree, fmt::format("has the unknown backend type \"{}\"; see docs/guides/backends.md", out_.type));
  }

  template <class Settings>
  void read_settings(const Tree& tree, const Tree* name_path) {
    auto read = settings<Settings>(tree, name_path);
    BackendCheck checked = check(read, out_.type);
    for (const std::string& what : checked.wrong) wrong(tree, what);
    if (out_.name.empty()) out_.name = std::move(checked.name);
    if constexpr (std::is_same_v<Settings, ShadowBackend>)
      for (const Backend& side : read.sides) std::ranges::copy(side.ignored, std::back_inserter(out_.ignored));
    out_.settings = std::move(read);
    if (!out_.keeps_blobs() && !out_.keeps_tags())
      wrong(tree,
            fmt::format("would store nothing: type {} does not support name_path {}", out_.type, out_.name_path()));
  }

  template <class Settings>
  Settings settings(const Tree& tree, const Tree* name_path) {
    Settings out;
    if (!is_section(tree)) wrong(tree, fmt::format("needs a map of settings below {}", out_.type));
    take("", tree, out);
    if constexpr (requires { out.name_path; }) {
      if (name_path != nullptr) out.name_path = name_path->scalar;
      if (!out.name_path.empty() && std::ranges::find(kNamePaths, out.name_path) == kNamePaths.end())
        wrong(tree, fmt::format("has the invalid name_path \"{}\"; use one of {}", out.name_path,
                                fmt::join(kNamePaths, ", ")));
    }
    return out;
  }

  template <class Settings>
  void take(const std::string& prefix, const Tree& tree, Settings& out) {
    for (const auto& [key, value] : tree.map) {
      const std::string path = prefix + key;
      if (value.kind == Tree::Kind::kNull) continue;  // leaves the default
      if (path == "download_concurrency") {           // where Uber Kraken has it
        read_download_concurrency(value);
        continue;
      }
      if (path == "plaintext") {  // beside the password
        read_key(path, value, out_.plaintext);
        continue;
      }
      if (std::ranges::find(kKeysWithoutMeaning, path) != kKeysWithoutMeaning.end()) {
        out_.ignored.push_back(fmt::format("{}: {} of the {} backend is ignored", value.where(), path, out_.type));
        continue;
      }
      bool is_known = false;
      const Tree& from = value;
      fields(out, [&](std::string_view field, auto& member) {
        if (field != path) return;
        is_known = true;
        read_key(field, from, member);
      });
      if (!is_known && value.kind == Tree::Kind::kMap) {
        take(path + ".", value, out);
        continue;
      }
      if (!is_known) wrong(value, fmt::format("has the unknown key \"{}\" for type {}", path, out_.type));
    }
  }

  const Tree& entry_;
  Backend out_;
  std::vector<std::string> errors_;
};

Result<> read(const Tree& tree, Backend& side) {
  KR_TRY(side, Reader(tree).read_side());
  return {};
}

Tree written(const Backend& backend) {
  Tree tree;
  Tree& settings = backend.type.empty() ? tree : tree.at_path(backend.type);
  settings.kind = Tree::Kind::kMap;
  const auto print = [&settings](const auto& of_type) {
    if constexpr (requires { fields(of_type, [](std::string_view, const auto&) {}); })
      fields(of_type, [&](std::string_view key, const auto& member) { settings.at_path(key) = written(member); });
  };
  std::visit(print, backend.settings);
  if (backend.plaintext) settings.at_path("plaintext") = written(true);
  return tree;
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

Result<std::vector<Backend>> backends_of(const Tree& tree) {
  if (tree.kind != Tree::Kind::kList)
    return fail(Code::kInvalidArgument, "must be a list; begin each entry with a dash");
  std::vector<Backend> out;
  std::vector<std::string> errors;
  for (const Tree& entry : tree.list) {
    auto backend = Reader(entry).read_entry();
    if (!backend) {
      errors.push_back(backend.error().detail);
    } else if (is_unreachable(*backend, out)) {
      errors.push_back(fmt::format(
          "{}: backend entry gets no repository, because an earlier entry matches them all; move it up, or remove it",
          entry.where()));
    } else {
      out.push_back(*std::move(backend));
    }
  }
  if (!errors.empty()) return fail(Code::kInvalidArgument, "is invalid at {}", fmt::join(errors, "; "));
  return out;
}

Tree tree_of(const std::vector<Backend>& backends) {
  Tree tree;
  tree.kind = Tree::Kind::kList;
  for (const Backend& backend : backends) {
    Tree entry;
    entry.at_path("namespace") = Tree::text(backend.names);
    if (!backend.name.empty()) entry.at_path("name") = Tree::text(backend.name);
    if (backend.durable) entry.at_path("durable") = written(*backend.durable);
    if (!backend.tls.ca.empty()) entry.at_path("tls.ca") = written(backend.tls.ca);
    if (!backend.tls.cert.empty()) entry.at_path("tls.cert") = written(backend.tls.cert);
    if (!backend.tls.key.empty()) entry.at_path("tls.key") = written(backend.tls.key);
    if (backend.concurrency != Backend().concurrency) entry.at_path("concurrency") = written(backend.concurrency);
    if (backend.download_concurrency) entry.at_path("download_concurrency") = written(*backend.download_concurrency);
    if (!backend.allow_redirect.empty()) entry.at_path("allow_redirect") = written(backend.allow_redirect);
    if (backend.must_ready) entry.at_path("must_ready") = written(true);
    if (!backend.deletes) entry.at_path("delete") = written(std::string("never"));
    if (backend.purges) entry.at_path("delete") = written(std::string("all"));
    if (backend.bandwidth != Backend::Bandwidth{}) {
      entry.at_path("bandwidth.enable") = written(true);
      entry.at_path("bandwidth.egress_bits_per_sec") =
          Tree::text(std::to_string(backend.bandwidth.egress_bits_per_sec));
      entry.at_path("bandwidth.ingress_bits_per_sec") =
          Tree::text(std::to_string(backend.bandwidth.ingress_bits_per_sec));
    }
    entry.at_path("backend") = written(backend);
    tree.list.push_back(std::move(entry));
  }
  return tree;
}

}  // namespace kraken::config
