#include "config/backends.h"

#include <re2/re2.h>

#include <algorithm>
#include <array>

#include "config/host.h"
#include "config/host_list.h"
#include "config/tree.h"
#include "config/values.h"

namespace kraken::config {
namespace {

constexpr std::string_view kNoop = "__noop__";
/// Stock's settings that mean nothing yet.
constexpr std::array<std::string_view, 1> kKeysLater{"security.enableHTTPFallback"};
/// Stock's settings of how its client does what ours does by itself.
constexpr std::array<std::string_view, 10> kKeysWithoutMeaning{"aws",
                                                               "download_part_size",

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

/// Collects an entry's values with what is to be said of them.
class Reader {
 public:
  explicit Reader(const Tree& entry) : entry_(entry) {}

  /// The entry is what others have below `backend`.
  Backend read_side() {
    read_backend(entry_);
    return std::move(out_);
  }

  Backend read_entry() {
    for (const auto& [key, value] : entry_.map) {
      if (key == "namespace") {
        out_.names = value.scalar;
      } else if (key == "name") {
        out_.name = value.scalar;
      } else if (key == "durable") {
        const auto durable = parse_boolean(value.scalar);
        if (!durable) wrong(value, fmt::format("has an invalid `durable`: {}", durable.error().detail));
        if (durable) out_.durable = *durable;
      } else if (key == "must_ready") {
        const auto must = parse_boolean(value.scalar);
        if (!must) wrong(value, fmt::format("has an invalid `must_ready`: {}", must.error().detail));
        if (must) out_.must_ready = *must;
      } else if (key == "delete") {
        out_.deletes = value.scalar != "never";  // doubts.cc says what else does not happen
        out_.purges = value.scalar == "all";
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
        out_.ignored.push_back(fmt::format("{}: backend key {} is not supported and is ignored", value.where(), key));
      }
    }
    check_names();
    check_tls();
    if (out_.type.empty()) wrong(entry_, "has no backend type; add one, such as `backend: {testfs: {addr: ..}}`");
    if (!out_.wrong.empty()) out_.settings = std::monostate();
    return std::move(out_);
  }

 private:
  void wrong(const Tree& at, const std::string& what) {
    out_.wrong.push_back(fmt::format("{}: backend entry {}", at.where(), what));
  }

  void check_names() {
    if (out_.names.empty()) return wrong(entry_, "has no `namespace`; use `.*` to match all repositories");
    const re2::RE2 pattern(out_.names, re2::RE2::Quiet);
    if (pattern.ok()) return;
    wrong(entry_, fmt::format("has the namespace \"{}\", which is not a valid regular expression: {}", out_.names,
                              pattern.error()));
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
  void check_plaintext_password() {
    const auto* const redis = std::get_if<RedisBackend>(&out_.settings);
    if (redis == nullptr || redis->tls || (redis->password.text.empty() && redis->password_file.empty())) return;
    const auto is_local = [](const std::string& address) { return is_loopback(address.substr(0, address.rfind(':'))); };
    if (!std::ranges::all_of(addresses_of(*redis), is_local))
      out_.ignored.push_back(
          fmt::format("{}: the Redis password is sent in plaintext; set `tls: true` beside it", entry_.where()));
  }
  void check_tls() {
    if (out_.tls == Backend::Tls()) return check_plaintext_password();
    if (!out_.tls.key.empty() && out_.tls.cert.empty()) wrong(entry_, "sets tls.key without tls.cert");
    const auto* const registry = std::get_if<RegistryBackend>(&out_.settings);
    if (registry != nullptr && !registry->certificate.empty() && !out_.tls.cert.empty())
      wrong(entry_, "sets a certificate in both `tls` and `security.tls.client`; remove one");
    if (out_.type == "testfs")
      out_.ignored.push_back(
          fmt::format("{}: tls is ignored because the {} backend does not use TLS", entry_.where(), out_.type));
  }

  /// Uber Kraken's files may have any value, so a wrong one is no error. To it, 0 means the default.
  void read_download_concurrency(const Tree& value) {
    const auto count = parse_integer(value.scalar);
    if (!count || *count > kConcurrencyMax) {
      out_.ignored.push_back(fmt::format("{}: download_concurrency is ignored; use a number from 1 to {}",
                                         value.where(), kConcurrencyMax));
    } else if (*count > 0) {
      out_.download_concurrency = static_cast<std::uint32_t>(*count);
    }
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
    KR_TRY(bits, parse_integer(tree.scalar));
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
    for (const std::string& what : checked.ignored)
      out_.ignored.push_back(fmt::format("{}: backend entry {}", tree.where(), what));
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
      if (std::ranges::find(kKeysLater, path) != kKeysLater.end()) {
        out_.ignored.push_back(
            fmt::format("{}: {} of the {} backend is not supported and is ignored", value.where(), path, out_.type));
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
        auto done = read(from, member);
        if (!done) wrong(from, fmt::format("has an invalid {}: {}", field, done.error().detail));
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
};

Result<> read(const Tree& tree, Backend& side) {
  side = Reader(tree).read_side();
  if (side.wrong.empty()) return {};
  return fail(Code::kInvalidArgument, "{}", fmt::join(side.wrong, "; "));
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
  return tree;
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

std::vector<Backend> backends_of(const Tree& tree) {
  std::vector<Backend> out;
  for (const Tree& entry : tree.list) out.push_back(Reader(entry).read_entry());
  if (tree.kind == Tree::Kind::kScalar || tree.kind == Tree::Kind::kMap)
    out.emplace_back().wrong.push_back(
        fmt::format("{}: backends must be a list; begin each entry with a dash", tree.where()));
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
